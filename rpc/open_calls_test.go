package rpc

import (
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

// startFollower starts nodes 1 and 2. respond is called with each message that node 2
// receives.
func startFollower(t *testing.T, respond func(follower *testNode, m raft.Message), adjust ...func(*Config)) (leader, follower *testNode) {
	d, network := newDirectory(), &pipes{}
	adjust = append(adjust, network.join)
	follower = start(t, d, 2, &host{deliver: func(messages []raft.Message) {
		for _, m := range messages {
			respond(follower, m)
		}
	}}, adjust...)
	return start(t, d, 1, &host{}, adjust...), follower
}

// replyTo returns the AppendEntriesReply to an AppendEntries.
func replyTo(m raft.Message) raft.Message {
	return raft.Message{From: m.To, To: m.From, Term: m.Term, Body: &raft.AppendEntriesReply{
		Success: true, Round: m.Body.(*raft.AppendEntries).Round,
	}}
}

// replied returns the rounds of the replies that a node has received.
func (h *host) replied() (rounds []uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.received {
		rounds = append(rounds, m.Body.(*raft.AppendEntriesReply).Round)
	}
	return rounds
}

func round(n uint64, entries int) raft.Message {
	m := appendEntries(1, 2, entries, 10)
	m.Body.(*raft.AppendEntries).Round = n
	return m
}

func TestReplyTravelsInReplyOfCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := startFollower(t, func(follower *testNode, m raft.Message) {
			elsewhere := replyTo(m)
			elsewhere.To = 3
			follower.Send([]raft.Message{replyTo(m), elsewhere})
		})
		var want []uint64
		for n := range uint64(20) {
			want = append(want, n)
			leader.Send([]raft.Message{round(n, 1)})
			synctest.Wait()
		}
		if got := leader.host.replied(); !slices.Equal(got, want) {
			t.Errorf("replies to rounds %v, want %v", got, want)
		}
		for _, m := range leader.host.received {
			if m.Instance != instanceOf(2) {
				t.Errorf("a reply comes from data directory %x", m.Instance)
			}
		}
		if s := follower.Stats().Peers[1]; s.MessagesSent != 20 || s.CallsSent != 0 || s.Connections != 0 {
			t.Errorf("the follower sent %+v, want 20 messages without a call", s)
		}
	})
}

func TestSlowDiskDelaysNoHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const disk = 2 * time.Second
		leader, follower := startFollower(t, func(follower *testNode, m raft.Message) {
			if len(m.Body.(*raft.AppendEntries).Entries) == 0 {
				follower.Send([]raft.Message{replyTo(m)})
			} else {
				time.AfterFunc(disk, func() { follower.Send([]raft.Message{replyTo(m)}) })
			}
		}, func(c *Config) { c.Limits.Stall = time.Second })

		const writes = 2 * callWindow
		for n := range uint64(writes) {
			leader.Send([]raft.Message{round(n, 1)})
			synctest.Wait()
		}
		for n := uint64(writes); n < writes+100; n++ {
			leader.Send([]raft.Message{round(n, 0)})
			synctest.Wait()
			if !slices.Contains(leader.host.replied(), n) {
				t.Fatalf("no reply yet to heartbeat %d", n-writes)
			}
			time.Sleep(50 * time.Millisecond)
		}
		if got := leader.host.replied(); len(got) != writes+100 {
			t.Errorf("%d replies, want one to each message", len(got))
		}
		if n := leader.Stats().Peers[2].Connections; n != 1 || len(leader.host.losses())+len(follower.host.losses()) > 0 {
			t.Errorf("the leader had to connect %d times", n)
		}
	})
}

func TestMessageWithoutReplyIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, _ := startFollower(t, func(*testNode, raft.Message) {})
		for range 2 {
			leader.Send([]raft.Message{numberedMessage(1, 2, 1)})
			time.Sleep(time.Hour)
		}
		if got := leader.host.losses(); len(got) > 0 {
			t.Errorf("losses reported: %v", got)
		}
	})
}

func TestReplyWithoutOpenCallIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := make(chan raft.Message, 1)
		leader, follower := startFollower(t, func(_ *testNode, m raft.Message) { requests <- m })
		leader.Send([]raft.Message{round(1, 1)})
		reply := replyTo(<-requests)

		time.Sleep(time.Second)
		follower.Send([]raft.Message{reply})
		synctest.Wait()
		if got := leader.host.replied(); len(got) != 1 {
			t.Fatalf("%d replies after the call has ended, want 1", len(got))
		}

		// The call is open, but the replies are too long for it.
		leader.Send([]raft.Message{round(2, 1)})
		<-requests
		follower.Send(slices.Repeat([]raft.Message{reply}, 1000))
		synctest.Wait()
		if got := leader.host.replied(); len(got) != 1001 {
			t.Fatalf("%d replies, want 1000 more", len(got))
		}

		// The connection with the open call breaks.
		leader.Send([]raft.Message{round(3, 1)})
		<-requests
		for _, c := range leader.outbound.list() {
			c.fail(io.EOF)
		}
		synctest.Wait()
		follower.Send([]raft.Message{reply})
		time.Sleep(time.Second)
		if got := leader.host.replied(); len(got) != 1002 {
			t.Errorf("%d replies after the connection broke, want 1 more", len(got))
		}
	})
}

func TestInvalidReplyClosesConnection(t *testing.T) {
	valid := replyTo(round(1, 0))
	inNameOf, toOther := valid, valid
	inNameOf.From, toOther.To = 3, 3
	explosive := raft.Message{From: 2, To: 1, Body: &raft.AppendEntriesReply{Round: 13}}
	for name, frame := range map[string][]byte{
		"in another's name":  mustFrame(t, frameDelivered, 0, &delivered{batch{inNameOf}}),
		"for another node":   mustFrame(t, frameDelivered, 0, &delivered{batch{valid, toOther}}),
		"truncated":          rawFrame(frameDelivered, 0, appendBatch(nil, batch{valid})[:20]),
		"over the limit":     rawFrame(frameDelivered, 0, appendBatch(nil, slices.Repeat(batch{valid}, 100))),
		"makes handler fail": mustFrame(t, frameDelivered, 0, &delivered{batch{explosive}}),
	} {
		t.Run(name, func(t *testing.T) {
			d := newDirectory()
			d.set(2, rawServer(t, identityOf(2), func(nc net.Conn) {
				nc.Read(make([]byte, 1))
				nc.Write(frame)
				io.Copy(io.Discard, nc)
			}))
			h := &host{deliver: func(m []raft.Message) {
				if m[0].Body.(*raft.AppendEntriesReply).Round == 13 {
					panic("the handler's fault")
				}
			}}
			a := start(t, d, 1, h, neverAgain)
			a.Send([]raft.Message{round(1, 0)})
			eventually(t, "the connection is closed", func() bool { return len(h.losses()) == 1 })
			if got := h.replied(); len(got) != 0 {
				t.Errorf("delivered: %v", got)
			}
		})
	}
}

func TestUnreadRepliesAreBounded(t *testing.T) {
	client, server := net.Pipe()
	defer server.Close()
	o := newOpenCalls(newConn(t.Context(), client, Identity{}, testTimeout).writer)
	defer o.timer.Stop()
	var err error
	for n := uint64(0); err == nil; n++ {
		err = o.add(n)
	}
	if !errors.Is(err, errFull) || len(o.writer.pending) > maxPending+frameHeader {
		t.Errorf("%v with %d bytes pending", err, len(o.writer.pending))
	}
}
