package rpc

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

func TestSenderFollowsPeerToNewAddress(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{})
	b := start(t, d, 2, &host{})
	sendUntil(t, a, b, 1)
	b.Close()

	restarted := start(t, d, 2, &host{})
	if restarted.addr == b.addr {
		t.Fatal("the test wants another address")
	}
	sendUntil(t, a, restarted, 2)
	if n := a.Stats().Peers[2].Connections; n < 2 {
		t.Errorf("made %d connections, want one for each run of the peer", n)
	}
}

// Another cluster uses the first address now, and no process the second one.
func TestPeerIsFoundAtAnyOfItsAddresses(t *testing.T) {
	elsewhere := start(t, newDirectory(), 2, &host{}, func(c *Config) { c.Cluster = func() [16]byte { return [16]byte{0xff} } })
	b := start(t, newDirectory(), 2, &host{report: []byte("here")})
	addrs := []string{elsewhere.addr, "127.0.0.1:1", b.addr}
	a := start(t, newDirectory(), 1, &host{}, func(c *Config) { c.Resolver = func(raft.NodeID) []string { return addrs } })
	sendUntil(t, a, b, 1)
	if reply, _, err := a.Forward(t.Context(), 2, []byte("x")); err != nil || string(reply) != "did x" {
		t.Errorf("Forward: %q, %v", reply, err)
	}
	if report, err := a.AskReport(t.Context(), 2); err != nil || string(report) != "here" {
		t.Errorf("AskReport: %q, %v", report, err)
	}
	if elsewhere.host.has(1) {
		t.Error("a server of another cluster has received the message")
	}
}

func TestSilentAddressLeavesTimeForTheNext(t *testing.T) {
	b := start(t, newDirectory(), 2, &host{report: []byte("here")})
	a := start(t, newDirectory(), 1, &host{}, func(c *Config) {
		c.Resolver = func(raft.NodeID) []string { return []string{"silent", b.addr} }
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if addr == "silent" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	})
	eventually(t, "an answer from the second address", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		report, _ := a.AskReport(ctx, 2)
		return string(report) == "here"
	})
}

func TestLostPeerIsReportedOnce(t *testing.T) { synctest.Test(t, testLostPeerIsReportedOnce) }

func testLostPeerIsReportedOnce(t *testing.T) {
	d, network := newDirectory(), &pipes{}
	var dials atomic.Int64
	a := start(t, d, 1, &host{}, network.join, func(c *Config) {
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			dials.Add(1)
			return network.dial(ctx, addr)
		}
	})
	b := start(t, d, 2, &host{}, network.join)
	sendUntil(t, a, b, 1)
	sendUntil(t, b, a, 2) // now there is a connection in each direction
	// A copy of a message that arrived after the first loss would rightly cause a second report.
	synctest.Wait()
	if got := a.host.losses(); len(got) != 0 {
		t.Fatalf("losses of %v reported before any", got)
	}
	b.Close()
	before := dials.Load()
	eventually(t, "several failed dials", func() bool {
		a.Send([]raft.Message{numberedMessage(1, 2, 3)})
		return dials.Load() >= before+5
	})
	if got := a.host.losses(); !slices.Equal(got, []raft.NodeID{2}) {
		t.Errorf("losses reported: %v, want n2 once", got)
	}
	if n := a.logs.count("cannot reach peer"); n != 1 {
		t.Errorf("%d log lines about an unreachable peer, want 1", n)
	}
	if got := b.host.losses(); len(got) != 0 {
		t.Errorf("the node that was closed itself reports losses: %v", got)
	}
}

func TestLossIsReportedOnIdleConnection(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{})
	b := start(t, d, 2, &host{})
	sendUntil(t, a, b, 1)
	b.Close()
	eventually(t, "the loss is reported", func() bool { return len(a.host.losses()) == 1 })
}

func TestPeerThatConnectsIsDialedAtOnce(t *testing.T) {
	d := newDirectory()
	d.set(2, "127.0.0.1:1") // nothing listens there
	var dials atomic.Int64
	a := start(t, d, 1, &host{}, neverAgain, countDials(&dials))
	a.Send([]raft.Message{numberedMessage(1, 2, 1)})
	eventually(t, "the first dial fails", func() bool { return a.logs.count("cannot reach peer") == 1 })
	fillQueue(t, a, 2)
	if n := dials.Load(); n != 1 {
		t.Errorf("dialled %d times, want no second time during the pause", n)
	}
	if _, sent, err := a.Forward(t.Context(), 2, nil); !errors.Is(err, ErrUnreachable) || sent {
		t.Fatalf("Forward: sent %v, %v", sent, err)
	}

	b := start(t, d, 2, &host{})
	sendUntil(t, b, a, 2)
	sendUntil(t, a, b, 3)
	if reply, _, err := a.Forward(t.Context(), 2, []byte("x")); err != nil || string(reply) != "did x" {
		t.Errorf("Forward: %q, %v", reply, err)
	}
}

