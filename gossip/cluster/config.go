package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/gossip"
	"balsa/gossip/autopilot"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
	"balsa/rpc"
	"balsa/rpc/certs"
)

// Config contains the settings of one node. The first four are required.
type Config struct {
	// ID identifies the node in its cluster, 1 or higher.
	ID raft.NodeID
	// DataDir is the directory for the data of this node. It is created if necessary.
	DataDir string
	// RPCAddr and GossipAddr are the addresses to listen on, as host:port. Gossip uses TCP and UDP.
	// If others reach them at different addresses, set Gossip.RPCAddr and Gossip.Advertise to those.
	RPCAddr, GossipAddr string
	// Seeds are gossip addresses of other nodes. The own one may be among them. A node without data joins the
	// cluster of its seeds, or waits for [Replica.Init]. Only if it has no seeds, and its RPC address is on
	// loopback, does it create a cluster by itself.
	Seeds []string
	// NoAutopilot keeps the leader from adding and promoting the nodes that gossip discovers.
	NoAutopilot bool
	// Insecure allows addresses that other machines can reach, without RPC.TLS and Gossip.Keys.
	// Anyone on the network can then read and change the state.
	Insecure bool
	// Logger receives the log of all parts. It must not block. Default [slog.Default].
	Logger *slog.Logger

	// Optional settings of the parts. The fields that connect the parts, such as RPC.Handler, must stay
	// zero. For a [Replica], Gossip.Cluster is "balsa-replica" by default, so that a wrong seed cannot
	// lead to a store. Give each program its own name if several share a network. With a loopback
	// GossipAddr, Gossip.Timing is always [gossip.TimingLocal].
	Log       logstore.Options
	Gossip    gossip.Config
	RPC       rpc.Config
	Node      node.Config
	Autopilot autopilot.Config

	// wrapFS lets this package's tests change the file system below a replica's safeguards.
	wrapFS func(vfs.FS) vfs.FS
}

// filledIn lists the fields of the parts that this package sets.
var filledIn = []struct{ part, fields string }{
	{"Log", "NodeID Logger ForRecovery"},
	{"Gossip", "ID InstanceID Bind ClusterID Generation Log Seeds Logger"},
	{"RPC", "Node Instance Cluster Handler Resolver Admit IsMember IsVoter OnConnectionLost OnRefused OnWrongCluster OnReceiving Logger"},
	{"Node", "ID Instance Log Transport StateMachine WasApplied Preloaded BusyWith Logger"},
	{"Autopilot", "Raft View ClusterID Enabled Changed Logger"},
}

// validate returns an error for the first invalid setting of a replica.
func (c Config) validate() error {
	switch {
	case c.ID == raft.None:
		return errors.New("Config.ID is required: give each node a different number, 1 or higher")
	case c.DataDir == "":
		return errors.New("Config.DataDir is required: give each node a directory of its own")
	case c.RPC.Listener != nil && c.RPCAddr != "":
		return errors.New("Config.RPCAddr and Config.RPC.Listener are both set: use one of them")
	}
	for _, f := range filledIn {
		for field := range strings.FieldsSeq(f.fields) {
			if !reflect.ValueOf(c).FieldByName(f.part).FieldByName(field).IsZero() {
				return fmt.Errorf("the field Config.%s.%s is set, but package cluster fills it in: leave it zero", f.part, field)
			}
		}
	}
	for _, seed := range c.Seeds {
		if err := checkReachable("Config.Seeds", seed); err != nil {
			return err
		}
	}
	return cmp.Or(c.Node.Validate(), c.RPC.Limits.Validate(), c.autopilot().Validate(), c.checkTLS())
}

// MaxVotersProblem describes why a cluster that begins with so many voters would lose one with each replacement,
// or returns "".
func (c Config) MaxVotersProblem(voters int) string {
	maxVoters := cmp.Or(c.Autopilot.MaxVoters, autopilot.DefaultMaxVoters)
	if c.NoAutopilot || voters <= maxVoters {
		return ""
	}
	return fmt.Sprintf("%d voters exceed Config.Autopilot.MaxVoters %d, so a node that replaces "+
		"a voter would stay a learner: set it to %d on all nodes", voters, maxVoters, voters|1)
}

