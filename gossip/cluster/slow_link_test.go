package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
)

// link is a node's connection to the network. All its connections share the rate of each direction.
type link struct{ up, down direction }

type direction struct {
	// kbits is the rate in kbit/s, or 0 for no limit.
	kbits atomic.Int64
	mu    sync.Mutex
	idle  time.Time
}

const packet = 1500

// pass waits until some bytes have passed, behind those of other connections.
func (d *direction) pass(bytes int) {
	kbits := d.kbits.Load()
	if kbits == 0 {
		return
	}
	d.mu.Lock()
	wait := max(0, time.Until(d.idle)) + time.Duration(bytes)*8*time.Millisecond/time.Duration(kbits)
	d.idle = time.Now().Add(wait)
	d.mu.Unlock()
	time.Sleep(wait)
}

// attach puts the link between a node and its network in memory.
func (l *link) attach(cfg *Config) {
	dial := cfg.RPC.Dial
	cfg.RPC.Listener = linkListener{cfg.RPC.Listener, l}
	cfg.RPC.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		return l.carry(dial(ctx, addr))
	}
}

type linkListener struct {
	net.Listener
	link *link
}

func (l linkListener) Accept() (net.Conn, error) {
	return l.link.carry(l.Listener.Accept())
}

// linkConn has a buffer for writes, like a kernel. A write that slept would hold a lock, which stops virtual time.
type linkConn struct {
	net.Conn
	link    *link
	packets chan []byte
	close   context.CancelFunc
}

func (l *link) carry(nc net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	open, cancel := context.WithCancel(context.Background())
	c := &linkConn{nc, l, make(chan []byte, 10_000), cancel}
	go func() {
		defer nc.Close()
		for open.Err() == nil || len(c.packets) > 0 {
			select {
			case part := <-c.packets:
				l.up.pass(len(part))
				if _, err := nc.Write(part); err != nil {
					return
				}
			case <-open.Done():
			}
		}
	}()
	return c, nil
}

func (c *linkConn) Close() error {
	c.close()
	return c.SetReadDeadline(time.Now())
}

func (c *linkConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), packet)])
	c.link.down.pass(n)
	return n, err
}

func (c *linkConn) Write(b []byte) (int, error) {
	for part := range slices.Chunk(slices.Clone(b), packet) {
		c.packets <- part
	}
	return len(b), nil
}

// The snapshot's only chunk takes 20 s to arrive. Until then, the replica's configuration lacks the leader.
func TestSlowReplicaCatchesUpWithLeaderThatItDoesNotKnow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		settings := map[raft.NodeID]Config{}
		all := startCluster(t, 3, nil, func(cfg *Config) { settings[cfg.ID] = *cfg })
		leader, behind := all[0], all[1].server.cfg.ID
		check(t, all[1].Close())
		large := strings.Repeat("x", 200_000)
		leader.append(large, large)

		newcomer, _ := leader.join(4, large).status().Configuration.Member(4)
		newcomer.Voter = true
		check(t, leader.node.ChangeMembers(testContext(t), raft.Change{Set: []raft.Member{newcomer}}))
		check(t, leader.node.TransferLeadership(testContext(t), 4))

		cfg := inMemory(settings[behind])
		cfg.Seeds = []string{leader.server.Gossip.Self().GossipAddr}
		slow := new(link)
		slow.down.kbits.Store(80)
		slow.attach(&cfg)
		cfg.RPC.Limits.SnapshotStall = 5 * time.Second
		returned := startAsGiven(t, cfg, new(text))
		returned.awaitStatus(func(s raft.Status) bool { return s.Leader == 4 && s.Configuration.IsVoter(4) })
		returned.expect(large)
		if member, _ := returned.server.isMember(rpc.Identity{Node: 4, Instance: raft.InstanceID{1}}); member {
			t.Error("another process with the leader's ID counts as a member")
		}
	})
}

// withLinks starts three replicas, and returns them with their links. The first one leads.
func withLinks(t *testing.T, election time.Duration) (all []testReplica, links []*link) {
	name, seeds := rand.Text(), absentSeed()
	for id := range raft.NodeID(3) {
		cfg := inMemory(testConfig(t, id+1))
		cfg.Gossip.Cluster = name
		cfg.Seeds = seeds
		cfg.Node.Heartbeat = node.DefaultHeartbeat
		cfg.Node.Election = election
		links = append(links, new(link))
		links[id].attach(&cfg)
		all = append(all, startAsGiven(t, cfg, &text{withoutResults: true}))
		seeds = append(seeds, all[id].server.Gossip.Self().GossipAddr)
	}
	initAll(all...)
	all[0].append("a", "")
	for _, r := range all {
		r.expect("a")
	}
	leader := all[0].node.Leader() - 1
	all[0], all[leader] = all[leader], all[0]
	links[0], links[leader] = links[leader], links[0]
	return all, links
}

// One megabyte needs 13 s at 600 kbit/s. That is longer than one message may hold off an election.
func TestSmallCommandsResumeBehindLargeOne(t *testing.T) {
	for name, c := range map[string]struct {
		kbits      [3]int64
		pause      time.Duration
		sameLeader bool
	}{
		"slow leader":   {[3]int64{300, 0, 0}, 8 * time.Second, false},
		"slow follower": {[3]int64{0, 0, 600}, time.Second, true},
		"all slow":      {[3]int64{1500, 1500, 1500}, 15 * time.Second, false},
		"all fast":      {[3]int64{4000, 4000, 4000}, 5 * time.Second, true},
	} {
		for _, election := range []time.Duration{node.DefaultElection, time.Second} {
			t.Run(fmt.Sprintf("%s, election timeout %v", name, election), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					all, links := withLinks(t, election)
					term := all[0].status().CurrentTerm
					for i, l := range links {
						l.up.kbits.Store(c.kbits[i])
						l.down.kbits.Store(c.kbits[i])
					}
					propose := func(r testReplica, command []byte) error {
						ctx, cancel := context.WithTimeout(t.Context(), 250*time.Millisecond)
						defer cancel()
						_, err := r.Propose(ctx, command)
						return err
					}
					_ = propose(all[0], make([]byte, 1_000_000))
					var pause time.Duration
					last := time.Now()
					for end := last.Add(time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
						err := propose(all[1], []byte("c"))
						if pause = max(pause, time.Since(last)); err == nil {
							last = time.Now()
						}
					}
					t.Logf("the longest pause was %v", pause)
					if now := all[1].status().CurrentTerm; pause > c.pause || c.sameLeader && now != term {
						t.Errorf("the longest pause was %v, and the term has risen from %d to %d", pause, term, now)
					}
					committed := all[1].status().CommitIndex
					for _, r := range all {
						r.awaitStatus(func(s raft.Status) bool { return s.CommitIndex >= committed })
					}
				})
			})
		}
	}
}
