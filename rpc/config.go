package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// Handler handles the calls of other nodes. Its methods are called from several
// goroutines. A panic is logged and closes the connection of the call, but does not end
// the process.
type Handler interface {
	// Deliver receives Raft messages from one peer, in the order in which they were
	// sent, except that replies and other messages may overtake each other. It must be
	// quick, because the next messages of the peer wait for it. The handler owns the
	// slice and everything that it refers to.
	Deliver(messages []raft.Message)
	// Execute executes a client command that a peer has forwarded. It returns the
	// encoded outcome, including errors, of at most [MaxCommand] bytes. ctx ends when
	// the caller stops waiting or the connection breaks.
	Execute(ctx context.Context, command []byte) (reply []byte)
	// ChangeMembers does the same for a membership change or a leadership transfer.
	ChangeMembers(ctx context.Context, request []byte) (reply []byte)
	// Bootstrap answers a node that wants to create a cluster with this one. The answer has at most
	// 64 KiB. ctx ends when the connection breaks.
	Bootstrap(ctx context.Context, question []byte) (answer []byte)
	// Admission returns whether a node belongs to this node's cluster.
	Admission(peer Identity) Admission
	// Report returns the state of this node for another member, at most [MaxReport] bytes.
	Report(ctx context.Context) []byte
	// SnapshotReceiver receives snapshots from [Transport.SendSnapshot] of other nodes.
	// Its methods are called by one goroutine per connection. Their contexts end when
	// this node closes the connection; if the sender closes it, the call in progress
	// does not notice.
	node.SnapshotReceiver
}

// Resolver returns the addresses at which a node's rpc listener may be, as host:port, the
// most likely one first, and none if the node is unknown. The handshake detects another
// node at an address, and the next address is tried. Resolver is called before each
// connection attempt, so that a node can move. It must be quick and safe for concurrent use.
type Resolver func(raft.NodeID) []string

// Config configures a [Transport]. Listener, Node, Instance, Cluster, Handler and
// Resolver are required.
type Config struct {
	// Listener accepts the connections of all peers; see [Listen]. The transport closes
	// it.
	Listener net.Listener
	// Node and Instance identify this node and its data directory.
	Node     raft.NodeID
	Instance raft.InstanceID
	// Cluster returns the cluster ID, or zero while this node belongs to no cluster. It
	// is called in each handshake, and must be quick and safe for concurrent use.
	Cluster  func() [16]byte
	Handler  Handler
	Resolver Resolver

	// TLS, if set, returns the current configuration for both ends of a connection: see
	// Directory.Peer in package certs. It must demand a certificate on both sides. TLS is
	// called for each new connection, and must be quick and safe for concurrent use. All nodes
	// of a cluster must either use TLS or not.
	TLS func() *tls.Config
	// Dial connects to an address that the Resolver returned. Default: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Admit, if set, returns an error if this node must not communicate with a peer of
	// the same cluster, whichever side connected. The peer receives the text of the
	// error. To choose the code as well, return a [*Refusal], for example with
	// [WrongInstance]. Admit is called in each handshake, except for questions, and for
	// all existing connections when [Transport.Recheck] is called. It must be quick and
	// safe for concurrent use.
	Admit func(peer Identity) error
	// IsMember, if set, reports whether a peer is a member of the cluster, with this data
	// directory, and whether this node knows the members yet. Members have precedence if there
	// are too many connections. By default, all peers are members. It must be quick and safe for
	// concurrent use.
	//
	// A zero Instance, which no peer can have, asks about the node ID alone. If IsMember reports
	// this node as a member in that way, the transport frees the state and the [PeerStats] of
	// peers that are neither members nor connected. Otherwise it keeps all peers.
	IsMember func(peer Identity) (member, known bool)
	// IsVoter, if set, reports whether a member is a voter. Voters have precedence over learners if there
	// are too many connections. By default, all members are voters. It must be quick and safe for concurrent use.
	IsVoter func(member raft.NodeID) bool
	// OnConnectionLost, if set, is called when an established connection for Raft
	// messages breaks, which suggests that the peer has crashed. It is called once, not
	// for each failed attempt to reconnect, and not if one of the nodes rejected the
	// other. If a message of the peer arrives afterwards, the next loss is reported, too.
	// It must be quick and must not call Close.
	OnConnectionLost func(peer raft.NodeID)
	// OnRefused, if set, is called when a handshake with a peer is rejected on a
	// connection that this node opened, or when an established connection ends because
	// one of the nodes rejects the other. It is called once for each change of the
	// reason. It must be quick and must not call Close.
	OnRefused func(peer raft.NodeID, refusal *Refusal)
	// OnWrongCluster, if set, is called when this node rejects a node of a cluster that takes it for a member,
	// even if this node has no cluster yet. It must be quick and must not call Close.
	OnWrongCluster func(peer Identity)
	// OnReceiving, if set, is called while a long call with Raft messages is arriving:
	// for each part that is not the last, but at most every 10 ms, and only during its first
	// [Limits.Stall]. Over a slow link, one message can take longer than an election timeout,
	// and its first bytes already prove that the peer is alive. It must be quick and must not call Close.
	OnReceiving func(peer raft.NodeID)
	// SnapshotRate limits the data rate of each snapshot that this node sends, in bytes
	// per second. Zero means [DefaultSnapshotRate], a negative number no limit. Rates
	// below about 8 KiB/s are exceeded, because a pause between two chunks lasts at
	// most half of [Limits.SnapshotStall].
	SnapshotRate int64
	// Logger, if set, receives messages for operators.
	Logger *slog.Logger
	Limits Limits
}

