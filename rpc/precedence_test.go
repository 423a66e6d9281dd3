package rpc

import (
	"context"
	"net"
	"testing"
	"time"

	"balsa/raft"
)

// withRoles makes nodes 1 to 3 voters, nodes 4 to 999 learners, and all others strangers.
func withRoles(connections int) func(*Config) {
	return func(c *Config) {
		c.Limits.Connections = connections
		c.IsMember = func(peer Identity) (bool, bool) { return peer.Node < 1000, true }
		c.IsVoter = func(id raft.NodeID) bool { return id <= 3 }
	}
}

func TestLearnersMakeWayForVoters(t *testing.T) {
	a := start(t, newDirectory(), 1, &host{}, withRoles(3))
	dial := func(id raft.NodeID, want RefusalCode) *rawConn {
		t.Helper()
		conn, got := rawAnswer(t, a.addr, hello{class: classRaft, from: identityOf(id), to: 1})
		if got.code != want {
			t.Fatalf("node %d: %v, want %v", id, got.code, want)
		}
		return conn
	}
	dial(2, accepted)
	learner := dial(4, accepted)
	dial(5, accepted)
	if a.logs.count("too many connections") != 0 {
		t.Error("a warning within the limit")
	}
	dial(6, TooManyConnections)
	dial(1000, TooManyConnections)
	dial(3, accepted)
	if !learner.isCutOff() {
		t.Error("the oldest connection of a learner is still open")
	}
	eventually(t, "the log names the limit and the remedy", func() bool {
		return a.logs.count("maximum of 3 connections from members; remove learners") == 3
	})
}

// pausingListener pauses the last step of each handshake, which removes the deadline, until resume is closed.
type pausingListener struct {
	net.Listener
	resume <-chan struct{}
}

func (l pausingListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return pausingConn{nc, l.resume}, err
}

type pausingConn struct {
	net.Conn
	resume <-chan struct{}
}

func (c pausingConn) SetDeadline(deadline time.Time) error {
	if deadline.IsZero() {
		<-c.resume
	}
	return c.Conn.SetDeadline(deadline)
}

func TestEvictionDuringHandshakeIsLogged(t *testing.T) {
	paused, resume := context.WithCancel(t.Context())
	a := start(t, newDirectory(), 1, &host{}, withRoles(1), func(c *Config) {
		c.Listener = pausingListener{listenLoopback(t), paused.Done()}
	})
	rawHello(t, a.addr, hello{class: classRaft, from: identityOf(4), to: 1})
	rawHello(t, a.addr, hello{class: classRaft, from: identityOf(2), to: 1})
	resume()
	eventually(t, "the log names the limit", func() bool { return a.logs.count("maximum of 1 connections from members") == 1 })
}

func TestStrangersStayLimitedIfMembersMayHaveMore(t *testing.T) {
	a := start(t, newDirectory(), 1, &host{}, withRoles(1000))
	for id := raft.NodeID(1000); id < 1000+maxStrangers+5; id++ {
		rawHello(t, a.addr, hello{class: classRaft, from: identityOf(id), to: 1})
	}
	rawHello(t, a.addr, hello{class: classRaft, from: identityOf(4), to: 1})
	if n := a.Stats().Connections; n != maxStrangers+1 {
		t.Errorf("%d connections, want %d of strangers and one of a learner", n, maxStrangers)
	}
}

func TestOutgoingConnectionsToLearnersAreLimited(t *testing.T) {
	d := newDirectory()
	leader := start(t, d, 1, &host{}, withRoles(2))
	voter, first, second := start(t, d, 2, &host{}), start(t, d, 4, &host{}), start(t, d, 5, &host{})
	sendUntil(t, leader, first, 1)
	leader.Send([]raft.Message{numberedMessage(1, 5, 2)})
	eventually(t, "the log names the limit", func() bool { return leader.logs.count("maximum of 1 connections to learners") > 0 })
	sendUntil(t, leader, voter, 3)
	first.Close()
	sendUntil(t, leader, second, 4)
}
