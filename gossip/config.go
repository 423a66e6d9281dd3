package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

// DefaultCluster is the cluster name if none is configured.
const DefaultCluster = "balsa"

// Timing selects how often nodes exchange messages, and how long a node may be silent
// before it is declared dead.
type Timing int

const (
	// TimingLAN is for nodes on a local network: a crash is detected after about five
	// seconds, later if the network is busy.
	TimingLAN Timing = iota
	// TimingLocal is for nodes on one machine: shorter timeouts and more packets.
	TimingLocal
)

// Config contains the identity of this node and its gossip settings.
type Config struct {
	// ID is the node's ID, 1 or higher.
	ID uint64
	// InstanceID is the ID of its data directory.
	InstanceID UUID
	// Name is a name for operators: at most 64 letters, digits and .:-_. Default: "n"
	// followed by the ID.
	Name string

	// Bind is the address of the gossip port, for UDP and TCP, as host:port. With port
	// 0, the system chooses a port. An empty host, 0.0.0.0 and :: mean all interfaces;
	// Advertise is then required.
	Bind string
	// Advertise is the address at which other nodes reach the gossip port, as
	// host:port, if it differs from Bind. Port 0 stands for the port that was opened.
	Advertise string
	// RPCAddr and APIAddr are the addresses at which other nodes and clients reach this
	// node, as host:port, at most [MaxAddress] bytes each. APIAddr may be empty.
	RPCAddr string
	APIAddr string

	// Cluster is the name of the cluster, at most 255 bytes. Default [DefaultCluster].
	// Nodes with different names ignore each other. The cluster ID could not serve this
	// purpose, because nodes must find each other before the cluster exists.
	Cluster string
	// Keys encrypt and authenticate gossip; see [ReadKeys]. The first one encrypts, all of
	// them decrypt. Without keys, gossip is not encrypted.
	Keys [][]byte
	// ClusterID is the cluster that this node belongs to, or zero if it has none yet;
	// see [Gossip.SetClusterID].
	ClusterID UUID
	// Restored marks a node that has no cluster yet, but has the data for one: see [Member].
	Restored bool
	// Generation counts the starts of this node with the same data directory; see
	// [NextGeneration]. It tells which of two runs of a node is the later one. A clock
	// could not, because it may be set back. 0 means that there is no counter.
	Generation uint64
	// Log, if set, describes the Raft log of this node when gossip finds a copy of its data
	// directory. It must be quick, and safe for concurrent use.
	Log func() LogSummary
	// Seeds are gossip addresses of other nodes, as host:port, used to find the
	// cluster. Host names are resolved again at each attempt, and all of their
	// addresses are tried.
	Seeds []string

	// Timing is [TimingLAN] by default.
	Timing Timing
	// Logger receives one line per change. It is required.
	Logger *slog.Logger

	// Transport replaces the network in tests. If it is set, Bind and Advertise are
	// ignored.
	Transport memberlist.Transport
	// Resolver resolves host names. Default [net.DefaultResolver].
	Resolver Resolver
}

// Resolver resolves a host name to addresses. [net.Resolver] implements it.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// FieldError is an error of [Start] that one field of the [Config] has caused.
type FieldError struct {
	// Field is the name of the field, such as "RPCAddr".
	Field string
	Err   error
}

func (e *FieldError) Error() string { return e.Err.Error() }
func (e *FieldError) Unwrap() error { return e.Err }

// Validate returns a [*FieldError] if Name, Cluster or Keys is invalid. [Start] also checks the addresses.
func (c Config) Validate() error {
	if err := checkName(c.Name); err != nil && c.Name != "" {
		return &FieldError{"Name", fmt.Errorf("gossip: %w", err)}
	}
	if n := len(c.Cluster); n > memberlist.LabelMaxSize {
		err := fmt.Errorf("gossip: the cluster name has %d bytes: use at most %d", n, memberlist.LabelMaxSize)
		return &FieldError{"Cluster", err}
	}
	if _, err := newKeyring(c.Keys); err != nil {
		return &FieldError{"Keys", fmt.Errorf("gossip: %w", err)}
	}
	return nil
}

// withDefaults fills in default values and rejects an invalid configuration.
func (c Config) withDefaults() (Config, error) {
	if c.Name == "" {
		c.Name = "n" + strconv.FormatUint(c.ID, 10)
	}
	if c.Cluster == "" {
		c.Cluster = DefaultCluster
	}
	if c.Resolver == nil {
		c.Resolver = net.DefaultResolver
	}
	if c.Logger == nil {
		return c, errors.New("gossip: Logger is required")
	}
	if err := c.Validate(); err != nil {
		return c, err
	}
	if err := c.meta().validate(); err != nil {
		return c, fmt.Errorf("gossip: invalid node settings: %w", err)
	}
	for _, seed := range c.Seeds {
		if err := checkDialable(seed); err != nil {
			return c, &FieldError{"Seeds", fmt.Errorf("gossip: seed address: %w", err)}
		}
	}
	return c, nil
}

// meta returns the data that this node announces.
func (c Config) meta() meta {
	return meta{
		id: c.ID, instance: c.InstanceID, cluster: c.ClusterID, generation: announcedGeneration(c.Generation),
		rpcAddr: c.RPCAddr, apiAddr: c.APIAddr,
		restored: c.Restored,
	}
}

