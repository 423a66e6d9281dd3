package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

const (
	stall  = 5 * time.Second
	packet = 1000
	// slowRate is in bytes per second. At this rate, even one record of TLS takes longer than stall.
	slowRate = 2000
	large    = 200_000
)

// slowLink is a network in virtual time on which each end sends slowRate bytes per second.
type slowLink struct {
	pipes
	// buffer is how many bytes each end takes at once, like a kernel or a proxy.
	buffer int
	// dead makes the link stop, without an error at either end.
	dead atomic.Bool
	ca   *authority // nil without TLS
}

// onSlowLinks runs a test with and without TLS, and with buffers that hide all progress from a sender, or none.
func onSlowLinks(t *testing.T, test func(*testing.T, *slowLink)) {
	for _, secure := range []bool{false, true} {
		for _, buffer := range []int{0, 2 * large} {
			t.Run(fmt.Sprintf("TLS %v, buffer %d", secure, buffer), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					link := &slowLink{buffer: buffer}
					if secure {
						link.ca = new(newAuthority(t))
					}
					test(t, link)
				})
			})
		}
	}
}

func (l *slowLink) join(c *Config) {
	l.pipes.join(c)
	c.Limits.Stall = stall
	c.Limits.SnapshotStall = stall
	if l.ca != nil {
		config := l.ca.node(c.Node)
		c.TLS = func() *tls.Config { return config }
	}
	c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		far, err := l.dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		here, near := net.Pipe()
		l.carry(far, near)
		l.carry(near, far)
		return here, nil
	}
}

// carry copies one direction of a connection until it is closed.
func (l *slowLink) carry(to, from net.Conn) {
	packets := make(chan []byte, l.buffer/packet)
	go func() {
		defer close(packets)
		for {
			b := make([]byte, packet)
			n, err := from.Read(b)
			if err != nil {
				return
			}
			packets <- b[:n]
		}
	}()
	go func() {
		defer to.Close()
		for b := range packets {
			time.Sleep(time.Duration(len(b)) * time.Second / slowRate)
			for l.dead.Load() {
				time.Sleep(time.Second)
			}
			to.Write(b)
		}
	}()
}

// pair starts two nodes on the link.
func (l *slowLink) pair(t *testing.T, receiver *host, adjust ...func(*Config)) (a, b *testNode) {
	t.Cleanup(func() {
		l.dead.Store(false)
		time.Sleep(time.Hour) // until the link is empty
	})
	d := newDirectory()
	a = start(t, d, 1, &host{}, l.join)
	return a, start(t, d, 2, receiver, slices.Concat([]func(*Config){l.join}, adjust)...)
}

// timeUntil returns how long it takes until a condition holds, or else an hour.
func timeUntil(condition func() bool) time.Duration {
	began := time.Now()
	for !condition() && time.Since(began) < time.Hour {
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began)
}

func TestLargeMessageCrossesSlowLink(t *testing.T) {
	onSlowLinks(t, func(t *testing.T, link *slowLink) {
		var reports atomic.Int64
		a, b := link.pair(t, &host{}, func(c *Config) { c.OnReceiving = func(raft.NodeID) { reports.Add(1) } })
		a.Send([]raft.Message{appendEntries(1, 2, 1, large), numberedMessage(1, 2, 7)})
		timeUntil(func() bool { return b.host.has(7) })
		if !b.host.has(7) || len(a.host.losses()) > 0 {
			t.Errorf("arrived: %v, lost connections: %v", b.host.has(7), a.host.losses())
		}
		const want = int64(stall/time.Second) * slowRate / packet
		if n := reports.Swap(0); n < want || n > want+2 {
			t.Errorf("the host has learned of %d parts, want one for each of the first %d packets", n, want)
		}
		a.Send([]raft.Message{appendEntries(1, 2, 1, 5*packet), numberedMessage(1, 2, 8)})
		if timeUntil(func() bool { return b.host.has(8) }); reports.Load() < 4 {
			t.Errorf("the host has learned of %d parts of the next message", reports.Load())
		}
	})
}

