package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
)

// memberCommand contains the flags shared by all membership commands.
type memberCommand struct {
	connection
	output outputFormat
}

// addFlags adds the shared flags. Call it after the command's own flags have been
// defined. Their environment variables contain the name of the command: otherwise the
// $BALSA_RPC_ADDR of a node on this machine would become the address of the added node.
func (o *memberCommand) addFlags(cmd *cobra.Command) {
	cmd.GroupID = groupMembers
	o.connection.addFlags(cmd.Flags())
	addOutputFlag(cmd.Flags(), &o.output)
	fromEnvironment(cmd, cmd.Name())
}

// memberChange sends the request of a command.
type memberChange = func(*client.Client) (wire.MemberResult, error)

// change runs do with a client and adds advice to its error.
func (o *memberCommand) change(cmd *cobra.Command, do memberChange) (wire.MemberResult, error) {
	c, err := o.open(cmd)
	if err != nil {
		return wire.MemberResult{}, err
	}
	defer c.Close()
	result, err := do(c)
	return result, o.withAdvice(err)
}

// successorWait is how much longer a removal waits by default if the cluster has postponed it. The
// usual timeout is shorter than the time until a new node may vote.
const successorWait = 30 * time.Second

// remove is like change, but waits longer for the cluster unless the user has set a timeout.
func (o *memberCommand) remove(cmd *cobra.Command, do memberChange) (wire.MemberResult, error) {
	result, err := o.change(cmd, do)
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.Problem == nil || e.Problem.Type != wire.ChangeInProgress || cmd.Flags().Changed(timeoutFlag) {
		return result, err
	}
	if o.output != outputJSON {
		notice(cmd.ErrOrStderr(), "waiting up to %v longer: %s", successorWait, e.Problem.Detail)
	}
	o.timeout = successorWait
	return o.change(cmd, do)
}

// print prints the result of a membership change.
func (o *memberCommand) print(cmd *cobra.Command, result wire.MemberResult) error {
	if o.output == outputJSON {
		return printJSON(cmd.OutOrStdout(), result)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), result.Message)
	return err
}

// withAdvice adds the next step to the error of a membership change.
func (o *memberCommand) withAdvice(err error) error {
	if e, ok := errors.AsType[*client.Error](err); ok && e.Problem == nil && errors.Is(err, client.ErrOutcomeUnknown) {
		return fmt.Errorf("%w; check %s before you try again", err, o.command("members"))
	}
	return o.connection.withAdvice(err)
}

// nodeID parses a node ID given as an argument.
func nodeID(cmd *cobra.Command, text string) (uint64, error) {
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil || id == 0 {
		return 0, usageErrorf(cmd, "invalid node ID %q: want a number, 1 or higher", text)
	}
	return id, nil
}

func newMembers() *cobra.Command {
	var o memberCommand
	cmd := &cobra.Command{
		Use:        "members",
		SuggestFor: []string{"member", "member list", "nodes", "peers", "cluster nodes", "operator raft", "operator raft list-peers"},
		Short:      "List the members and pending changes",
		Long: `List the voters and learners, how far each has caught up, and membership changes in
progress. The list includes nodes that gossip has discovered but the cluster has not
added. The NOTE column shows what the autopilot plans for a node, or why it rejects it.

To see whether the cluster works, and what to do, use balsa status.`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			overview, err := o.overview(cmd.Context(), cmd)
			if err != nil {
				return err
			}
			if o.output == outputJSON {
				return printJSON(cmd.OutOrStdout(), overview)
			}
			return printMembers(cmd.OutOrStdout(), overview)
		},
	}
	o.addFlags(cmd)
	return cmd
}

func newAdd() *cobra.Command {
	var (
		o                   memberCommand
		voter               bool
		rpcAddr, instanceID string
		wait                time.Duration
	)
	cmd := &cobra.Command{
		Use:        "add ID",
		SuggestFor: []string{"member add", "cluster meet"},
		Short:      "Add a node to the cluster",
		Long: `Add a node to the cluster as a learner, which receives the log but does not vote. The
autopilot does this automatically, unless the leader runs with --autopilot=false.

Start the node with --seed-gossip-addrs first, so that the cluster discovers it. If gossip
cannot reach it, set --rpc-addr and --instance-id.

With --voter, the leader promotes the node to voter as soon as it has caught up. The
command does not wait for that unless you add --wait.`,
		Example: `  balsa add 4
  balsa add 4 --voter --wait 1m
  balsa add 4 --rpc-addr 10.0.0.4:21001 --instance-id 9f0b4c9e-54d4-4f5a-8a55-0a7f6d3f0c04`,
		Args: exactly("a node ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := nodeID(cmd, args[0])
			if err != nil {
				return err
			}
			if wait > 0 && !voter {
				return usageErrorf(cmd, "--wait waits until the node is a voter: add --voter")
			}
			return o.changeAndWait(cmd, id, wait, func(c *client.Client) (wire.MemberResult, error) {
				return c.AddMember(cmd.Context(), id, voter, rpcAddr, instanceID)
			})
		},
	}
	cmd.Flags().BoolVar(&voter, "voter", false, "promote the node to voter as soon as it has caught up")
	cmd.Flags().StringVar(&rpcAddr, "rpc-addr", "", "`address` of the node's --rpc-addr, if gossip cannot reach the node")
	cmd.Flags().StringVar(&instanceID, "instance-id", "", "`UUID` of the node's data directory, if gossip cannot reach the node; the node's /api/cluster shows it as instance_id")
	addWaitFlag(cmd, &wait)
	o.addFlags(cmd)
	o.completeIDs(cmd, func(m wire.Member) bool { return m.Role == wire.RoleNone && m.Status == wire.StatusAlive })
	return cmd
}

