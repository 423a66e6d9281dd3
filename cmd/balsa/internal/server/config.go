package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"time"

	"balsa/api"
	"balsa/gossip"
	"balsa/gossip/autopilot"
	"balsa/gossip/cluster"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
)

// Config contains the settings of a node. Call [Config.Validate] before using it.
type Config struct {
	// ID identifies the node in its cluster, 1 or higher. It must be unique among the
	// members. After a node was removed, a node with an empty data directory may use its ID.
	ID raft.NodeID
	// DataDir is the directory for persistent data.
	DataDir string

	// RPCAddr, APIAddr and GossipAddr are the addresses to listen on, as host:port. Port 0
	// selects any free port.
	RPCAddr, APIAddr, GossipAddr string
	// HealthAddr is an additional address for health checks, metrics and profiles. Empty
	// means none.
	HealthAddr string
	// AdvertiseRPC, AdvertiseAPI and AdvertiseGossip are the addresses at which others reach
	// these ports. Empty means the address that the server listens on.
	AdvertiseRPC, AdvertiseAPI, AdvertiseGossip string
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
	// Insecure allows addresses that other machines can reach, without CertsDir and TokenFile.
	Insecure bool

	// GossipName is the name of the node in gossip. The default is n1 for node 1.
	GossipName string
	// ClusterName separates the gossip of different clusters: nodes only discover nodes with
	// the same name.
	ClusterName string
	// Seeds are gossip addresses of other nodes, used for discovery.
	Seeds []string

	// Autopilot lets the leader add discovered nodes to the cluster and remove nodes that
	// have left. It and the next three settings are explained in package autopilot.
	// If StabilizationTime is 0, package cluster chooses one that suits Election.
	Autopilot         bool
	MaxVoters         int
	StabilizationTime time.Duration
	RemoveDeadAfter   time.Duration

	// HeartbeatInterval is the time between heartbeats, and Election the minimum election
	// timeout; see node.Config.
	HeartbeatInterval, Election time.Duration
	// FastFailover lets followers start an election as soon as the connection to the leader
	// breaks.
	FastFailover bool
	// LogRetention is the number of log entries to keep for slow followers, even if their
	// effects are already on disk in the state store.
	LogRetention int
	// LazyLossDetection lets the tail marker lag behind the log; see logstore.Options.
	LazyLossDetection bool
	// StorageQuota is the size of the state store, in bytes, above which this node has no room
	// for more data. 0 means no quota.
	StorageQuota uint64
	// SnapshotRate limits the sending of a snapshot, in bytes per second. 0 means no limit.
	SnapshotRate int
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
	// Logger receives the log. It must not block, because the Raft loop uses it, too.
	Logger *slog.Logger
	// LogLevel is the minimum level of Logger, which clients can change.
	LogLevel *slog.LevelVar
	// DroppedLogLines returns how many lines Logger has dropped in order not to block.
	DroppedLogLines func() uint64
	// Fatal is called with a message when the disk of a store has failed. It must end the
	// process and not return.
	Fatal func(message string)
	// Listening, if set, is called with the addresses of the ports, once they are open.
	Listening func(Addresses)
	// AdjustCluster and WrapAPI, if set, let package balsatest control the connections to other nodes,
	// and those of clients.
	AdjustCluster func(*cluster.Config) error
	WrapAPI       func(net.Listener) net.Listener
}

// Addresses are those at which others reach a node. Health is empty without that port.
type Addresses struct{ RPC, API, Gossip, Health string }

// DefaultConfig returns the settings of a node without flags. It logs nothing. ID, DataDir, RPCAddr
// and Fatal have no default.
func DefaultConfig() Config {
	return Config{
		APIAddr:           "127.0.0.1:8080",
		GossipAddr:        "127.0.0.1:9000",
		ClusterName:       gossip.DefaultCluster,
		Autopilot:         true,
		MaxVoters:         autopilot.DefaultMaxVoters,
		HeartbeatInterval: node.DefaultHeartbeat,
		Election:          node.DefaultElection,
		FastFailover:      true,
		LogRetention:      node.DefaultTailEntries,
		SnapshotRate:      rpc.DefaultSnapshotRate,
		RequestTimeout:    api.DefaultRequestTimeout,
		ShutdownTimeout:   api.DefaultShutdownTimeout,
		MaxValue:          kv.DefaultMaxValue,
		MaxInFlight:       kv.DefaultMaxRequests,
		StateVersion:      kv.NewestVersion,
		Logger:            slog.New(slog.DiscardHandler),
		LogLevel:          new(slog.LevelVar),
		DroppedLogLines:   func() uint64 { return 0 },
	}
}

