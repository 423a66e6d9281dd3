package cluster

import (
	"crypto/rand"
	"errors"
	"slices"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/raft"
)

// founders starts the nodes of one new cluster. They keep their directories, and get new addresses.
type founders struct {
	t       *testing.T
	configs [3]Config
	running [3]testReplica
	seeds   []string
}

func newFounders(t *testing.T) *founders {
	f, name := &founders{t: t}, rand.Text()
	for i := range f.configs {
		f.configs[i] = testConfig(t, raft.NodeID(i+1))
		f.configs[i].BootstrapExpect, f.configs[i].Gossip.Cluster = 3, name
	}
	return f
}

func (f *founders) start(i int, initial string) {
	f.configs[i].Seeds = f.seeds
	f.running[i] = start(f.t, f.configs[i], &text{b: []byte(initial)})
	f.seeds = append(f.seeds, f.running[i].server.Gossip.Self().GossipAddr)
}

func TestFoundersWithoutImportGetItFromTheOthers(t *testing.T) {
	for _, states := range [][3]string{{"", "imported", "imported"}, {"imported", "imported", ""}, {"", "imported", ""}} {
		inBubble(t, func(t *testing.T) {
			f := newFounders(t)
			for i, state := range states {
				f.start(i, state)
			}
			for _, r := range f.running {
				r.expect("imported")
			}
		})
	}
}

// Otherwise the cluster would depend on a single founder until that has sent its snapshots.
func TestFoundersWithTheSameStateNeedNoSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		for i := range f.running {
			f.start(i, "imported")
		}
		for i, r := range f.running {
			r.expect("imported")
			if _, log, err := r.log.State(); err != nil || log.Start.Index > 0 {
				t.Errorf("the log of node %d begins after %v, %v", i+1, log.Start, err)
			}
		}
	})
}

// Node 3 has agreed, but crashes before it has saved its state. The others found the cluster, and move.
func TestLateFounderGetsStateOfCluster(t *testing.T) {
	for _, late := range []string{"", "something larger"} {
		inBubble(t, func(t *testing.T) {
			f := newFounders(t)
			f.start(2, "imported")
			f.running[2].server.saveInitial = func(gossip.UUID, raft.Entry) error { return errors.New("not yet") }
			f.start(0, "imported")
			f.start(1, "imported")
			f.running[0].append("+", "imported+")
			for _, r := range slices.Backward(f.running[:]) {
				check(t, r.Close())
			}
			f.start(0, "")
			f.start(1, "")
			time.Sleep(10 * time.Second)
			f.start(2, late)
			f.running[2].expect("imported+")
		})
	}
}