func TestBrokenPeerIsDialedWithBackoff(t *testing.T) {
	d := newDirectory()
	d.set(3, rawServer(t, identityOf(3), func(nc net.Conn) { nc.Close() }))
	a := start(t, d, 1, &host{}, neverAgain)
	a.Send([]raft.Message{numberedMessage(1, 3, 1)})
	eventually(t, "the connection is lost", func() bool { return len(a.host.losses()) == 1 })
	fillQueue(t, a, 3)
	rawHello(t, a.addr, hello{class: classRaft, from: identityOf(3), to: 1})
	eventually(t, "it is dialled when it shows up", func() bool { return a.Stats().Peers[3].Connections == 2 })
}

// neverAgain makes the pause between two connection attempts longer than any test.
func neverAgain(c *Config) { c.Limits.BackoffMin, c.Limits.BackoffMax = time.Hour, time.Hour }

func countDials(dials *atomic.Int64) func(*Config) {
	return func(c *Config) {
		dialer := &net.Dialer{}
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			dials.Add(1)
			return dialer.DialContext(ctx, "tcp", addr)
		}
	}
}

// fillQueue sends until many messages are queued, which happens only while the sender
// pauses.
func fillQueue(t *testing.T, from *testNode, to raft.NodeID) {
	t.Helper()
	s := &from.knownPeer(to).sender
	eventually(t, "messages wait", func() bool {
		from.Send([]raft.Message{numberedMessage(1, to, 99)})
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.waiting) >= 20
	})
}

func TestNewerConnectionReplacesOlder(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{})
	first := rawHello(t, a.addr, hello{class: classRaft, from: identityOf(2), to: 1})
	second := rawHello(t, a.addr, hello{class: classRaft, from: identityOf(2), to: 1})
	if !first.isCutOff() {
		t.Error("the older connection is still open")
	}
	messages := batch{numberedMessage(2, 1, 5)}
	second.send(mustFrame(t, frameDeliver, 0, &messages))
	eventually(t, "the newer one works", func() bool { return a.host.has(5) })
	if n := a.Stats().Connections; n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
	if got := a.host.losses(); len(got) != 0 {
		t.Errorf("losses reported: %v, want none", got)
	}
	second.Close()
	eventually(t, "the loss of the newer one is reported", func() bool { return len(a.host.losses()) == 1 })
}

// The queued messages refer to the log of the old follower. A replacement with an empty
// disk would conclude that it has lost these entries.
func TestQueueIsDroppedWhenPeerIsReplaced(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{})
	old := start(t, d, 2, &host{})
	sendUntil(t, a, old, 1)
	old.Close()
	eventually(t, "the loss is noticed", func() bool { return len(a.host.losses()) > 0 })

	l := listenLoopback(t) // accepts connections, but does not serve them yet
	d.set(2, l.Addr().String())
	a.Send([]raft.Message{numberedMessage(1, 2, 2)})
	successor := start(t, d, 2, &host{}, func(c *Config) { c.Listener, c.Instance = l, raft.InstanceID{9} })
	sendUntil(t, a, successor, 3)
	if successor.host.has(2) {
		t.Error("a message for the old server has reached the new one")
	}
}

// Load balancers check a port in this way, and a node that stops leaves such connections.
func TestConnectionThatEndsAtOnceIsNoWarning(t *testing.T) {
	a := start(t, newDirectory(), 1, &host{})
	rawDial(t, a.addr).Close()
	eventually(t, "the connection is logged", func() bool { return a.logs.count("handshake failed") == 1 })
	if a.logs.count("level=WARN") > 0 {
		t.Error("it is a warning")
	}
}

func TestEarlyConnectionsAreUsedAndRenewed(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{})
	for run := range uint64(2) {
		b := start(t, d, 2, &host{})
		eventually(t, "both connections are open", func() bool {
			a.Connect(2)
			return b.Stats().Connections == 2
		})
		d.set(2, "127.0.0.1:1") // no further connection can be made
		a.Connect(2)
		sendUntil(t, a, b, run+1)
		if _, _, err := a.Forward(t.Context(), 2, []byte("x")); err != nil {
			t.Error(err)
		}
		b.Close()
	}
}

// The first run of node 2 stands for a machine that has vanished without closing its connections.
func TestEarlyConnectionsToVanishedPeerAreNotUsed(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{})
	vanished := start(t, d, 2, &host{})
	a.Connect(2)
	sendUntil(t, vanished, a, 1)
	eventually(t, "all connections are open", func() bool { return len(a.outbound.list()) == 3 })

	moved := start(t, d, 2, &host{})
	sendUntil(t, moved, a, 2)
	if _, _, err := a.Forward(t.Context(), 2, []byte("x")); err != nil || moved.Stats().CommandsReceived != 1 {
		t.Fatalf("the command has not reached the new run of the peer: %v", err)
	}
	sendUntil(t, a, moved, 3)
}

func TestLossIsReportedAgainAfterALateMessage(t *testing.T) {
	d := newDirectory()
	a, b := start(t, d, 1, &host{}), start(t, d, 2, &host{})
	sendUntil(t, a, b, 1)
	sendUntil(t, b, a, 2)
	a.links.up(2)
	a.connectionLost(2, errClosedByPeer)
	sendUntil(t, b, a, 3)
	b.Close()
	eventually(t, "both losses are reported", func() bool { return len(a.host.losses()) >= 2 })
}