// ErrConfig means that the settings are invalid, regardless of the state of this machine.
// The text names the flag to change.
var ErrConfig = errors.New("invalid settings")

// Validate returns an error for the first invalid setting. It wraps [ErrConfig].
func (c Config) Validate(ctx context.Context) error {
	if err := c.validate(ctx); err != nil {
		return &flagError{err}
	}
	return nil
}

// flagError wraps ErrConfig without repeating its text.
type flagError struct{ error }

func (e *flagError) Unwrap() []error { return []error{ErrConfig, e.error} }

const (
	minConnections  = 10
	minWatchHistory = 1 << 20
)

// maxRequestTimeout leaves the API time to send an error response before it closes the
// connection of a slow request.
const maxRequestTimeout = 25 * time.Second

func (c Config) validate(ctx context.Context) error {
	switch {
	case c.ID == raft.None:
		return errors.New("--id is required: give each node a different number, for example --id 1")
	case c.DataDir == "":
		return errors.New("--data-dir is empty: set it to the directory for the data of this node")
	case c.RPCAddr == "":
		return errors.New("--rpc-addr is required: set it to an address for traffic between nodes, such as 127.0.0.1:21001")
	case c.MaxVoters < 1 || c.MaxVoters%2 == 0:
		return fmt.Errorf("--max-voters %d must be odd and positive: an even number of voters tolerates no more failures "+
			"than one fewer", c.MaxVoters)
	case c.StabilizationTime != 0 && c.StabilizationTime < c.contactTimeout():
		return fmt.Errorf("--stabilization-time %v is too short: use at least %v, twice the election timeout",
			c.StabilizationTime, c.contactTimeout())
	case c.RemoveDeadAfter != 0 && c.RemoveDeadAfter < c.minRemoveDeadAfter():
		return fmt.Errorf("--remove-dead-after %v is too short: use at least %v, so that a restarting node is not removed, or 0s for never",
			c.RemoveDeadAfter, c.minRemoveDeadAfter())
	case c.LogRetention < 1:
		return fmt.Errorf("invalid --log-retention %d: want at least 1 entry", c.LogRetention)
	case c.SnapshotRate < 0:
		return fmt.Errorf("invalid --snapshot-rate %d: want bytes per second, or 0 for no limit", c.SnapshotRate)
	case c.HeartbeatInterval < 10*time.Millisecond:
		return fmt.Errorf("--heartbeat-interval %v is too short: use at least 10ms", c.HeartbeatInterval)
	case c.Election < 2*c.HeartbeatInterval:
		return fmt.Errorf("--election-timeout %v is too short for --heartbeat-interval %v: use at least twice the interval, "+
			"so that one lost heartbeat does not start an election", c.Election, c.HeartbeatInterval)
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
	if err := c.validateMemory(); err != nil {
		return err
	}
	for _, a := range c.addresses() {
		if err := a.validate(); err != nil {
			return err
		}
		if err := c.validateExposure(ctx, a); err != nil {
			return err
		}
	}
	if err := c.validatePorts(); err != nil {
		return err
	}
	for _, seed := range c.Seeds {
		if host, port, err := net.SplitHostPort(seed); err != nil || host == "" || port == "" || port == "0" {
			return fmt.Errorf("--seed-gossip-addrs: invalid address %q: want host:port", seed)
		}
	}
	return nil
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

// maxVotersProblem describes why a cluster that begins with so many voters would lose one with each replacement,
// or returns "".
func (c Config) maxVotersProblem(voters int) string {
	if !c.Autopilot || voters <= c.MaxVoters {
		return ""
	}
	return fmt.Sprintf("%d voters exceed --max-voters %d, so a node that replaces a voter would stay "+
		"a learner: start all nodes with --max-voters %d", voters, c.MaxVoters, voters|1)
}

// rpcFlag returns the flag that sets the RPC address that other nodes use.
func (c Config) rpcFlag() string {
	if c.AdvertiseRPC != "" {
		return "--advertise-rpc-addr"
	}
	return "--rpc-addr"
}

// gossipFlag returns the flag that sets a field of gossip.Config.
func (c Config) gossipFlag(field string) string {
	flags := map[string]string{
		"Bind": "--gossip-addr", "Name": "--node-name", "Cluster": "--cluster-name", "Seeds": "--seed-gossip-addrs",
		"Advertise": "--advertise-gossip-addr", "RPCAddr": c.rpcFlag(), "APIAddr": "--api-addr",
	}
	if c.AdvertiseAPI != "" {
		flags["APIAddr"] = "--advertise-api-addr"
	}
	return flags[field]
}

// snapshotRate returns the rate for rpc.Config, where 0 means the default and a negative
// number means no limit.
func (c Config) snapshotRate() int64 {
	if c.SnapshotRate == 0 {
		return -1
	}
	return int64(c.SnapshotRate)
}

// contactTimeout is how long a member may be silent before it counts as unreachable.
func (c Config) contactTimeout() time.Duration { return 2 * c.Election }

// minRemoveDeadAfter includes contactTimeout, because the default stabilization time grows with that.
func (c Config) minRemoveDeadAfter() time.Duration {
	return max(time.Minute, c.StabilizationTime, c.contactTimeout())
}

// address is one of the listen addresses, with the flags that set it. advertiseFlag is empty if
// other nodes do not use the address.
type address struct {
	flag, bind               string
	advertiseFlag, advertise string
}

func (c Config) addresses() []address {
	addresses := []address{
		{"--rpc-addr", c.RPCAddr, "--advertise-rpc-addr", c.AdvertiseRPC},
		{"--api-addr", c.APIAddr, "--advertise-api-addr", c.AdvertiseAPI},
		{"--gossip-addr", c.GossipAddr, "--advertise-gossip-addr", c.AdvertiseGossip},
	}
	if c.HealthAddr != "" {
		addresses = append(addresses, address{flag: "--health-addr", bind: c.HealthAddr})
	}
	return addresses
}

func (a address) validate() error {
	host, port, err := net.SplitHostPort(a.bind)
	if err != nil || port == "" {
		return fmt.Errorf("%s: invalid address %q: want host:port", a.flag, a.bind)
	}
	if a.advertise != "" {
		if advertised, port, err := net.SplitHostPort(a.advertise); err != nil || advertised == "" || port == "" {
			return fmt.Errorf("%s: invalid address %q: want host:port", a.advertiseFlag, a.advertise)
		}
	}
	if a.advertiseFlag != "" && a.advertise == "" && isUnspecified(host) {
		return fmt.Errorf("%s %s listens on every interface, so other nodes cannot derive the address of this node from it: "+
			"set %s to the address at which they reach it", a.flag, a.bind, a.advertiseFlag)
	}
	return nil
}

// validateExposure rejects an address that other machines can reach, unless the node has both
// certificates and tokens, or may do without.
func (c Config) validateExposure(ctx context.Context, a address) error {
	var missing []string
	if !c.usesTLS() {
		missing = append(missing, fmt.Sprintf("--certs-dir with the directory that balsa cert node %d creates", c.ID))
	}
	if c.TokenFile == "" {
		missing = append(missing, "--token-file with the file that balsa token creates")
	}
	if c.Insecure || len(missing) == 0 {
		return nil
	}
	remedy := fmt.Sprintf("add %s; or use 127.0.0.1:%s, or add --insecure if the network is trusted", strings.Join(missing, " and "), portOf(a.bind))
	exposed, err := beyondLoopback(ctx, hostOf(a.bind))
	if err != nil {
		return fmt.Errorf("%s: cannot resolve the host of %q, so other machines may reach it: %w; %s", a.flag, a.bind, err, remedy)
	}
	if exposed {
		return fmt.Errorf("%s %s is reachable from other machines: %s", a.flag, a.bind, remedy)
	}
	return nil
}

// validatePorts rejects an address that is used twice. Port 0 may be used several times,
// because it selects a different port each time.
func (c Config) validatePorts() error {
	taken := map[string]string{}
	for _, a := range c.addresses() {
		if _, port, _ := net.SplitHostPort(a.bind); port == "0" {
			continue
		}
		if other, ok := taken[a.bind]; ok {
			return fmt.Errorf("%s and %s are both %s: use different ports", other, a.flag, a.bind)
		}
		taken[a.bind] = a.flag
	}
	return nil
}

func isUnspecified(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.IsUnspecified()
}

// beyondLoopback reports whether any address of the host is not a loopback
// address.
func beyondLoopback(ctx context.Context, host string) (bool, error) {
	if isUnspecified(host) {
		return true, nil
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return false, err
	}
	for _, ip := range ips {
		if !ip.Unmap().IsLoopback() {
			return true, nil
		}
	}
	return false, nil
}
