package cli

import (
	"os"

	"github.com/spf13/cobra"

	"balsa/cmd/balsa/internal/cli/demo"
)

func newDemo() *cobra.Command {
	var (
		cfg    demo.Config
		offset int
		color  colorMode
	)
	cmd := &cobra.Command{
		Use:     "demo [-- FLAGS OF SERVE]",
		Short:   "Run a three-node cluster on this machine",
		GroupID: groupServer,
		Long: `Run a cluster on this machine in the foreground. Each node is a separate process. Once
the cluster is ready, the demo prints its addresses and commands to try. Press Ctrl-C to
stop all nodes.

To see a failover, kill a node. The demo prints the command that restarts it.

Flags after -- are passed to every node; see balsa serve --help.`,
		Example: `  balsa demo
  balsa demo --data-dir ./demo-data --nodes 5
  balsa demo --secure
  balsa demo --port-offset 100 -- --log-level debug --heartbeat-interval 20ms`,
		Args: func(cmd *cobra.Command, args []string) error {
			if before := cmd.ArgsLenAtDash(); before > 0 || before < 0 && len(args) > 0 {
				return usageErrorf(cmd, "%s takes no arguments, got %q; put flags for the nodes after --", cmd.CommandPath(), args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			executable, err := os.Executable()
			if err != nil {
				return err
			}
			if cfg.Nodes < 1 || cfg.Nodes > demo.MaxNodes {
				return usageErrorf(cmd, "invalid --nodes %d: want 1 to %d", cfg.Nodes, demo.MaxNodes)
			}
			for _, port := range []*int{&cfg.APIPort, &cfg.RPCPort, &cfg.GossipPort} {
				if *port == 0 {
					continue
				}
				*port += offset
				if *port < 1 || *port+cfg.Nodes-1 > 65535 {
					return usageErrorf(cmd, "cannot use %d ports starting at %d: want ports from 1 to 65535", cfg.Nodes, *port)
				}
			}
			cfg.Executable, cfg.Args, cfg.Endpoints = executable, args, defaultEndpoints
			cfg.Out = cmd.OutOrStdout()
			cfg.Color = colored(color, cfg.Out)
			return demo.Run(untilHangup(cmd.Context(), func() {}), cfg)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.IntVar(&cfg.Nodes, "nodes", 3, "`number` of nodes")
	flags.StringVar(&cfg.DataDir, "data-dir", "", "`directory` for the data of all nodes, kept after the demo (default a temporary directory, deleted at the end)")
	flags.IntVar(&offset, "port-offset", 0, "`number` to add to every port")
	flags.IntVar(&cfg.APIPort, "base-api-port", 3001, "API `port` of node 1; the other nodes use the next ports; 0 means any free ports")
	flags.IntVar(&cfg.RPCPort, "base-rpc-port", 21001, "RPC `port` of node 1; the other nodes use the next ports; 0 means any free ports")
	flags.IntVar(&cfg.GossipPort, "base-gossip-port", 20001, "gossip `port` of node 1; the other nodes use the next ports; 0 means any free ports")
	flags.BoolVar(&cfg.Secure, "secure", false, "encrypt all traffic, and demand a token from clients; the demo creates certificates, keys and a token")
	flags.BoolVar(&cfg.Restart, "restart", false, "restart a node when its process ends")
	colorFlag(flags, &color, "color", "the output")
	fromEnvironment(cmd, "demo")
	return cmd
}
