package cli

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"balsa/cmd/balsa/internal/server"
	"balsa/cmd/internal/child"
	"balsa/kv"
	"balsa/raft"
	"balsa/rpc/certs"
)

// StateVersion is the highest state version that this program knows. Tests change it, to act as
// an older program.
var StateVersion = kv.NewestVersion

// idOrPod is a flag value that also accepts the host name of a pod in a StatefulSet.
type idOrPod struct{ *ownID }

func (id idOrPod) Set(text string) error {
	if n, ok := certs.PodID(text); ok {
		text = strconv.FormatUint(n, 10)
	}
	return id.ownID.Set(text)
}

func newServe() *cobra.Command {
	var (
		cfg       = server.DefaultConfig()
		id        uint64
		maxValue  = byteSize(cfg.MaxValue)
		rate      = byteSize(cfg.RPC.SnapshotRate)
		memory    byteSize
		watched   byteSize
		quota     byteSize
		autopilot bool
		failover  bool
		log       logSettings
		config    string
	)
	cmd := &cobra.Command{
		Use:        "serve",
		SuggestFor: []string{"agent", "server", "start", "run", "join"},
		Short:      "Run one node",
		GroupID:    groupServer,
		Long: `Run one node of a cluster in the foreground. The word "serve" may be omitted:
"balsa --id 1 ..." does the same.

If the data directory belongs to a cluster, the node rejoins that cluster. If the
directory is empty, the node waits: it joins the cluster that --seed-gossip-addrs
belong to, or balsa init creates a new one. Only a node without seeds, whose RPC
address is on loopback, creates a single-node cluster by itself.

The autopilot, which runs on the leader, adds a joining node as a learner: the node
receives the log but does not vote. Once learners have caught up, the autopilot promotes
them to voters. It prefers an odd number of voters.

An ID must be unique in the cluster. To reuse the ID of a node whose disk is lost, run
balsa remove first, then start the new node with a new data directory.

SIGTERM or Ctrl-C stops the node cleanly, and a second one stops it immediately. SIGQUIT prints
all goroutines for a bug report, and exits. The node reloads its certificates, gossip keys and
tokens by itself. SIGHUP does that at once, but stops the node if its terminal has been closed.

The examples keep their data in ./balsa-data, so start each new cluster in a new directory.`,
		Example: `  Create a single-node cluster:
    balsa serve --id 1 --rpc-addr 127.0.0.1:21001 --api-addr 127.0.0.1:3001

  Add a second node to it:
    balsa serve --id 2 --rpc-addr 127.0.0.1:21002 --api-addr 127.0.0.1:3002 \
      --gossip-addr 127.0.0.1:20002 --seed-gossip-addrs 127.0.0.1:9000

  Create a three-node cluster, with each command in its own terminal:
    balsa serve --id 1 --rpc-addr 127.0.0.1:21001 --api-addr 127.0.0.1:3001 \
      --gossip-addr 127.0.0.1:20001 --seed-gossip-addrs 127.0.0.1:20002,127.0.0.1:20003
    balsa serve --id 2 --rpc-addr 127.0.0.1:21002 --api-addr 127.0.0.1:3002 \
      --gossip-addr 127.0.0.1:20002 --seed-gossip-addrs 127.0.0.1:20001,127.0.0.1:20003
    balsa serve --id 3 --rpc-addr 127.0.0.1:21003 --api-addr 127.0.0.1:3003 \
      --gossip-addr 127.0.0.1:20003 --seed-gossip-addrs 127.0.0.1:20001,127.0.0.1:20002
    balsa init 1 2 3`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg.ID, cfg.MaxValue, cfg.Version = raft.NodeID(id), int(maxValue), version()
			cfg.RPC.SnapshotRate = cmp.Or(int64(rate), -1) // there, a negative rate means no limit
			cfg.NoAutopilot = !autopilot
			cfg.Node.IgnoreConnectionLoss = !failover
			cfg.StateVersion = StateVersion
			if cfg.DataDir == "" {
				cfg.DataDir = filepath.Join("balsa-data", fmt.Sprintf("n%d", id))
			}
			cfg.WatchHistory, cfg.StorageQuota = int(watched), uint64(quota)
			cfg.Memory, cfg.AvailableMemory, cfg.OwnsProcess = int(memory), availableMemory(), true
			log := log.open(cmd.ErrOrStderr())
			defer log.lines.Close()
			cfg.Logger = log.Logger
			cfg.LogLevel = log.level
			cfg.DroppedLogLines = log.lines.Dropped
			cfg.Log.Fatal = log.fatal
			child.DieWithParent()
			createPrivateFiles()
			reload := make(chan struct{}, 1)
			cfg.Reload = reload
			ctx := untilHangup(cmd.Context(), func() {
				select {
				case reload <- struct{}{}:
				default: // the node has not read the last one yet
				}
			})
			return server.Run(ctx, cfg)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.Var(idOrPod{(*ownID)(&id)}, "id", "`number` of this node, 1 or higher, unique in the cluster, or the host name of a pod: balsa-0 is node 1 (required)")
	flags.StringVar(&cfg.RPCAddr, "rpc-addr", "", "`address` for traffic between nodes (required)")
	flags.StringVar(&cfg.APIAddr, "api-addr", cfg.APIAddr, "`address` for clients: HTTP API and /metrics")
	flags.StringVar(&cfg.GossipAddr, "gossip-addr", cfg.GossipAddr, "`address` for gossip, over TCP and UDP")
	flags.StringVar(&cfg.HealthAddr, "health-addr", "", "additional `address` for /healthz, /readyz, /metrics and, for debugging, profiles at /debug/pprof/ (default none)")
	flags.StringSliceVar(&cfg.Seeds, "seed-gossip-addrs", nil, "gossip `addresses` of other nodes, from which this node discovers the cluster; separate them with commas or repeat the flag")
	flags.StringVar(&cfg.Gossip.Name, "node-name", "", "`name` of this node in gossip (default n1 for node 1)")
	flags.StringVar(&cfg.DataDir, "data-dir", "", "`directory` for persistent data (default balsa-data/n1 for node 1)")
	flags.BoolVar(&autopilot, "autopilot", true,
		"while leading, add discovered nodes to the cluster, promote them to voters, and remove nodes that have left")
	flags.IntVar(&cfg.Autopilot.MaxVoters, "max-voters", cfg.Autopilot.MaxVoters,
		"highest `number` of voters to which the autopilot promotes learners, must be odd; "+
			"further nodes stay learners and serve reads")
	flags.DurationVar(&cfg.Autopilot.StabilizationTime, "stabilization-time", 0,
		"how long a learner must be caught up and healthy before the autopilot promotes it to voter "+
			"(default 10s, or twice --election-timeout if that is longer)")
	flags.DurationVar(&cfg.Autopilot.RemoveDeadAfter, "remove-dead-after", 0,
		"let the autopilot remove members that have been unreachable for this long; 0s means never")
	flags.StringVar(&cfg.Gossip.Cluster, "cluster-name", cfg.Gossip.Cluster,
		"`name` of the cluster in gossip; nodes only discover nodes with the same name")
	flags.StringVar(&cfg.Gossip.RPCAddr, "advertise-rpc-addr", "",
		"`address` at which other nodes reach --rpc-addr, if it differs")
	flags.StringVar(&cfg.Gossip.APIAddr, "advertise-api-addr", "",
		"`address` at which clients reach --api-addr, if it differs")
	flags.StringVar(&cfg.Gossip.Advertise, "advertise-gossip-addr", "",
		"`address` at which other nodes reach --gossip-addr, if it differs")
	flags.StringVar(&cfg.CertsDir, certsDirFlag, "", "`directory` with the certificates of this node, which balsa cert node creates; switches on TLS on all ports and encrypts gossip")
	addCertificateFlags(flags, &cfg.CAFile, &cfg.CertFile, &cfg.KeyFile, "node")
	flags.StringVar(&cfg.GossipKeyFile, "gossip-key-file", "", "`file` with the keys that encrypt gossip, in place of gossip.key in --certs-dir")
	flags.StringVar(&cfg.TokenFile, tokenFileFlag, "", "`file` with the clients and their rights, to which balsa token adds; switches on access control")
	flags.BoolVar(&cfg.Insecure, "insecure", false, "allow non-loopback addresses without --certs-dir and --token-file; anyone on the network can then read and change all data")
	flags.StringSliceVar(&cfg.AllowedHosts, "allowed-hosts", nil, "host `names`, in addition to localhost and the host in --api-addr, that API requests from this machine may use; others are rejected as DNS rebinding; in a container, add '!*' to check all requests")
	flags.StringSliceVar(&cfg.AllowedOrigins, "allowed-origins", nil, "`origins`, such as https://app.example.com, whose web pages may use the API; no wildcards")
	flags.DurationVar(&cfg.Node.Heartbeat, "heartbeat-interval", cfg.Node.Heartbeat,
		"time between two heartbeats of the leader")
	flags.DurationVar(&cfg.Node.Election, "election-timeout", cfg.Node.Election,
		"minimum election timeout; each timeout is random, up to twice this value")
	flags.BoolVar(&failover, "fast-failover", true,
		"start an election as soon as the connection to the leader breaks, without waiting for the election timeout")
	flags.IntVar(&cfg.Node.TailEntries, "log-retention", cfg.Node.TailEntries,
		"log `entries` to keep for slow followers, at most 64 MiB; "+
			"a follower that is further behind receives a snapshot")
	flags.Var(&quota, "storage-quota", "size of the store above which the cluster accepts only deletions, as it does when disks are full; 0 means unlimited")
	flags.Var(&rate, "snapshot-rate", "maximum amount of snapshot data to send per second; 0 means unlimited")
	flags.DurationVar(&cfg.RequestTimeout, "request-timeout", cfg.RequestTimeout, "how long a request may wait for the cluster before it fails")
	flags.DurationVar(&cfg.ShutdownTimeout, "shutdown-timeout", cfg.ShutdownTimeout, "how long running requests may take to finish when the node is stopped")
	flags.Var(&memory, "memory", "resident memory that the node aims to stay within, at least 128MiB; caches and the limits for clients follow from it (default 512MiB: more if other flags need it, less in a smaller container)")
	flags.Var(&maxValue, "max-value-size", "maximum size of a value")
	flags.IntVar(&cfg.MaxInFlight, "max-in-flight", cfg.MaxInFlight, "maximum number of pending `requests`; further ones fail with status 429")
	flags.IntVar(&cfg.MaxConnections, "max-connections", 0, "maximum number of client `connections`; if it is set, watches may use half of them (default 4096, or 9 for each MiB of --memory if that is less)")
	flags.Var(&watched, "watch-history", "memory for recent changes, from which a watch continues after it has lost its connection (default 1/32 of --memory, and more than the largest write)")
	for _, name := range []string{"max-voters", "memory", "max-connections", "watch-history"} {
		flags.Lookup(name).Value = notZero{flags.Lookup(name).Value}
	}
	log.addFlags(flags)
	flags.StringVar(&config, configFlag, "", "TOML `file` with settings; its keys are the names of the flags, such as rpc-addr; - means stdin")
	fromEnvironment(cmd, "")
	return cmd
}
