package rpc

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

// roster implements Config.IsMember. Every node is a member, except those that it contains.
type roster struct{ absent sync.Map }

func (r *roster) remove(id raft.NodeID) { r.absent.Store(id, true) }

func (r *roster) config(c *Config) {
	c.IsMember = func(peer Identity) (member, known bool) {
		_, absent := r.absent.Load(peer.Node)
		return !absent, true
	}
}

// settle lets all pauses and connection attempts end, in virtual time.
func settle() {
	time.Sleep(2 * testTimeout)
	synctest.Wait()
}

func wantPeers(t *testing.T, n *testNode, want ...raft.NodeID) {
	t.Helper()
	settle()
	if got := slices.Sorted(maps.Keys(n.Stats().Peers)); !slices.Equal(got, want) {
		t.Fatalf("the peers are %v, want %v", got, want)
	}
}

func TestFormerMemberIsForgottenAndItsIDCanReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, network, cluster := newDirectory(), &pipes{}, &roster{}
		a := start(t, d, 1, &host{}, network.join, cluster.config)
		a.Send([]raft.Message{numberedMessage(1, 2, 1), numberedMessage(1, 3, 1)}) // both are down
		wantPeers(t, a, 2, 3)
		before := a.Stats().Peers[3]

		cluster.remove(2)
		a.Recheck()
		wantPeers(t, a, 3)
		if got := a.Stats().Peers[3]; got != before || got.MessagesDropped != 1 {
			t.Errorf("the counters of a member changed from %+v to %+v", before, got)
		}

		cluster.absent.Clear()
		b := start(t, d, 2, &host{}, network.join, func(c *Config) { c.Instance = instanceOf(22) })
		a.Send([]raft.Message{numberedMessage(1, 2, 2)})
		a.Recheck()
		wantPeers(t, a, 2, 3)
		if !b.host.has(2) {
			t.Error("the first message to the new node was lost")
		}
	})
}

// A server is no member once its removal is in the log, but it is rejected only when that is committed.
func TestFormerMemberIsForgottenAfterItsLastConnection(t *testing.T) {
	for name, connect := range map[string]func(t *testing.T, a, b *testNode){
		"messages": func(t *testing.T, a, b *testNode) { sendUntil(t, a, b, 1) },
		"commands": func(t *testing.T, a, _ *testNode) { a.Forward(t.Context(), 2, nil) },
		"incoming": func(t *testing.T, a, b *testNode) { sendUntil(t, b, a, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, network, cluster, admitted := newDirectory(), &pipes{}, &roster{}, &members{}
				a := start(t, d, 1, &host{}, network.join, cluster.config, admitted.config)
				b := start(t, d, 2, &host{}, network.join)
				a.peer(2)
				b.peer(1)
				connect(t, a, b)
				cluster.remove(2)
				a.Recheck()
				wantPeers(t, a, 2)

				admitted.remove(identityOf(2))
				a.Recheck()
				wantPeers(t, a)
				if got := b.host.refusals(); !slices.Equal(got, []RefusalCode{Removed}) {
					t.Errorf("the removed node received the refusals %v", got)
				}
			})
		})
	}
}

// The machine of the former member has vanished, so each attempt lasts until its timeout.
func TestFormerMemberIsForgottenAfterAttemptToConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, cluster := newDirectory(), &roster{}
		d.set(2, "vanished")
		a := start(t, d, 1, &host{}, new(pipes).join, cluster.config, func(c *Config) {
			c.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
		})
		result := make(chan error, 1)
		go func() {
			_, _, err := a.Forward(t.Context(), 2, nil)
			result <- err
		}()
		synctest.Wait()
		cluster.remove(2)
		a.Recheck()
		synctest.Wait()
		a.AbandonForwarded(2)
		if err := receive(t, "the command ends", result); !errors.Is(err, errAbandoned) {
			t.Errorf("the command ended with %v", err)
		}
		wantPeers(t, a)
	})
}

func TestRecheckDoesNotShortenPauseOfSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, cluster := newDirectory(), &roster{}
		d.set(2, "down")
		cluster.remove(2)
		var dials atomic.Int64
		a := start(t, d, 1, &host{}, new(pipes).join, cluster.config, func(c *Config) {
			c.Dial = func(context.Context, string) (net.Conn, error) {
				dials.Add(1)
				return nil, errors.New("connection refused")
			}
		})
		for range 10 { // no virtual time passes
			a.Send([]raft.Message{numberedMessage(1, 2, 1)})
			synctest.Wait()
			a.Recheck()
			synctest.Wait()
		}
		if n := dials.Load(); n != 1 {
			t.Errorf("%d dials, want 1", n)
		}
		wantPeers(t, a)
	})
}

func TestForgottenPeerStillForwardsForCallerThatHoldsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, network, cluster := newDirectory(), &pipes{}, &roster{}
		a := start(t, d, 1, &host{}, network.join, cluster.config)
		start(t, d, 2, &host{}, network.join)
		held := a.peer(2)
		cluster.remove(2)
		a.Recheck()
		wantPeers(t, a)
		if _, _, err := held.forwarder.connection(t.Context()); err != nil {
			t.Error(err)
		}
		a.Close() // it would hang if it missed that connection
	})
}

func TestPeersAreKeptUnlessHostListsThisNodeByID(t *testing.T) {
	for name, isMember := range map[string]func(Identity) (member, known bool){
		"no hook":                   nil,
		"hook needs the instance":   func(peer Identity) (bool, bool) { return peer == identityOf(peer.Node), true },
		"no configuration yet":      func(Identity) (bool, bool) { return false, false },
		"configuration before join": func(peer Identity) (bool, bool) { return peer.Node == 3, true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := start(t, newDirectory(), 1, &host{}, new(pipes).join, func(c *Config) { c.IsMember = isMember })
				a.Connect(2)
				a.Recheck()
				wantPeers(t, a, 2)
			})
		})
	}
}
