package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

var errDisk = errors.New("input/output error")

// inBubble runs a test in virtual time. Running nodes tick forever, so a test that
// waits for an event that never happens would hang. inBubble panics after one virtual
// hour.
func inBubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		hour := time.AfterFunc(time.Hour, func() { panic(t.Name() + " waits for an event that never happens") })
		defer hour.Stop()
		f(t)
	})
}

// eventually waits, in virtual time, until condition is true.
func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for range 6000 {
		synctest.Wait()
		if condition() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("not within a minute: %s", what)
}

// testCluster is a set of nodes connected by a network that delivers immediately,
// except to and from isolated nodes.
type testCluster struct {
	t      *testing.T
	change func(id raft.NodeID, cfg *Config) // changes the Config of each node

	mu       sync.Mutex
	nodes    map[raft.NodeID]*Node
	isolated map[raft.NodeID]bool // isolated nodes, which neither send nor receive
	logs     map[raft.NodeID]*memoryLog
	kvs      map[raft.NodeID]*machine

	// chunkTime is the time to send a chunk of a snapshot. onChunk, if set, may return
	// an error to fail it. chunks are the offsets of the chunks that arrived, and
	// sending is the number of snapshots that are being sent.
	chunkTime   time.Duration
	onChunk     func(SnapshotOffer, Chunk) error
	chunks      []uint64
	sending     int
	mostSending int
}

func newCluster(t *testing.T, n int) *testCluster {
	t.Helper()
	c := &testCluster{
		t: t, nodes: map[raft.NodeID]*Node{}, isolated: map[raft.NodeID]bool{},
		logs: map[raft.NodeID]*memoryLog{}, kvs: map[raft.NodeID]*machine{},
	}
	var configuration raft.Configuration
	for id := raft.NodeID(1); id <= raft.NodeID(n); id++ {
		configuration.Members = append(configuration.Members, raft.Member{ID: id, Voter: true})
	}
	bootstrap, err := raft.BootstrapEntry(configuration)
	if err != nil {
		t.Fatal(err)
	}
	for id := raft.NodeID(1); id <= raft.NodeID(n); id++ {
		c.logs[id] = &memoryLog{hardState: raft.BootstrapHardState(), entries: []raft.Entry{bootstrap}}
		c.kvs[id] = &machine{}
	}
	t.Cleanup(func() {
		for _, node := range c.nodes {
			_ = node.Stop()
		}
	})
	return c
}

// start starts all nodes. change may modify the Config of each one.
func (c *testCluster) start(change func(id raft.NodeID, cfg *Config)) *testCluster {
	c.t.Helper()
	c.change = change
	for id := range c.logs {
		c.startNode(id)
	}
	return c
}

// startNode starts or restarts a node with the content of its stores.
func (c *testCluster) startNode(id raft.NodeID) *Node {
	c.t.Helper()
	cfg := Config{ID: id, Log: c.logs[id], StateMachine: c.kvs[id], Transport: testTransport{c, id}}
	if c.change != nil {
		c.change(id, &cfg)
	}
	n, err := Start(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[id] = n
	return n
}

// join starts a node with empty stores.
func (c *testCluster) join(id raft.NodeID) *Node {
	c.t.Helper()
	c.logs[id], c.kvs[id] = &memoryLog{}, &machine{}
	return c.startNode(id)
}

func (c *testCluster) isolate(id raft.NodeID, isolated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isolated[id] = isolated
}

func (c *testCluster) isIsolated(id raft.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isolated[id]
}

// reach returns the node if the network connects the two, and otherwise nil.
func (c *testCluster) reach(from, to raft.NodeID) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isolated[from] || c.isolated[to] {
		return nil
	}
	return c.nodes[to]
}

// leader waits until one of the nodes that are not isolated leads, and the others
// follow it.
func (c *testCluster) leader() *Node {
	c.t.Helper()
	var leader *Node
	eventually(c.t, "a leader that all nodes follow", func() bool {
		leader = nil
		followed := raft.None
		for id, n := range c.nodes {
			if c.isIsolated(id) {
				continue
			}
			if followed == raft.None {
				followed = n.Leader()
			}
			if followed == raft.None || n.Leader() != followed {
				return false
			}
		}
		leader = c.nodes[followed]
		return leader != nil && !c.isIsolated(followed)
	})
	return leader
}

// followerOf returns the follower with the lowest ID.
func (c *testCluster) followerOf(leader *Node) *Node {
	for id := raft.NodeID(1); ; id++ {
		if id != leader.cfg.ID {
			return c.nodes[id]
		}
	}
}

// propose proposes commands to the leader, one after the other. After each, it lets all nodes
// finish their work. Otherwise a majority could go on while a follower or the compactor waits
// for a CPU, and the follower would fall so far behind that it needs a snapshot.
func (c *testCluster) propose(n *Node, count int, command string) {
	c.t.Helper()
	for range count {
		if _, err := n.Propose(c.t.Context(), []byte(command)); err != nil {
			c.t.Fatal(err)
		}
		synctest.Wait()
	}
}

