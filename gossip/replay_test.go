package gossip

import (
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/gossip/internal/memnet"
	"balsa/linearizability_test/level"
)

// recording contains all messages that an attacker on the network has seen.
type recording struct {
	mu      sync.Mutex
	packets [][]byte
	streams []*recordedConn
}

// recordedEndpoint is an endpoint whose messages the attacker sees.
type recordedEndpoint struct {
	*memnet.Endpoint
	recording *recording
}

func (e recordedEndpoint) WriteTo(b []byte, addr string) (time.Time, error) {
	e.recording.mu.Lock()
	e.recording.packets = append(e.recording.packets, slices.Clone(b))
	e.recording.mu.Unlock()
	return e.Endpoint.WriteTo(b, addr)
}

func (e recordedEndpoint) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	c, err := e.Endpoint.DialTimeout(addr, timeout)
	if err != nil {
		return nil, err
	}
	recorded := &recordedConn{Conn: c}
	e.recording.mu.Lock()
	defer e.recording.mu.Unlock()
	e.recording.streams = append(e.recording.streams, recorded)
	return recorded, nil
}

type recordedConn struct {
	net.Conn
	mu   sync.Mutex
	sent []byte
}

func (c *recordedConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	c.sent = append(c.sent, b...)
	c.mu.Unlock()
	return c.Conn.Write(b)
}

// replay sends recorded messages to random nodes for some time. It calls observe after each.
func (r *recording) replay(from *memnet.Endpoint, to []*Gossip, d time.Duration, observe func()) {
	for end := time.Now().Add(d); time.Now().Before(end); pass(10 * time.Millisecond) {
		r.mu.Lock()
		packet, stream := r.packets[rand.IntN(len(r.packets))], r.streams[rand.IntN(len(r.streams))]
		r.mu.Unlock()
		addr := to[rand.IntN(len(to))].Self().GossipAddr
		from.WriteTo(packet, addr)
		if rand.IntN(20) == 0 {
			go stream.replay(from, addr)
		}
		observe()
	}
}

func (c *recordedConn) replay(from *memnet.Endpoint, addr string) {
	c.mu.Lock()
	sent := slices.Clone(c.sent)
	c.mu.Unlock()
	conn, err := from.DialTimeout(addr, time.Second)
	if err != nil {
		return
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := conn.Write(sent); err == nil {
		io.Copy(io.Discard, conn)
	}
}

// An attacker without the key can send recorded messages again, also those of nodes that have left or
// restarted since. This misleads the nodes for a while, but no wrong member remains, and none is lost.
func TestReplayedMessagesHaveNoLastingEffect(t *testing.T) {
	level.CI(t)
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		var r recording
		start := func(id, generation uint64, addr string) *Gossip {
			c := testConfig(t, id)
			c.Bind, c.Generation, c.Keys, c.ClusterID = addr, generation, [][]byte{oldKey}, UUID{9}
			c.Seeds = []string{"10.0.0.1:7000", "10.0.0.2:7000"}
			c.Transport = recordedEndpoint{n.Listen(addr), &r}
			g, err := Start(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { g.Close() })
			return g
		}
		nodes := []*Gossip{start(1, 1, "10.0.0.1:7000"), start(2, 1, "10.0.0.2:7000"), start(3, 1, "10.0.0.3:7000"), start(4, 1, "10.0.0.4:7000")}
		awaitAlive(t, nodes, 4)
		if err := nodes[3].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		nodes[3].Close()
		nodes[2].Close()
		nodes = []*Gossip{nodes[0], nodes[1], start(3, 2, "10.0.0.33:7000")}
		awaitAlive(t, nodes, 3)
		pass(time.Minute) // memberlist forgets the previous runs

		attacker := n.Listen("10.0.0.9:7000")
		misled := false
		observe := func() {
			for _, g := range nodes {
				misled = misled || member(g, 4).Status == StatusAlive
				for _, c := range g.Conflicts() {
					if strings.Count(c.Message, c.Addr) > 1 {
						t.Fatalf("a conflict of a node with itself: %s", c.Message)
					}
				}
			}
		}
		r.replay(attacker, nodes, 3*time.Minute, observe)
		nodes[1].Close()
		nodes[1] = start(2, 2, "10.0.0.2:7000")
		r.replay(attacker, nodes, 3*time.Minute, observe)
		if !misled {
			t.Error("no node has accepted a recorded message: the test proves nothing")
		}

		pass(conflictRetention + time.Minute)
		for _, g := range nodes {
			if len(g.Conflicts()) > 0 || len(g.Members()) != 4 || member(g, 4).Status != StatusLeft {
				t.Errorf("node %d sees %+v, conflicts %v", g.Self().ID, g.Members(), g.Conflicts())
			}
			for _, other := range nodes {
				if got := member(g, other.Self().ID); got.Status != StatusAlive || got.GossipAddr != other.Self().GossipAddr {
					t.Errorf("node %d sees %+v", g.Self().ID, got)
				}
			}
		}
	})
}
