package cli

import (
	"context"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/wire"
	"balsa/cmd/balsa/internal/overview"
	"balsa/gossip/autopilot"
	"balsa/gossip/cluster"
)

// initTimeout is the default of --timeout. It leaves nodes the time to start and to find each other.
const initTimeout = 30 * time.Second

func newInit() *cobra.Command {
	var o memberCommand
	cmd := &cobra.Command{
		Use:        "init [ID...]",
		SuggestFor: []string{"bootstrap", "create", "cluster create"},
		Short:      "Create a cluster from nodes that are waiting",
		Long: `Create a cluster whose first voters are the nodes with these IDs. Start them first, with
each other as seeds, and send this command to one of them. Without IDs, it lists the
nodes that are waiting, and creates nothing.

Run it once, by hand. Do not run it if the nodes should have data, or from a script that
runs at every start: nodes that have lost their disks would become a new, empty cluster.

After balsa restore or balsa recover, name that node, too. The cluster then begins with its
data, and the other nodes, which must be empty, join it.

It waits for nodes that are still starting, up to --timeout. It creates nothing if a node
cannot be reached, or if a node or one of its seeds belongs to another cluster. It is safe
to repeat: it then completes the same cluster, or says that it exists.`,
		Example: "  balsa init 1 2 3",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			ids := make([]uint64, len(args))
			for i, text := range args {
				if ids[i], err = nodeID(cmd, text); err != nil {
					return err
				}
			}
			if len(ids) == 0 {
				return o.listWaiting(cmd)
			}
			if err := cluster.CheckFirstVoters(ids); err != nil {
				return usageErrorf(cmd, "%w", err)
			}
			return o.init(cmd, ids)
		},
	}
	o.addFlags(cmd)
	o.timeout = initTimeout
	cmd.Flags().Lookup(timeoutFlag).DefValue = initTimeout.String()
	return cmd
}

func (o *memberCommand) init(cmd *cobra.Command, ids []uint64) error {
	c, err := o.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), o.timeout)
	defer cancel()
	result, err := c.Init(ctx, ids...)
	if err != nil {
		return o.connection.withAdvice(err)
	}
	if o.output == outputJSON {
		return printJSON(cmd.OutOrStdout(), result)
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), result.Message)
	return err
}

// listWaiting prints the nodes without a cluster that one node sees, and the command that would create one.
func (o *memberCommand) listWaiting(cmd *cobra.Command) error {
	c, err := o.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	status, err := c.Status(cmd.Context())
	if err != nil {
		return o.connection.withAdvice(err)
	}
	waiting := []wire.Member{}
	for _, m := range status.Members {
		if m.Waiting {
			waiting = append(waiting, m)
		}
	}
	out := cmd.OutOrStdout()
	switch {
	case status.ClusterID == "" && len(waiting) == 0: // the node does not even list itself
		return fmt.Errorf("node %d is still starting: try again, or run %s", status.NodeID, o.command("status"))
	case o.output == outputJSON:
		return printJSON(out, waitingNodes{ClusterID: status.ClusterID, Waiting: waiting})
	case status.ClusterID != "":
		_, err = fmt.Fprintf(out, "cluster %s exists already; new nodes join it through their seeds: see %s\n",
			status.ClusterID, o.command("members"))
		for _, m := range status.Members {
			if m.Restored {
				_, err = fmt.Fprintf(out, "Node %d was restored or recovered. If this cluster works, "+
					"replace node %[1]d instead: see %s\n", m.ID, o.command("status"))
			}
		}
		if status.LastIndex == 1 && status.LeaderID == 0 {
			_, err = fmt.Fprintln(out, "It has had no leader yet. "+repeatInit)
		} else if status.LeaderID == 0 {
			_, err = fmt.Fprintf(out, "Node %d has no leader, and may be left over from an earlier cluster: see %s\n",
				status.NodeID, o.command("status"))
		}
		return err
	}
	t := tabwriter.NewWriter(out, 0, 8, 3, ' ', 0)
	fmt.Fprintln(t, "ID\tRPC\tAPI\tGOSSIP")
	for _, m := range waiting {
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\n", m.ID, m.RPCAddr, m.APIAddr, m.GossipAddr)
	}
	fmt.Fprintf(t, "\n%s\n", o.howToInit(status, waiting))
	return t.Flush()
}

const repeatInit = "If balsa init was interrupted, repeat it with the same IDs."

// waitingNodes is the JSON output of balsa init without IDs.
type waitingNodes struct {
	ClusterID string        `json:"cluster_id,omitempty"`
	Waiting   []wire.Member `json:"waiting"`
}

// howToInit returns the next step for the waiting nodes, which are in ascending order of ID.
func (o *memberCommand) howToInit(status wire.ClusterStatus, waiting []wire.Member) string {
	inCluster := func(m wire.Member) bool { return m.Status == wire.StatusAlive && !m.Waiting }
	text := "These nodes have no data. If they should have some, do not create a cluster: check --data-dir.\n" +
		"If all data is lost, restore a backup: see balsa restore --help.\n"
	restored := slices.IndexFunc(waiting, func(m wire.Member) bool { return m.Restored })
	switch member := slices.IndexFunc(status.Members, inCluster); {
	case restored >= 0 && status.InitRefusal != "":
		return overview.Sentence(status.InitRefusal)
	case restored >= 0:
		text = fmt.Sprintf("Node %d was restored or recovered, so the cluster begins with its data. "+
			"The old cluster must be stopped for good.\n", waiting[restored].ID)
	case member >= 0:
		return text + fmt.Sprintf("Node %d belongs to a cluster already. If these nodes should join it, see %s\n%s\n"+
			"For a separate cluster, add the IDs of its first voters to this command.",
			status.Members[member].ID, o.command("status"), repeatInit)
	case status.InitRefusal != "":
		return text + overview.Sentence(status.InitRefusal)
	}
	for i, m := range waiting[1:] {
		if m.ID == waiting[i].ID {
			return fmt.Sprintf("Two nodes have the ID %d. Stop one, or give it another --id and --data-dir.", m.ID)
		}
	}
	text += "For a new cluster, wait until all of its first voters are listed, and then run:\n  " +
		o.command(overview.InitCommand(waiting)...)
	if len(waiting) > autopilot.DefaultMaxVoters {
		text += "\nThe other nodes then join as learners, through their seeds."
	}
	return text
}