func newPromote() *cobra.Command {
	var (
		o    memberCommand
		wait time.Duration
	)
	cmd := &cobra.Command{
		Use:        "promote ID",
		SuggestFor: []string{"member promote"},
		Short:      "Promote a learner to voter",
		Long: `Promote a learner to voter. If it has not caught up yet, the leader promotes it as soon as
it has. The command does not wait for that unless you add --wait. It then also waits for a
node that has only just started, and succeeds if the node is a voter already.`,
		Example: `  balsa promote 4
  balsa promote 4 --wait 1m`,
		Args: exactly("a node ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := nodeID(cmd, args[0])
			if err != nil {
				return err
			}
			return o.changeAndWait(cmd, id, wait, func(c *client.Client) (wire.MemberResult, error) { return c.Promote(cmd.Context(), id) })
		},
	}
	addWaitFlag(cmd, &wait)
	o.addFlags(cmd)
	o.completeIDs(cmd, func(m wire.Member) bool { return m.Role == wire.RoleLearner })
	return cmd
}

func newDemote() *cobra.Command {
	return newMemberChange(&cobra.Command{
		Use:   "demote ID",
		Short: "Demote a voter to learner",
		Long: `Demote a voter to learner: the node still receives the log and serves reads, but no longer
votes. It stays a learner until you run balsa promote; the autopilot does not promote it.
Demoting a learner keeps the autopilot from promoting it.`,
		Example: `  balsa demote 4`,
	}, (*memberCommand).change, (*client.Client).Demote, wire.RoleLeader, wire.RoleFollower, wire.RoleLearner)
}

func newRemove() *cobra.Command {
	return newMemberChange(&cobra.Command{
		Use:        "remove ID",
		SuggestFor: []string{"member remove", "leave", "force-leave", "operator raft remove-peer", "cluster forget"},
		Short:      "Remove a member, running or dead",
		Long: `Remove a member from the cluster, whether it is running or not. A leader transfers
leadership first.

If the member is a running voter and a new node is waiting for a vote, the new node takes
its place in the same change. Without --timeout, the command waits 35 seconds for that.

The node can never rejoin with its current data directory. Once you have set that aside
by renaming it, the node can join again, under the same ID or a new one.

A running node exits once it has been removed: with code 7, or with 0 if it has received this
command itself.`,
		Example: `  balsa remove 4`,
	}, (*memberCommand).remove, (*client.Client).RemoveMember, wire.RoleLeader, wire.RoleFollower, wire.RoleLearner)
}

// newMemberChange completes a command that changes one member. Shell completion suggests
// the members that have one of the roles.
func newMemberChange(cmd *cobra.Command, run func(*memberCommand, *cobra.Command, memberChange) (wire.MemberResult, error),
	change func(*client.Client, context.Context, uint64) (wire.MemberResult, error), roles ...string) *cobra.Command {
	var o memberCommand
	cmd.Args = exactly("a node ID")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := nodeID(cmd, args[0])
		if err != nil {
			return err
		}
		result, err := run(&o, cmd, func(c *client.Client) (wire.MemberResult, error) { return change(c, cmd.Context(), id) })
		if err != nil {
			return err
		}
		return o.print(cmd, result)
	}
	o.addFlags(cmd)
	o.completeIDs(cmd, func(m wire.Member) bool { return slices.Contains(roles, m.Role) })
	return cmd
}

func newTransfer() *cobra.Command {
	var o memberCommand
	cmd := &cobra.Command{
		Use:        "transfer [ID]",
		SuggestFor: []string{"move-leader", "operator raft transfer-leader", "cluster failover", "stepdown"},
		Short:      "Transfer leadership to another voter",
		Long: `Make another voter the leader: the given node or, without an ID, the most up-to-date
voter. Requests wait until the transfer is complete; none are lost.`,
		Example: `  balsa transfer
  balsa transfer 2`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return usageErrorf(cmd, "%s takes at most one node ID, got %d arguments", cmd.CommandPath(), len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			var to uint64
			if len(args) == 1 {
				var err error
				if to, err = nodeID(cmd, args[0]); err != nil {
					return err
				}
			}
			c, err := o.open(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			leader, err := c.TransferLeadership(cmd.Context(), to)
			if err != nil {
				return o.withAdvice(err)
			}
			if o.output == outputJSON {
				return printJSON(cmd.OutOrStdout(), wire.TransferResult{LeaderID: leader})
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "node %d is the leader now\n", leader)
			return err
		},
	}
	o.addFlags(cmd)
	o.completeIDs(cmd, func(m wire.Member) bool { return m.Role == wire.RoleFollower })
	return cmd
}
