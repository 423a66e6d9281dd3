package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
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
	// Wording names the settings and remedies in messages.
	Wording Wording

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
	{"Gossip", "ID InstanceID Bind ClusterID Restored Generation Log Seeds Logger"},
	{"RPC", "Node Instance Cluster Handler Resolver Admit IsMember IsVoter OnConnectionLost OnReceiving Logger"},
	{"Node", "ID Instance Log Transport StateMachine WasApplied Preloaded BusyWith Logger"},
	{"Autopilot", "Raft View ClusterID Enabled Changed Logger"},
}

// ErrConfig matches an error that means that the settings are invalid. Its text names the setting to change.
var ErrConfig = errors.New("invalid settings")

// InvalidConfig returns an error with the text of err that also matches [ErrConfig], or nil if err is nil.
func InvalidConfig(err error) error {
	if err == nil {
		return nil
	}
	return describedError{errors.Join(ErrConfig, err), err.Error()}
}

// Validate returns an [ErrConfig] for the first invalid setting. [Prepare] calls it, so only an owner with
// ports of its own needs to. missing names the security settings that the node lacks. Unless it is empty, or
// Insecure is set, all ports must be on loopback.
func (c Config) Validate(ctx context.Context, missing []string, own ...Port) error {
	err := c.checkSettings()
	if err == nil && c.rpcPort().Addr == "" {
		err = fmt.Errorf("%s is required: set it to an address for traffic between nodes, such as 127.0.0.1:21001",
			c.Wording.setting("RPCAddr"))
	}
	if err == nil {
		err = c.checkPorts(ctx, missing, append([]Port{c.rpcPort(), c.gossipPort()}, own...))
	}
	return InvalidConfig(err)
}

func (c Config) missingSecurity() (missing []string) {
	if c.RPC.TLS == nil {
		missing = append(missing, c.Wording.setting("RPC.TLS"))
	}
	if len(c.Gossip.Keys) == 0 {
		missing = append(missing, c.Wording.setting("Gossip.Keys"))
	}
	return missing
}

// checkSettings checks all but the ports, which [Restore] does not need.
func (c Config) checkSettings() error {
	switch {
	case c.ID == raft.None:
		return fmt.Errorf("%s is required: give each node a different number, 1 or higher", c.Wording.setting("ID"))
	case c.DataDir == "":
		return fmt.Errorf("%s is required: give each node a directory of its own", c.Wording.setting("DataDir"))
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
		if err := checkReachable(c.Wording.setting("Seeds"), seed, 1); err != nil {
			return err
		}
	}
	pilot := c.autopilot().Validate()
	if e, ok := errors.AsType[*gossip.FieldError](pilot); ok {
		pilot = fmt.Errorf("%s: %w", c.Wording.setting("Autopilot."+e.Field), pilot)
	}
	return cmp.Or(c.Node.Validate(), c.RPC.Limits.Validate(), pilot, c.checkTLS(),
		c.nameGossipSetting(c.Gossip.Validate()))
}

// MaxVotersProblem describes why a cluster that begins with so many voters would lose one with each replacement,
// or returns "".
func (c Config) MaxVotersProblem(voters int) string {
	maxVoters := cmp.Or(c.Autopilot.MaxVoters, autopilot.DefaultMaxVoters)
	if c.NoAutopilot || voters <= maxVoters {
		return ""
	}
	return fmt.Sprintf("%d voters exceed %s %d, so a node that replaces a voter would stay a learner: "+
		"start all nodes with %[2]s %[4]d", voters, c.Wording.setting("Autopilot.MaxVoters"), maxVoters, voters|1)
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
