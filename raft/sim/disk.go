package sim

import (
	"balsa/raft"
	"balsa/raft/internal/check"
)

// disk is the durable data of a node, and its unfinished writes. Writes finish in the
// order in which they began. Each is atomic. Writes that finish at the same time are a
// group and are reported together.
//
// A write torn by a crash counts as not done. This is not too optimistic: a log store
// must write each Write as one atomic batch with a checksum, and it treats a torn batch
// as the end of the log. Package logstore tests that with a file system that loses, keeps
// and tears unsynced data.
type disk struct {
	hardState raft.HardState
	log       check.Log
	// marker is the content of the tail marker.
	marker raft.EntryID
	// damaged is the index of a corrupted entry, or zero.
	damaged raft.Index
	// lastWrite is the newest durable write.
	lastWrite raft.WriteID

	// stalled is true while writes begin and do not finish.
	stalled bool
	// syncTime is how long a sync takes at least.
	syncTime   Time
	unfinished []*pendingWrite
	// busyUntil is when the newest of them will finish.
	busyUntil Time
}

// pendingWrite is an unfinished write, or the deletion of the beginning of the log, which
// the log writer does between two writes.
type pendingWrite struct {
	write   *raft.Write
	compact raft.EntryID
	// report is the write to report to the core when this one is durable, or zero.
	report raft.WriteID
	// release are the messages to send then.
	release []raft.Message
	// finishesAt is zero for a write to a stalled disk.
	finishesAt Time
}

// write begins a write. The messages in release are sent once it and all earlier writes
// are durable.
func (n *node) write(write *raft.Write, release []raft.Message) {
	d := &n.disk
	switch {
	case write == nil && len(release) == 0:
		return
	case write == nil && len(d.unfinished) == 0:
		n.later(0, func() { n.release(release) })
		return
	case write == nil:
		last := d.unfinished[len(d.unfinished)-1]
		last.release = append(last.release, release...)
		return
	}
	n.w.stats.Writes++
	// Copy release: the slice belongs to the core's output, and this one will grow.
	n.startWriting(&pendingWrite{write: write, report: write.ID, release: append([]raft.Message(nil), release...)})
}

func (n *node) startWriting(p *pendingWrite) {
	if !n.disk.stalled {
		n.finishLater(p)
	}
	n.disk.unfinished = append(n.disk.unfinished, p)
}

// finishLater schedules the end of a write.
func (n *node) finishLater(p *pendingWrite) {
	d := &n.disk
	d.busyUntil = max(d.busyUntil, n.w.now+n.hostDelay(choiceWrite, n.w.faults.diskTicks), n.syncEnds())
	p.finishesAt = d.busyUntil
	n.w.at(d.busyUntil, func() {
		if len(d.unfinished) > 0 && d.unfinished[0] == p { // no crash came before
			n.writeFinished()
		}
	})
}

// syncEnds returns when the next sync of a slow disk ends. A write that begins during a
// sync waits for the next one, which it shares with all others that wait (group commit).
// If a sync takes 50 ticks and writes begin at ticks 0, 10 and 20, the first is durable
// at tick 50, the other two at tick 100.
func (n *node) syncEnds() Time {
	begins := n.w.now
	if unfinished := n.disk.unfinished; len(unfinished) > 0 {
		begins = max(begins, unfinished[0].finishesAt)
	}
	return begins + n.disk.syncTime
}

// setSpeed changes how long each sync takes at least. On a stalled disk, writes begin and
// do not finish. When it recovers, the writes that it has held back finish soon.
func (n *node) setSpeed(syncTime Time, stalled bool) {
	n.disk.syncTime, n.disk.stalled = syncTime, stalled
	for _, p := range n.disk.unfinished {
		if !stalled && p.finishesAt == 0 {
			n.finishLater(p)
		}
	}
}

// writeFinished makes the oldest write durable. Then its messages are sent and the core
// is told, in either order. The process can crash before, between and after these steps.
func (n *node) writeFinished() {
	if n.writeFails() {
		return
	}
	n.w.moved(Action{Verb: Written, node: n.id})
	done := n.finishWrite()
	if unfinished := n.disk.unfinished; len(unfinished) > 0 && unfinished[0].finishesAt == done.finishesAt && !n.disk.stalled {
		// The group is not complete yet. Nothing is sent or reported before it is.
		next := unfinished[0]
		next.release = append(done.release, next.release...)
		next.report = max(done.report, next.report)
		n.w.stats.GroupedWrites++
		return
	}
	if done.report == 0 && len(done.release) == 0 || n.crashPoint(crashWritten) {
		return
	}
	report := func() {
		if done.report != 0 {
			n.receive(func() { n.core.Written(done.report) })
		}
	}
	release := func() { n.release(done.release) }
	first, second := report, release
	if n.flag(choiceMessagesFirst, n.random.coin) {
		first, second = release, report
	}
	n.later(0, func() {
		incarnation := n.incarnation
		first()
		if n.incarnation != incarnation || n.crashPoint(crashPartlyReported) {
			return
		}
		n.later(n.time(choiceReportLate, 0, n.wakeDelay), second)
	})
}

// writeFails makes a write fail with a small probability, or a larger one while the disk
// is full. The process then stops at once: after a failed fsync, the contents of the disk
// are unknown, and a retry could report success although the kernel has dropped the dirty
// pages. The next start finds some of the unfinished writes on the disk.
func (n *node) writeFails() bool {
	fails := n.flag(writeFails, func() bool {
		probability := n.w.faults.writeFails
		if n.w.now < n.diskFullUntil {
			probability = max(probability, n.w.faults.writeFailsWhenFull)
		}
		return n.random.chance(probability)
	})
	if fails {
		n.w.stats.FailedWrites++
		n.crash("a write fails")
	}
	return fails
}

// setRoom sets how much room the node reports to its core.
func (n *node) setRoom(room raft.Room) {
	n.room = room
	n.receive(func() { n.full.SetRoom(n.room) })
}

// finishWrite applies the oldest unfinished write to the durable state.
func (n *node) finishWrite() *pendingWrite {
	d := &n.disk
	done := d.unfinished[0]
	d.unfinished = d.unfinished[1:]
	if done.write == nil {
		n.w.oracle.checkDiskCompaction(n, done.compact)
		d.log.Compact(done.compact)
		return done
	}
	n.w.oracle.checkWrite(n, done.write)
	d.marker = done.write.Marker
	d.hardState, d.lastWrite = done.write.HardState, done.write.ID
	if err := d.log.Write(done.write, n.w.oracle.resetTo(done.write)); err != nil {
		n.refuse("Storage", "requests the write %s, which %v", done.write, err)
	}
	if done.write.Reset != nil {
		n.install.stage = notInstalling
	}
	if i := done.write.TruncateFrom; done.write.Reset != nil || i > 0 && i <= d.damaged {
		d.damaged = 0
	}
	n.w.oracle.checkMarker(n)
	return done
}

// release sends messages that waited for a write.
func (n *node) release(messages []raft.Message) {
	incarnation := n.incarnation
	for _, m := range messages {
		if n.incarnation != incarnation || n.crashPoint(crashBeforeLateMessage) {
			return
		}
		n.send(m)
	}
}
