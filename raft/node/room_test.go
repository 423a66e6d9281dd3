package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"balsa/raft"
)

// A follower whose disk is full receives no entries while the others are enough for a quorum. It
// refuses the reads that it cannot serve, and catches up when it has room. A leader whose disk
// is full transfers leadership.
func TestFullNodesDoNotStopCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		full := c.followerOf(leader)
		full.SetRoom(raft.OnlyReserve)
		time.Sleep(time.Second)
		c.propose(leader, 10, "x")
		if err := leader.CheckRoom(); err != nil {
			t.Errorf("with one full follower: %v", err)
		}
		if _, err := full.ReadIndex(t.Context()); !errors.Is(err, ErrLeftBehind) {
			t.Errorf("a read on the full follower ends with %v, want ErrLeftBehind", err)
		}
		full.SetRoom(raft.RoomForAll)
		time.Sleep(time.Second)
		if _, err := full.ReadIndex(t.Context()); err != nil {
			t.Errorf("a read after the follower has room again: %v", err)
		}
		leader.SetRoom(raft.OnlyReserve)
		time.Sleep(time.Second)
		if next := c.leader(); next == leader {
			t.Error("the full leader still leads")
		}
		for _, n := range c.nodes {
			n.SetRoom(raft.OnlyReserve)
		}
		time.Sleep(time.Second)
		if err := c.leader().CheckRoom(); !errors.Is(err, raft.ErrNoRoom) {
			t.Errorf("with all disks full: %v, want ErrNoRoom", err)
		}
		c.propose(c.leader(), 1, "deletion")
	})
}

// No further command arrives that could make the log reach its limit.
func TestFullDiskMakesNodeCompactItsLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		m := c.kvs[1]
		m.lazy = true
		n := c.start(func(_ raft.NodeID, cfg *Config) { cfg.TailEntries = 160 }).leader()
		c.propose(n, 100, "x")
		flushesAfter := func(d time.Duration) int {
			time.Sleep(d)
			return m.count(&m.flushes)
		}
		n.SetRoom(raft.OverQuota) // the log does not count for that
		if flushes := flushesAfter(time.Minute); flushes > 0 {
			t.Errorf("%d flushes, although the disk has room", flushes)
		}

		m.set(func() { m.flushErr = errDisk })
		n.SetRoom(raft.OnlyReserve)
		flushesAfter(fullDiskPause / 2)
		m.set(func() { m.flushErr = nil })
		if flushes := flushesAfter(fullDiskPause / 2); flushes > 0 {
			t.Errorf("%d flushes directly after a failure", flushes)
		}
		flushes := flushesAfter(2 * fullDiskPause)
		if _, stored := c.lengths(n); flushes != 1 || stored > 160/tailDivisor {
			t.Errorf("the log has %d entries after %d flushes", stored, flushes)
		}
	})
}

func TestEntryLargerThanInboxArrives(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(func(_ raft.NodeID, cfg *Config) { cfg.MaxInboxBytes = 10_000 })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := c.leader().Propose(ctx, make([]byte, 20_000))
		check(t, err)
		c.agree(1, 2, 3)
	})
}

// The leader offers no snapshot to a full follower, so nothing else would delete the part that fills its disk.
func TestFullNodeDiscardsStalledSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		m := c.kvs[behind.cfg.ID]
		offer, _ := c.offerOf(leader, behind.cfg.ID, 1)
		_, err := behind.OfferSnapshot(t.Context(), offer)
		check(t, err)
		time.Sleep(2 * fullDiskPause) // with room, it may wait for any time
		for offset := range uint64(4) {
			check(t, behind.SnapshotChunk(t.Context(), offer.ID, Chunk{Offset: offset, Data: []byte("x")}))
			behind.SetRoom(raft.OnlyReserve)
			time.Sleep(fullDiskPause / 2)
		}
		time.Sleep(4 * fullDiskPause)
		if discards := m.count(&m.discards); discards != 1 || len(behind.Snapshots()) > 0 {
			t.Errorf("after %d discards, the snapshots are %v", discards, behind.Snapshots())
		}
	})
}
