//go:build unix

package safeguards

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
)

// busyCluster is a cluster to which clients write all the time. Two routines can use it at once.
type busyCluster struct {
	fixture
	stopWriters func()

	mu      sync.Mutex
	members []member
	lastID  int
	keys    []string // of the acknowledged writes
}

// member is a node of a busyCluster. A routine claims it before it touches its process. Otherwise a
// mistaken "recover" could find the node stopped, and would rightly succeed.
type member struct {
	*node
	claimed *sync.Mutex
}

func (n member) release() { n.claimed.Unlock() }

// founders leaves a majority if each of two routines stops or removes a node.
const founders = 5

func startBusyCluster(t *testing.T, p *program, path string) *busyCluster {
	c := &busyCluster{fixture: fixture{t, p, [3]string{path, path, path}}, lastID: founders}
	for _, n := range c.cluster(founders) {
		c.add(member{n, new(sync.Mutex)})
	}
	c.startWriters()
	c.awaitWrites()
	return c
}

func (c *busyCluster) currentMembers() []member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

// anyMember may return a node that is down.
func (c *busyCluster) anyMember() member {
	members := c.currentMembers()
	return members[rand.IntN(len(members))]
}

// newMember returns a node that joins when it starts.
func (c *busyCluster) newMember() member {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID++
	n := &node{f: c.fixture, id: c.lastID, dir: filepath.Join(c.TempDir(), "new")}
	n.move()
	for _, other := range c.members {
		n.seeds = append(n.seeds, other.gossip)
	}
	return member{n, new(sync.Mutex)}
}

func (c *busyCluster) add(n member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = append(c.members, n)
}

// remove repeats a command until it succeeds, or the node exits. A removal whose response was lost
// makes all further attempts fail.
func (c *busyCluster) remove(n member, command func() error) {
	n.eventually("is removed", func() error {
		if !n.running() {
			return nil
		}
		return command()
	})
	n.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.DeleteFunc(c.members, func(m member) bool { return m == n })
}

func isLeader(s wire.ClusterStatus) bool   { return s.LeaderID == s.NodeID }
func isFollower(s wire.ClusterStatus) bool { return s.LeaderID != s.NodeID }

// claim returns a member that no other routine uses: if possible, one with that role.
func (c *busyCluster) claim(hasRole func(wire.ClusterStatus) bool) member {
	var preferred []member
	for _, n := range c.currentMembers() {
		if s, err := n.status(); err == nil && hasRole(s) {
			preferred = append(preferred, n)
		}
	}
	for _, n := range append(preferred, c.currentMembers()...) {
		if n.claimed.TryLock() {
			if slices.Contains(c.currentMembers(), n) {
				return n
			}
			n.release()
		}
	}
	panic("all members are claimed")
}

// forEachMember claims one member after another.
func (c *busyCluster) forEachMember(f func(member)) {
	for _, n := range c.currentMembers() {
		func() {
			n.claimed.Lock()
			defer n.release()
			if slices.Contains(c.currentMembers(), n) {
				f(n)
			}
		}()
	}
}

func (c *busyCluster) leaderStatus() (s wire.ClusterStatus) {
	c.eventually("has a leader", func() (err error) {
		for _, n := range c.currentMembers() {
			if s, err = n.status(); err == nil && isLeader(s) {
				return nil
			}
		}
		return errors.New("no member leads")
	})
	return s
}

// resume starts a node, and waits until it has caught up.
func (n member) resume() {
	n.start()
	n.want("first")
}

func (n member) restart() {
	n.stopCleanly()
	n.resume()
}

func (c *busyCluster) eventually(what string, try func() error) {
	c.Helper()
	testcluster.Eventually(c, "the cluster "+what, func(context.Context) error { return try() })
}