// checkTLS rejects a configuration with which no other node could connect, or anyone could.
func (c Config) checkTLS() error {
	if c.RPC.TLS == nil {
		return nil
	}
	config := c.RPC.TLS()
	if config == nil || config.ClientAuth != tls.RequireAndVerifyClientCert {
		return errors.New("Config.RPC.TLS does not verify the certificates of other nodes: use the method Peer of certs.OpenNode")
	}
	for _, own := range config.Certificates {
		if own.Leaf == nil {
			continue // the other nodes check it in any case
		}
		id, err := certs.NodeID(own.Leaf)
		if err != nil {
			return fmt.Errorf("Config.RPC.TLS: %w", err)
		}
		if raft.NodeID(id) != c.ID {
			return fmt.Errorf("Config.RPC.TLS has the certificate of node %d, but Config.ID is %d: give each node its own", id, c.ID)
		}
	}
	return nil
}

// checkReachable returns an error if no node can connect to an address.
func checkReachable(field, addr string) error {
	host, port, _ := net.SplitHostPort(addr)
	number, _ := strconv.ParseUint(port, 10, 32)
	if number < 1 || number > 65535 || host == "" || net.ParseIP(host).IsUnspecified() || len(addr) > gossip.MaxAddress {
		return fmt.Errorf("%s: invalid address %q: want the host:port at which other nodes reach it", field, addr)
	}
	return nil
}

// listen opens the RPC port, and completes the settings that depend on the addresses. It finds
// mistakes before a cluster ID is stored, which cannot be undone.
func (c *Config) listen(ctx context.Context) error {
	if c.RPC.Listener != nil {
		c.RPCAddr = c.RPC.Listener.Addr().String()
	}
	_, rpcErr := c.checkExposure(ctx, "Config.RPCAddr", c.RPCAddr, "Config.Gossip.RPCAddr", c.Gossip.RPCAddr)
	local, err := c.checkExposure(ctx, "Config.GossipAddr", c.GossipAddr, "Config.Gossip.Advertise", c.Gossip.Advertise)
	if err = cmp.Or(rpcErr, err); err != nil {
		return err
	}
	if local {
		c.Gossip.Timing = gossip.TimingLocal
	}
	log := cmp.Or(c.Logger, slog.Default())
	if c.RPC.Listener == nil {
		if c.RPC.Listener, err = Listen(ctx, c.RPCAddr, rpc.Listen, log); err != nil {
			return fmt.Errorf("Config.RPCAddr: %w", err)
		}
	}
	host, _, _ := net.SplitHostPort(c.RPCAddr)
	_, port, _ := net.SplitHostPort(c.RPC.Listener.Addr().String())
	c.Gossip.RPCAddr = cmp.Or(c.Gossip.RPCAddr, net.JoinHostPort(host, port))
	if err := checkReachable("Config.Gossip.RPCAddr", c.Gossip.RPCAddr); err != nil {
		return err
	}
	probe, err := Listen(ctx, c.GossipAddr, listenTCP, log)
	if err != nil {
		return fmt.Errorf("Config.GossipAddr: %w", err)
	}
	return probe.Close()
}

func listenTCP(ctx context.Context, addr string) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", addr)
}

// checkExposure checks an address to listen on, and reports whether only this machine reaches it.
func (c Config) checkExposure(ctx context.Context, field, addr, advertiseField, advertise string) (local bool, err error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false, fmt.Errorf("%s: invalid address %q: want host:port, such as 127.0.0.1:7001", field, addr)
	}
	everywhere := host == "" || net.ParseIP(host).IsUnspecified()
	mayBeExposed := c.Insecure || c.RPC.TLS != nil && len(c.Gossip.Keys) > 0
	if !everywhere {
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil && (!mayBeExposed || ctx.Err() != nil) { // otherwise the name may resolve later: see Listen
			return false, fmt.Errorf("%s: %w", field, err)
		}
		local = err == nil && !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !ip.Unmap().IsLoopback() })
	}
	switch {
	case !local && !mayBeExposed:
		return false, fmt.Errorf("%s %s is reachable from other machines: set Config.RPC.TLS and Config.Gossip.Keys, "+
			"or use 127.0.0.1, or set Config.Insecure if the network is trusted", field, addr)
	case everywhere && advertise == "":
		return false, fmt.Errorf("%s %s listens on every interface: set %s to the address at which other nodes reach it", field, addr, advertiseField)
	}
	return local, nil
}
