package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/internal/checking"
	"balsa/cmd/internal/child"
)

// tortureRun is one run of balsa torture.
type tortureRun struct {
	checking.Torture
	cmd        *cobra.Command
	connection connection
	output     outputFormat
}

func newTorture() *cobra.Command {
	t := &tortureRun{}
	t.Output = &t.output
	cmd := &cobra.Command{
		Use:     "torture",
		Short:   "Run a workload on a cluster and check that it is linearizable",
		GroupID: groupClient,
		Long: `Read and write on all nodes of a running cluster, record every request and response, and
check that the history is linearizable and no write was lost.

Kill nodes, cut links or fill disks while it runs, and let the cluster recover before the
time is up. Or let --pause, --kill and --nemesis inject faults.

It also watches all its keys on every node: no change may be lost, repeated or out of order.

It uses only keys that begin with "torture-", and deletes them at the end. It discovers
the other nodes through --endpoints and uses every node that responds at the start.

Use --driver to test any other store: see docs/drivers in the repository.

` + checking.NodeHelp + `

Workloads:
  registers  read, write, compare-and-set and delete; each client uses one node
  counters   increment by compare-and-set; the final sum must be correct
  lists      append by compare-and-set; each element must be present exactly once
  followers  like registers, but each read goes to another node
  stale      like registers, but with stale reads, which must never go back in time
  watches    like registers, but half of the reads are lists
  transfers  transactions move amounts between five keys; their sum must never change
  locks      increment under a lock; some clients are suspended until others have the lock
  expiry     write keys with a lifetime; none may expire too early, or much too late
  mixed      all of these, on separate keys

Exit codes:
  0  linearizable, and no write lost
  1  violation found
  2  no result, for example because the cluster did not recover; or invalid usage`,
		Example: `  balsa torture
  balsa torture --endpoints db1:3001,db2:3001 --duration 10m --rate 200
  balsa torture --workload locks --unfenced
  balsa torture --workload counters --record history.jsonl --visualize out.html
  balsa torture --driver 'python3 driver.py' --pause '$(cat server.pid)'
  balsa torture --nodes 3 --node 'balsa serve --id {id} --data-dir {dir} --api-addr {api} \
    --rpc-addr {rpc} --advertise-rpc-addr {proxy} --gossip-addr {gossip} \
    --seed-gossip-addrs {gossip1},{gossip2},{gossip3}' \
    --setup 'balsa init 1 2 3 --endpoints {api1}'`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			child.DieWithParent()
			t.cmd = cmd
			return t.run()
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	t.AddFlags(flags)
	flags.BoolVar(&t.Config.Unfenced, "unfenced", false, "with --workload locks, write without the fencing token; the run then fails within a minute")
	t.connection.addFlags(flags)
	addOutputFlag(flags, &t.output)
	fromEnvironment(cmd, "torture")
	return cmd
}

func (t *tortureRun) run() (err error) {
	if err := t.Validate(); err != nil {
		return usageErrorf(t.cmd, "%w", err)
	}
	if t.Config.Unfenced && t.Config.Workload != "locks" {
		return usageErrorf(t.cmd, "--unfenced needs --workload locks")
	}
	if t.Config.Driver == "" {
		if t.Config.TLS, err = t.connection.tls(t.cmd); err != nil {
			return err
		}
		t.Config.Token = t.connection.token
	}
	switch {
	case t.Config.Driver != "":
	case len(t.Config.Nodes) > 0:
		// Without --endpoints, the addresses are those of {api}.
		if t.cmd.Flags().Changed(endpointsFlag) {
			if t.connection.clusterID != "" { // only a running node can report the ID, and --node starts them later
				return usageErrorf(t.cmd, "--cluster-id cannot be checked if there are both --node and --endpoints: remove one of them")
			}
			t.Config.Addresses = t.connection.endpoints
		}
	default:
		if t.Config.Addresses, err = t.findNodes(); err != nil {
			return fmt.Errorf("%w: %w", checking.ErrNoResult, err)
		}
		t.Remedy = fmt.Sprintf("run %s to see whether the cluster works", t.connection.command("status"))
	}
	t.Config.Timeout = t.connection.timeout
	if t.output == outputText {
		t.Progress = func(ctx context.Context, line func() string) { showProgress(ctx, t.cmd.ErrOrStderr(), line) }
	}
	return t.Run(t.cmd)
}

// findNodes returns the addresses of all reachable nodes: the endpoints, and the members
// that these list.
func (t *tortureRun) findNodes() ([]string, error) {
	c, err := t.connection.open(t.cmd)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	cluster, err := c.Status(t.cmd.Context())
	if err != nil {
		return nil, t.connection.withAdvice(err)
	}
	found, addresses := map[uint64]bool{}, []string{}
	add := func(address string) {
		status, err := t.statusOf(address)
		if err == nil && status.ClusterID == cluster.ClusterID && !found[status.NodeID] {
			found[status.NodeID] = true
			addresses = append(addresses, address)
		}
	}
	for _, address := range t.connection.endpoints {
		add(address)
	}
	for _, member := range cluster.Members {
		if !found[member.ID] && member.APIAddr != "" && member.Role != wire.RoleNone {
			add(member.APIAddr)
		}
	}
	return addresses, nil
}

// contactTimeout bounds the first request to each node.
const contactTimeout = 2 * time.Second

func (t *tortureRun) statusOf(address string) (wire.ClusterStatus, error) {
	c, err := client.New(client.Config{Addresses: []string{address}, TLS: t.Config.TLS, Token: t.Config.Token, StallTimeout: contactTimeout})
	if err != nil {
		return wire.ClusterStatus{}, err
	}
	defer c.Close()
	return c.Status(t.cmd.Context())
}

func newCheck() *cobra.Command {
	var output outputFormat
	cmd := checking.NewCheck("balsa check", &output)
	cmd.GroupID, cmd.Args = groupClient, exactly("FILE")
	addOutputFlag(cmd.Flags(), &output)
	fromEnvironment(cmd, "check")
	return cmd
}