// Listen opens a TCP listener for [Config.Listener]. Its keep-alive probes detect
// within about half a minute that a peer has vanished.
func Listen(ctx context.Context, addr string) (net.Listener, error) {
	lc := net.ListenConfig{KeepAliveConfig: keepAlive}
	l, err := lc.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("rpc: cannot listen on %s: %w", addr, err)
	}
	return l, nil
}

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 4}

// complete checks the configuration and fills in the defaults.
func (c Config) complete() (Config, error) {
	switch {
	case c.Listener == nil, c.Cluster == nil, c.Handler == nil, c.Resolver == nil:
		return c, errors.New("rpc: Listener, Cluster, Handler and Resolver are required")
	case c.Node == raft.None, c.Instance == raft.InstanceID{}:
		return c, errors.New("rpc: Node and Instance are required")
	}
	if c.Dial == nil {
		dialer := &net.Dialer{KeepAliveConfig: keepAlive}
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", addr)
		}
	}
	if c.IsMember == nil {
		c.IsMember = func(Identity) (bool, bool) { return true, true }
	}
	if c.IsVoter == nil {
		c.IsVoter = func(raft.NodeID) bool { return true }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.SnapshotRate == 0 {
		c.SnapshotRate = DefaultSnapshotRate
	}
	var err error
	c.Limits, err = c.Limits.withDefaults()
	return c, err
}

// DefaultSnapshotRate is 64 MiB/s, half of the capacity of a 1 Gbit/s network, and far
// below what a processor can copy and checksum. A state of 1 GiB takes 16 s, and Raft
// messages still have enough bandwidth.
const DefaultSnapshotRate = 64 << 20