func TestSnapshotCrossesSlowLink(t *testing.T) {
	onSlowLinks(t, func(t *testing.T, link *slowLink) {
		a, b := link.pair(t, &host{})
		offer, source := offerOf(1, 2, 1), newGenerated(large, large/2)
		sendSnapshot(t, a, offer, source)
		if !b.host.holds(offer.ID, source) {
			t.Error("the snapshot is incomplete")
		}
	})
}

// Its client may have written a newer value since.
func TestOverdueCommandIsNotExecuted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var executed atomic.Int64
		a, _ := new(slowLink).pair(t, &host{execute: func(context.Context, []byte) []byte {
			executed.Add(1)
			return nil
		}})
		ctx, cancel := context.WithTimeout(t.Context(), stall)
		defer cancel()
		if _, sent, err := a.Forward(ctx, 2, make([]byte, large)); !sent || !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("sent: %v, error: %v", sent, err)
		}
		time.Sleep(stall + time.Second)
		if _, _, err := a.Forward(t.Context(), 2, nil); err != nil {
			t.Errorf("the next command: %v", err)
		}
		time.Sleep(time.Hour)
		if executed.Load() != 1 {
			t.Errorf("%d commands were executed, want only the second", executed.Load())
		}
	})
}

func TestLinkThatDiesWithinMessageIsNoticed(t *testing.T) {
	onSlowLinks(t, func(t *testing.T, link *slowLink) {
		a, b := link.pair(t, &host{})
		a.Send([]raft.Message{appendEntries(1, 2, 1, 20*large)})
		time.Sleep(10 * stall)
		link.dead.Store(true)
		died := time.Now()
		atReceiver := timeUntil(func() bool { return len(b.host.losses()) > 0 })
		timeUntil(func() bool { return len(a.host.losses()) > 0 })
		atSender := time.Since(died)
		if min(atSender, atReceiver) < stall-time.Second || max(atSender, atReceiver) > stall+time.Second {
			t.Errorf("the sender has noticed after %v and the receiver after %v, want %v", atSender, atReceiver, stall)
		}
	})
}

// The buffers take the whole message, so no write fails.
func TestSilentPeerIsNoticedWhateverTheSize(t *testing.T) {
	for _, size := range []int{0, 4 << 20} {
		synctest.Test(t, func(t *testing.T) {
			d, network := newDirectory(), &pipes{}
			d.set(2, network.joinSilent(identityOf(2)))
			a := start(t, d, 1, &host{}, network.join, func(c *Config) { c.Limits.Stall = stall })
			a.Send([]raft.Message{appendEntries(1, 2, 1, size)})
			if took := timeUntil(func() bool { return len(a.host.losses()) > 0 }); took.Round(time.Second) != stall {
				t.Errorf("%d bytes: the connection was given up after %v, want %v", size, took, stall)
			}
		})
	}
}

func TestStrangerCannotTrickle(t *testing.T) {
	noMembers := func(c *Config) { c.IsMember = func(Identity) (bool, bool) { return false, true } }
	for name, sizes := range map[string]struct{ command, reply int }{"request": {large, 0}, "reply": {0, 20 * large}} {
		t.Run(name, func(t *testing.T) {
			onSlowLinks(t, func(t *testing.T, link *slowLink) {
				execute := func(context.Context, []byte) []byte { return make([]byte, sizes.reply) }
				a, b := link.pair(t, &host{execute: execute}, noMembers)
				go a.Forward(t.Context(), 2, make([]byte, sizes.command))
				timeUntil(func() bool { return b.Stats().Connections == 1 })
				if took := timeUntil(func() bool { return b.Stats().Connections == 0 }); took > stall+2*time.Second {
					t.Errorf("the connection was closed after %v, want %v", took, stall)
				}
			})
		})
	}
}