// agree waits until the state machines of the given nodes are equal.
func (c *testCluster) agree(ids ...raft.NodeID) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("equal states of %v", ids), func() bool {
		first := c.kvs[ids[0]]
		return !slices.ContainsFunc(ids[1:], func(id raft.NodeID) bool {
			return c.kvs[id].appliedID() != first.appliedID() || !slices.Equal(c.kvs[id].has(), first.has())
		})
	})
}

func (c *testCluster) status(n *Node) raft.Status {
	c.t.Helper()
	s, err := n.Status(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

// load is a number of clients that write continuously to the current leader, each one
// command at a time.
type load struct {
	stop chan struct{}
	wg   sync.WaitGroup

	mu    sync.Mutex
	acked []string
}

func (c *testCluster) load(clients int) *load {
	l := &load{stop: make(chan struct{})}
	for client := range clients {
		l.wg.Go(func() {
			for i := 0; ; i++ {
				if !l.writeCommand(c, fmt.Sprintf("%d/%d", client, i)) {
					return
				}
				time.Sleep(time.Millisecond)
			}
		})
	}
	return l
}

// writeCommand writes a command, and retries until it succeeds or its outcome is unknown. It
// returns false when the load must stop.
func (l *load) writeCommand(c *testCluster, command string) bool {
	for {
		select {
		case <-l.stop:
			return false
		default:
		}
		if n := c.leading(); n != nil {
			_, err := n.Propose(c.t.Context(), []byte(command))
			if err == nil {
				l.mu.Lock()
				l.acked = append(l.acked, command)
				l.mu.Unlock()
			}
			if err == nil || errors.Is(err, ErrOutcomeUnknown) {
				return true
			}
		}
		time.Sleep(time.Millisecond)
	}
}

// leading returns a node that believes it is the leader, or nil.
func (c *testCluster) leading() *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, n := range c.nodes {
		if n.Leader() == id && !c.isolated[id] {
			return n
		}
	}
	return nil
}

// end stops the load and checks that the given nodes have applied every acknowledged
// writeCommand exactly once.
func (l *load) end(c *testCluster, ids ...raft.NodeID) {
	c.t.Helper()
	close(l.stop)
	l.wg.Wait()
	c.agree(ids...)
	applied := map[string]int{}
	for _, command := range c.kvs[ids[0]].has() {
		applied[command]++
	}
	for _, command := range l.acked {
		if applied[command] != 1 {
			c.t.Errorf("the acknowledged write %s was applied %d times", command, applied[command])
		}
	}
	if len(l.acked) == 0 {
		c.t.Error("no write was acknowledged")
	}
}

// count returns the number of acknowledged writes.
func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// testTransport is the Transport of one node.
type testTransport struct {
	c    *testCluster
	from raft.NodeID
}

func (t testTransport) Send(messages []raft.Message) {
	for _, m := range messages {
		if to := t.c.reach(t.from, m.To); to != nil {
			to.Deliver([]raft.Message{m})
		}
	}
}

var errConnection = errors.New("connection reset by peer")

func (t testTransport) SendSnapshot(ctx context.Context, offer SnapshotOffer, reader SnapshotSource, sent func(uint64)) error {
	c := t.c
	c.mu.Lock()
	c.sending++
	c.mostSending = max(c.mostSending, c.sending)
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.sending--
	}()
	to := c.reach(t.from, offer.To)
	if to == nil {
		return errConnection
	}
	position, err := to.OfferSnapshot(ctx, offer)
	if err != nil {
		return err
	}
	sent(position.Offset)
	if err := reader.Seek(position); err != nil {
		return err
	}
	for last := false; !last; {
		chunk, err := reader.Next()
		if err != nil {
			return err
		}
		if err := t.sendChunk(ctx, to, offer, chunk); err != nil {
			return err
		}
		sent(chunk.Offset + uint64(len(chunk.Data)))
		last = chunk.Last
	}
	return to.FinishSnapshot(ctx, offer.ID)
}

// sendChunk sends a chunk over a connection that breaks when the receiving node stops.
func (t testTransport) sendChunk(ctx context.Context, to *Node, offer SnapshotOffer, chunk Chunk) error {
	t.c.mu.Lock()
	delay, fail := t.c.chunkTime, t.c.onChunk
	t.c.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return ctx.Err()
	}
	if fail != nil {
		if err := fail(offer, chunk); err != nil {
			return err
		}
	}
	if t.c.reach(t.from, offer.To) != to {
		return errConnection
	}
	if err := to.SnapshotChunk(ctx, offer.ID, chunk); err != nil {
		return err
	}
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	t.c.chunks = append(t.c.chunks, chunk.Offset)
	return nil
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