// resolve returns the address of the gossip port and the one to announce. memberlist accepts
// only IP addresses, and silently treats anything else as "all interfaces".
func (c Config) resolve(ctx context.Context) (bind, advertise netip.AddrPort, err error) {
	if bind, err = c.listenAddress(ctx, c.Bind); err != nil {
		return bind, advertise, fmt.Errorf("gossip: the gossip address: %w", err)
	}
	if advertise = bind; c.Advertise != "" {
		if advertise, err = c.listenAddress(ctx, c.Advertise); err != nil {
			return bind, advertise, &FieldError{"Advertise", fmt.Errorf("gossip: the advertised address: %w", err)}
		}
	}
	switch ip := advertise.Addr(); {
	case c.Advertise == "" && ip.IsUnspecified():
		err = &FieldError{"Advertise", fmt.Errorf("gossip: %s means all interfaces, so other nodes do not know where to reach this one: "+
			"set the advertised address as well", bind)}
	case ip.IsUnspecified() || ip.IsMulticast():
		err = fmt.Errorf("gossip: cannot advertise %s: no node can send to it; use the address at which the other nodes reach this one", advertise)
	case ip.IsLoopback() && !bind.Addr().IsLoopback() && !bind.Addr().IsUnspecified():
		err = fmt.Errorf("gossip: cannot advertise the loopback address %s: the port is open only on %s; advertise that address", advertise, bind.Addr())
	}
	if err != nil && c.Advertise != "" {
		err = &FieldError{"Advertise", err}
	}
	return bind, advertise, err
}

// openPort opens a port for TCP and UDP. With port 0, the system chooses a port that is free
// for TCP. It may not be free for UDP, so there are several attempts.
func openPort(bind netip.AddrPort, logger *log.Logger) (*memberlist.NetTransport, error) {
	config := &memberlist.NetTransportConfig{BindAddrs: []string{bind.Addr().String()}, BindPort: int(bind.Port()), Logger: logger}
	for attempt := 1; ; attempt++ {
		port, err := memberlist.NewNetTransport(config)
		if err == nil || bind.Port() != 0 || attempt == 10 {
			return port, err
		}
	}
}

// bindError adds a remedy to the most common reason why a port cannot be opened.
// memberlist returns only the text of the system error.
func bindError(err error, bind string) error {
	if strings.Contains(err.Error(), "address already in use") {
		return fmt.Errorf("gossip: port %s is in use by another process: stop it, or choose another port: %w", bind, err)
	}
	return fmt.Errorf("gossip: cannot start on %s: %w", bind, err)
}

// listenAddress resolves host:port to one IP address and port. If the host has several
// addresses, the first IPv4 address is preferred.
func (c Config) listenAddress(ctx context.Context, hostPort string) (netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(hostPort)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("%q is not an address of the form host:port", hostPort)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("%q has no valid port: use 0 to 65535", hostPort)
	}
	if host == "" {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), uint16(port)), nil
	}
	ips, err := lookup(ctx, c.Resolver, host)
	if err != nil {
		return netip.AddrPort{}, err
	}
	best := ips[0]
	for _, ip := range ips {
		if ip.Is4() {
			best = ip
			break
		}
	}
	if best.Zone() != "" {
		return netip.AddrPort{}, fmt.Errorf("%q is a link-local address, which other machines cannot use; choose another address", hostPort)
	}
	return netip.AddrPortFrom(best, uint16(port)), nil
}

// errUnresolved means that the name service does not know a host, or does not answer. That
// may change: a container often starts before its own name is known.
var errUnresolved = errors.New("cannot resolve host")

// lookupTimeout limits one lookup. If a name server does not answer, it takes five seconds
// until the next one is asked.
const lookupTimeout = 10 * time.Second

// lookup returns the addresses of a host, at least one.
func lookup(ctx context.Context, resolver Resolver, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip.Unmap()}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := resolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, fmt.Errorf("%w %q: %w", errUnresolved, host, err)
	}
	if len(ips) == 0 {
		return nil, fmt.Errorf("%w %q: it has no address", errUnresolved, host)
	}
	for i := range ips {
		ips[i] = ips[i].Unmap()
	}
	return ips, nil
}

// profile returns memberlist's default settings for the timing, with these changes:
//
//   - Push/pull exchanges, in which two nodes synchronize their tables, are several
//     times as frequent. They repair the tables after packets were lost, and a small
//     cluster can afford them.
//   - On one machine, a broadcast is repeated as often as on a network. memberlist's
//     default is half of that, and then one node of five regularly misses it.
//   - On one machine, gossip is as frequent as on a network. With memberlist's
//     default, its timer wakes up a node at rest ten times per second.
//   - The TCP timeout is shorter, because leaving and stopping wait for streams that
//     are still open.
//   - Compression is off. The compressor allocates 64 KiB for each packet, however
//     short, and in a cluster of hundreds most of the work is handling packets.
func (t Timing) profile() *memberlist.Config {
	if t == TimingLocal {
		c := memberlist.DefaultLocalConfig()
		c.EnableCompression = false
		c.RetransmitMult = 4
		c.PushPullInterval = 5 * time.Second
		c.GossipInterval = memberlist.DefaultLANConfig().GossipInterval
		c.TCPTimeout = time.Second
		return c
	}
	c := memberlist.DefaultLANConfig()
	c.EnableCompression = false
	c.PushPullInterval = 10 * time.Second
	c.TCPTimeout = 3 * time.Second
	return c
}

// rejoinInterval is the average time between two attempts to reach missing nodes.
func (t Timing) rejoinInterval() time.Duration {
	if t == TimingLocal {
		return 2 * time.Second
	}
	return 5 * time.Second
}
