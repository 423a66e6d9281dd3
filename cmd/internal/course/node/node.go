// Package node runs a [course.Server] as a real node: with timers, a log on disk, connections to
// its peers, and a key-value store behind an HTTP API.
//
// One goroutine calls the server. After the calls it syncs the log, then sends the messages, then
// applies the committed entries. A node has no clean stop: it ends when its process is killed.
//
// Reading order: node.go (the loop), host.go (what the server calls), disk.go, peers.go,
// batch.go, store.go (the state machine), requests.go (from a request to its result), api.go,
// status.go, watchdog.go (panics and endless loops). A [course.Store] brings its own state machine:
// your_store.go, sessions.go and snapshot.go.
package node

import (
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"time"

	"balsa/raft"
	"balsa/raft/course"
)

// Config describes a node.
type Config struct {
	// New creates the server. With Store, it gets a [course.StoreHost], and must return a [course.Store].
	New   func(*course.State, course.Host) course.Server
	Store bool
	ID    raft.NodeID
	// Dir contains the log.
	Dir string
	// API is the address for clients, and RPC the one for the other nodes.
	API, RPC string
	// Members are the addresses at which n1, n2 and so on are reached, including this node.
	Members []string
	// Notices gets messages for the student.
	Notices io.Writer
}

const (
	// heartbeatInterval is short, because a server may send its entries only with heartbeats.
	heartbeatInterval = 10 * time.Millisecond
	// electionTimeout is the shortest one. The longest is twice as long.
	electionTimeout = 500 * time.Millisecond
	// maxEvents limits the events that wait for the loop, and those that share one sync.
	maxEvents = 64
)

// node is the [course.Host] of a server. Its fields below events belong to the loop.
type node struct {
	cfg      Config
	links    map[raft.NodeID]link
	watchdog watchdog
	sessions sessions
	events   chan func()

	state  course.State
	server course.Server
	disk   *disk
	// outbox has the messages that wait for the sync.
	outbox []raft.Message
	// leader has sent the latest AppendEntries of this term.
	leader   raft.NodeID
	election time.Time

	// terms are those of the entries that some snapshot covers.
	terms []raft.Term

	machine stateMachine
	// reads wait for AnswerRead, and confirmed ones for their entry to be applied.
	reads     map[uint64]*request
	lastRead  uint64
	confirmed []*request
	// attempts are those of executeOnce. They end when the role or the term changes.
	attempts map[context.Context]context.CancelFunc
}

// stateMachine stands between the clients and a server: see [store] and [yourStore].
type stateMachine interface {
	// start creates the server.
	start() course.Server
	// write gives a write to the server, which leads.
	write(*request)
	// apply applies the committed entries, and answers the writes.
	apply()
	lastApplied() raft.Index
	get(key []byte) result
	// commandOf returns the command in an entry, if it has one.
	commandOf(raft.Entry) (command, bool)
}

// Run runs a node until it fails, which is a [ServerError] if the server is to blame. The caller
// must then end the process: nothing else can stop an endless loop in the server.
func Run(cfg Config) error {
	n := &node{cfg: cfg, links: map[raft.NodeID]link{}, events: make(chan func(), maxEvents), reads: map[uint64]*request{}}
	n.attempts = map[context.Context]context.CancelFunc{}
	if n.machine = (&store{node: n, items: map[string]item{}}); cfg.Store {
		n.machine = &yourStore{node: n, machine: course.Machine{Values: map[string]string{}}, requests: map[uint64]*request{}}
	}
	var members raft.Configuration
	for i, address := range cfg.Members {
		id := raft.NodeID(i + 1)
		members.Members = append(members.Members, raft.Member{ID: id, Voter: true})
		if id != cfg.ID {
			n.links[id] = newLink(address)
		}
	}
	first, err := raft.BootstrapEntry(members)
	if err != nil {
		return err
	}
	if n.disk, err = openDisk(cfg.Dir, first, cfg.Notices); err != nil {
		return err
	}
	n.state = course.State{
		ID: cfg.ID, Peers: slices.Sorted(maps.Keys(n.links)), CurrentTerm: n.disk.term, VotedFor: n.disk.vote, Log: slices.Clone(n.disk.log),
		NextIndex: map[raft.NodeID]raft.Index{}, MatchIndex: map[raft.NodeID]raft.Index{},
	}
	if saved := n.disk.snapshot; saved.Last.Index > 0 {
		n.state.Snapshot, n.state.CommitIndex, n.terms = saved.Snapshot, saved.Last.Index, slices.Clone(saved.Terms)
		n.state.Snapshot.Data = slices.Clone(saved.Data)
	}
	api, apiErr := net.Listen("tcp", cfg.API)
	rpc, rpcErr := net.Listen("tcp", cfg.RPC)
	if err := errors.Join(apiErr, rpcErr); err != nil {
		return err
	}
	failed := make(chan error)
	for listener, handler := range map[net.Listener]http.Handler{api: n.apiHandler(), rpc: n.peerHandler()} {
		// Without this protection, any page in the student's browser could write to the node.
		server := &http.Server{Handler: http.NewCrossOriginProtection().Handler(handler), ReadHeaderTimeout: time.Minute}
		go func() { failed <- server.Serve(listener) }()
	}
	for _, l := range n.links {
		go l.run()
	}
	go func() { failed <- n.watchdog.watch() }()
	go func() { failed <- n.loop() }()
	return <-failed
}

func (n *node) loop() (err error) {
	defer n.watchdog.recoverInto(&err)
	n.ResetElectionTimer()
	n.call("New", func() {
		if n.server = n.machine.start(); n.server == nil {
			panic("it returns nil")
		}
	})
	for ticks := time.Tick(heartbeatInterval); ; {
		select {
		case <-ticks:
			n.tick()
		case event := <-n.events:
			event()
			for range len(n.events) {
				(<-n.events)()
			}
		}
		if err := n.disk.sync(); err != nil {
			return err
		}
		for _, m := range n.outbox {
			n.links[m.To].send(m)
		}
		n.outbox = nil
		n.machine.apply()
		n.answerReads()
		maps.DeleteFunc(n.attempts, func(ctx context.Context, _ context.CancelFunc) bool { return ctx.Err() != nil })
	}
}

// call calls a method of the server.
func (n *node) call(method string, do func()) {
	role, term := n.state.Role, n.state.CurrentTerm
	n.watchdog.guard(method, do)
	if n.state.Role == role && n.state.CurrentTerm == term {
		return
	}
	n.leader = raft.None
	if role == raft.Leader {
		n.ResetElectionTimer()
	}
	n.failReads()
	for _, cancel := range n.attempts {
		cancel()
	}
}

func (n *node) tick() {
	switch {
	case n.state.Role == raft.Leader:
		n.call("HeartbeatTimeout", n.server.HeartbeatTimeout)
	case time.Now().After(n.election):
		n.ResetElectionTimer()
		n.call("ElectionTimeout", n.server.ElectionTimeout)
	}
}

func (n *node) ResetElectionTimer() {
	n.election = time.Now().Add(electionTimeout + rand.N(electionTimeout))
}

func (n *node) receive(m raft.Message) {
	if s, ok := m.Body.(*course.InstallSnapshot); ok {
		n.receiveSnapshot(m, s)
		return
	}
	n.call("Receive", func() { n.server.Receive(m) })
	if _, ok := m.Body.(*raft.AppendEntries); ok && m.Term == n.state.CurrentTerm {
		n.leader = m.From
	}
}
