package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"balsa/api"
	"balsa/gossip"
	"balsa/gossip/autopilot"
	"balsa/gossip/cluster"
	"balsa/kv"
	"balsa/raft/node"
	"balsa/rpc"
)

// Config contains the settings of a node. Call [Config.Validate] before using it.
type Config struct {
	// Config has the settings that a replica has, too. The server adds those that follow from its files and its
	// memory: see clusterConfig. Log.Fatal is also called when the disk of the state has failed.
	cluster.Config

	// APIAddr is the address for clients, as host:port. If they reach it at another one, set Gossip.APIAddr to that.
	APIAddr string
	// HealthAddr is an additional address for health checks, metrics and profiles. Empty
	// means none.
	HealthAddr string
	// CertsDir is the directory with the certificates of this node: see package certs. It
	// switches on TLS on all ports, and the encryption of gossip. Empty means neither.
	CertsDir string
	// CAFile, CertFile, KeyFile and GossipKeyFile each take the place of a file in CertsDir. With all
	// four, CertsDir may be empty.
	CAFile, CertFile, KeyFile, GossipKeyFile string
	// TokenFile lists the clients and their rights: see package access. Empty means that
	// every client may do everything.
	TokenFile string
	// Reload receives a value when the node must read these files again at once. It also
	// notices changes by itself.
	Reload <-chan struct{}

	// StorageQuota is the size of the state store, in bytes, above which this node has no room
	// for more data. 0 means no quota.
	StorageQuota uint64
	// RequestTimeout is how long a request may wait for the cluster.
	RequestTimeout time.Duration
	// ShutdownTimeout is how long running requests may take to finish when the server stops.
	ShutdownTimeout time.Duration
	// Memory is the budget for the resident memory of the node, in bytes: see memory.go. 0 means a
	// default that suits the other settings and AvailableMemory.
	Memory int
	// AvailableMemory is the limit of the container or machine, in bytes. 0 means that it is unknown.
	AvailableMemory int
	// OwnsProcess lets the node limit the memory of the whole process.
	OwnsProcess bool
	// MaxValue is the maximum size of a value in bytes.
	MaxValue int
	// MaxInFlight is the maximum number of pending requests in the store.
	MaxInFlight int
	// MaxConnections is the maximum number of connections from clients. Watches may use half
	// of them. 0 means that it follows from Memory.
	MaxConnections int
	// WatchHistory limits the recent changes that are kept in memory for watches, in bytes. 0 means
	// that it follows from Memory.
	WatchHistory int
	// AllowedHosts are the host names, in addition to localhost and that in APIAddr, that API requests over the
	// loopback interface may use: see api.Config.
	AllowedHosts []string
	// AllowedOrigins are the origins whose web pages may use the API.
	AllowedOrigins []string

	// Version is the version of the program.
	Version string
	// StateVersion is the highest state version that the program knows.
	StateVersion kv.StateVersion
	// LogLevel is the minimum level of Logger, which clients can change.
	LogLevel *slog.LevelVar
	// DroppedLogLines returns how many lines Logger has dropped in order not to block.
	DroppedLogLines func() uint64
	// Listening, if set, is called with the addresses of the ports, once they are open.
	Listening func(Addresses)
	// WrapAPI, if set, lets package balsatest control the connections of clients.
	WrapAPI func(net.Listener) net.Listener
}

// Addresses are those at which others reach a node. Health is empty without that port.
type Addresses struct{ RPC, API, Gossip, Health string }

// DefaultConfig returns the settings of a node without flags. It logs nothing. ID, DataDir, RPCAddr
// and Log.Fatal have no default.
func DefaultConfig() Config {
	return Config{
		GossipAddr: "127.0.0.1:9000",
		Logger:     slog.New(slog.DiscardHandler),
		Gossip:     gossip.Config{Cluster: gossip.DefaultCluster},
		RPC:        rpc.Config{SnapshotRate: rpc.DefaultSnapshotRate},
		Autopilot:  autopilot.Config{MaxVoters: autopilot.DefaultMaxVoters},
		Node: node.Config{
			Heartbeat:   node.DefaultHeartbeat,
			Election:    node.DefaultElection,
			TailEntries: node.DefaultTailEntries,
		},
		APIAddr:         "127.0.0.1:8080",
		RequestTimeout:  api.DefaultRequestTimeout,
		ShutdownTimeout: api.DefaultShutdownTimeout,
		MaxValue:        kv.DefaultMaxValue,
		MaxInFlight:     kv.DefaultMaxRequests,
		StateVersion:    kv.NewestVersion,
		LogLevel:        new(slog.LevelVar),
		DroppedLogLines: func() uint64 { return 0 },
	}
}