// Limits contains timeouts and limits on memory use. A zero field selects the default,
// which is given at the end of each comment.
type Limits struct {
	// Handshake is the maximum duration of a handshake; on the dialling side it
	// includes connecting to all addresses of the peer. 5 s.
	Handshake time.Duration
	// Stall is how long a peer may make no progress during an operation: sending the
	// rest of a frame, reading what is written to it, or replying to delivered
	// messages. A peer that is not a member must send a whole frame in this time. 5 s.
	Stall time.Duration
	// SnapshotStall replaces Stall on connections for snapshots, where both sides may
	// have to wait for a disk. It also limits how long the sender may take to produce
	// the next chunk, and how long the receiver may take to write one chunk, or the
	// whole snapshot, to disk. Use about the same value on all nodes. 1 min.
	SnapshotStall time.Duration
	// Command is the maximum duration of a forwarded command, whatever the caller's
	// context allows. 30 s.
	Command time.Duration
	// BackoffMin and BackoffMax are the shortest and the longest pause between two
	// attempts to connect. 50 ms and 1 s.
	BackoffMin, BackoffMax time.Duration

	// QueueMessages and QueueBytes limit the queue of messages for one peer. 4096
	// messages, 32 MiB.
	QueueMessages, QueueBytes int
	// BatchBytes is the maximum size of the messages in one call. A single message may
	// be longer. 4 MiB.
	BatchBytes int
	// Commands is how many forwarded commands may be in flight on one connection, for
	// each direction. 1024.
	Commands int
	// ReservedCommands is how many more there may be of [Transport.ForwardReserved]. None.
	ReservedCommands int

	// Connections is the maximum number of connections that peers have made to this
	// node, without those whose handshake is not complete. If there is another one, that
	// of a peer that is not a member is closed, or else a learner's makes way for a voter's. Peers
	// that are not members never have more than 128. A leader needs up to three for each member,
	// and sends Raft messages to at most Connections/2 learners. 128.
	Connections int
	// ConnectionsPerPeer is the same for connections with one node ID. 8.
	ConnectionsPerPeer int
	// Handshakes is the maximum number of connections whose handshake is not complete.
	// If there is another one, one of the host with the most is closed, so that silent
	// connections cannot keep a peer out. 64.
	Handshakes int
}

// commandBytes is how many bytes of forwarded commands may be in flight on one
// connection before the server stops reading from it.
const commandBytes = 4 * MaxCommand

// stallTimeout returns the stall timeout of a connection class.
func (l Limits) stallTimeout(c class) time.Duration {
	if c == classSnapshot {
		return l.SnapshotStall
	}
	return l.Stall
}

// Validate returns the error that [New] would return for these limits.
func (l Limits) Validate() error {
	_, err := l.withDefaults()
	return err
}

func (l Limits) withDefaults() (Limits, error) {
	var err error
	durations := func(name string, d *time.Duration, standard time.Duration) {
		if *d < 0 {
			err = fmt.Errorf("rpc: limit %s is %v: use a positive duration, or 0 for the default", name, *d)
		}
		if *d == 0 {
			*d = standard
		}
	}
	counts := func(name string, n *int, standard int) {
		if *n < 0 {
			err = fmt.Errorf("rpc: limit %s is %d: use a positive number, or 0 for the default", name, *n)
		}
		if *n == 0 {
			*n = standard
		}
	}
	durations("Handshake", &l.Handshake, 5*time.Second)
	durations("Stall", &l.Stall, 5*time.Second)
	durations("SnapshotStall", &l.SnapshotStall, time.Minute)
	durations("Command", &l.Command, 30*time.Second)
	durations("BackoffMin", &l.BackoffMin, 50*time.Millisecond)
	durations("BackoffMax", &l.BackoffMax, max(time.Second, l.BackoffMin))
	counts("QueueMessages", &l.QueueMessages, 4096)
	counts("QueueBytes", &l.QueueBytes, 32<<20)
	counts("BatchBytes", &l.BatchBytes, 4<<20)
	counts("Commands", &l.Commands, 1024)
	counts("ReservedCommands", &l.ReservedCommands, 0)
	counts("Connections", &l.Connections, 128)
	counts("ConnectionsPerPeer", &l.ConnectionsPerPeer, 8)
	counts("Handshakes", &l.Handshakes, 64)
	switch {
	case err != nil:
	case l.BackoffMax < l.BackoffMin:
		err = fmt.Errorf("rpc: limit BackoffMax is %v: use at least BackoffMin, %v", l.BackoffMax, l.BackoffMin)
	case l.BatchBytes > maxMessage:
		err = fmt.Errorf("rpc: limit BatchBytes is %d: use at most %d", l.BatchBytes, maxMessage)
	}
	return l, err
}