// ErrConfig matches the error of Run if the settings are invalid.
var ErrConfig = cluster.ErrConfig

// Validate returns an [ErrConfig] for the first invalid setting.
func (c Config) Validate(ctx context.Context) error {
	if err := c.validateStore(); err != nil {
		return cluster.InvalidConfig(err)
	}
	var missing []string
	if !c.usesTLS() {
		missing = append(missing, fmt.Sprintf("--certs-dir with the directory that balsa cert node %d creates", c.ID))
	}
	if c.TokenFile == "" {
		missing = append(missing, "--token-file with the file that balsa token creates")
	}
	c.Wording = c.wording()
	ports := []cluster.Port{c.apiPort()}
	if c.HealthAddr != "" {
		ports = append(ports, c.healthPort())
	}
	return c.Config.Validate(ctx, missing, ports...)
}

const (
	minConnections     = 10
	minWatchHistory    = 1 << 20
	minRemoveDeadAfter = time.Minute
)

// maxRequestTimeout leaves the API time to send an error response before it closes the
// connection of a slow request.
const maxRequestTimeout = 25 * time.Second

// validateStore checks what package cluster does not know, or would accept.
func (c Config) validateStore() error {
	switch {
	case c.Autopilot.RemoveDeadAfter != 0 && c.Autopilot.RemoveDeadAfter < minRemoveDeadAfter:
		return fmt.Errorf("--remove-dead-after %v is too short: use at least %v, so that a restarting node is not removed, or 0s for never",
			c.Autopilot.RemoveDeadAfter, minRemoveDeadAfter)
	case c.Node.TailEntries < 1:
		return fmt.Errorf("invalid --log-retention %d: want at least 1 entry", c.Node.TailEntries)
	case c.Node.Heartbeat < 10*time.Millisecond:
		return fmt.Errorf("--heartbeat-interval %v is too short: use at least 10ms", c.Node.Heartbeat)
	case c.Node.Election < 2*c.Node.Heartbeat:
		return fmt.Errorf("--election-timeout %v is too short for --heartbeat-interval %v: use at least twice the interval, "+
			"so that one lost heartbeat does not start an election", c.Node.Election, c.Node.Heartbeat)
	case c.RequestTimeout <= 0 || c.RequestTimeout > maxRequestTimeout:
		return fmt.Errorf("invalid --request-timeout %v: want more than 0s and at most %v", c.RequestTimeout, maxRequestTimeout)
	case c.ShutdownTimeout <= 0:
		return fmt.Errorf("invalid --shutdown-timeout %v: want more than 0s", c.ShutdownTimeout)
	case c.MaxValue < 1 || c.MaxValue > kv.MaxValue:
		return fmt.Errorf("invalid --max-value-size %d: want 1 to %d bytes", c.MaxValue, kv.MaxValue)
	case c.MaxInFlight < 1:
		return fmt.Errorf("invalid --max-in-flight %d: want at least 1 request", c.MaxInFlight)
	}
	if err := c.validateFiles(); err != nil {
		return err
	}
	for _, origin := range c.AllowedOrigins {
		if err := api.CheckOrigin(origin); err != nil {
			return fmt.Errorf("invalid --allowed-origins: %w", err)
		}
	}
	if c.MaxConnections != 0 && c.MaxConnections < minConnections {
		return fmt.Errorf("invalid --max-connections %d: want at least %d", c.MaxConnections, minConnections)
	}
	if c.WatchHistory != 0 && c.WatchHistory < minWatchHistory {
		return fmt.Errorf("invalid --watch-history %d: want at least 1MiB, so that a watch can move to another node", c.WatchHistory)
	}
	return c.validateMemory()
}

// validateFiles names all files that are missing at once.
func (c Config) validateFiles() error {
	files := [][2]string{{"--ca-file", c.CAFile}, {"--cert-file", c.CertFile}, {"--key-file", c.KeyFile}, {"--gossip-key-file", c.GossipKeyFile}}
	var missing []string
	for _, file := range files {
		if file[1] == "" {
			missing = append(missing, file[0])
		}
	}
	if c.CertsDir != "" || len(missing) == 0 || len(missing) == len(files) {
		return nil
	}
	return fmt.Errorf("TLS needs a CA, a certificate, its key and a gossip key: add %s, or --certs-dir", strings.Join(missing, " and "))
}
