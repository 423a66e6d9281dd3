package node

import (
	"sync"

	"balsa/raft"
)

// inbox collects all input for the loop, which takes it all at once. Under load, one
// lock and one wake-up serve hundreds of requests.
//
// Only messages are limited here. Requests are limited where they enter the process
// (kv.StoreOptions) and, after the loop has taken them, by Config.MaxWaiting.
type inbox struct {
	wake     chan struct{}   // holds one token while the inbox has input
	stopping <-chan struct{} // the node's Done

	maxBytes int // limit for messages

	mu   sync.Mutex
	next inputs
}

// inputs is the input that has arrived since the loop last took it.
type inputs struct {
	messages     []raft.Message
	messageBytes int
	proposals    []*proposal
	reads        []*readWaiter
	statuses     []chan<- raft.Status
	lost         []raft.NodeID // peers whose connection broke
	receiving    []raft.NodeID // peers of which a part of a message has arrived
	loaded       []loadedEntries
	stored       *[]raft.Entry // the result of the comparer
	written      raft.WriteID  // the last durable write
	applied      raft.Index    // the last applied entry

	changes   []*changeRequest
	transfers []*transferRequest

	received  []*incomingSnapshot // snapshots that were received completely
	installed bool                // the installation of a snapshot is complete
	ended     []*outgoingSnapshot // snapshots whose sending has ended, successfully or not
	compact   compaction          // how far the log can be compacted

	room *raft.Room // how much more this node can store, if that has changed
}

// loadedEntries is the result of a raft.Load.
type loadedEntries struct {
	to      raft.NodeID
	entries []raft.Entry
}

func newInbox(cfg Config, stopping <-chan struct{}) *inbox {
	return &inbox{wake: make(chan struct{}, 1), stopping: stopping, maxBytes: cfg.MaxInboxBytes}
}

// add changes the next inputs and wakes the loop. It returns ErrStopped if the node has
// begun to stop.
func (b *inbox) add(change func(*inputs)) error {
	b.mu.Lock()
	if isClosed(b.stopping) {
		b.mu.Unlock()
		return ErrStopped
	}
	change(&b.next)
	b.mu.Unlock()
	select {
	case b.wake <- struct{}{}:
	default: // the loop has already been woken
	}
	return nil
}

// take returns the input that has arrived, and collects the next input in spare, to
// reuse its slices.
func (b *inbox) take(spare inputs) inputs {
	b.mu.Lock()
	defer b.mu.Unlock()
	in := b.next
	b.next = spare
	return in
}

func (b *inbox) propose(proposals []*proposal) error {
	return b.add(func(next *inputs) {
		next.proposals = append(next.proposals, proposals...)
	})
}

func (b *inbox) read(r *readWaiter) error {
	return b.add(func(next *inputs) {
		next.reads = append(next.reads, r)
	})
}

// deliver queues messages until the limit is reached, and drops the others: Raft tolerates lost
// messages, but a process that runs out of memory dies. The last one may exceed the limit.
// Otherwise an entry that is larger than the limit would never arrive.
//
// It also drops InstallSnapshot: such a message is useless without its data, which arrives
// through the receiver. The receiver tells the loop.
func (b *inbox) deliver(messages []raft.Message) {
	_ = b.add(func(next *inputs) {
		for _, m := range messages {
			if _, ok := m.Body.(*raft.InstallSnapshot); ok {
				continue
			}
			if next.messageBytes < b.maxBytes {
				next.messages = append(next.messages, m)
				next.messageBytes += m.Size()
			}
		}
	})
}

// written reports durable writes, and delivers the messages that this node sent to
// itself and that waited for them.
func (b *inbox) written(id raft.WriteID, toSelf []raft.Message) {
	_ = b.add(func(next *inputs) {
		next.written = max(next.written, id)
		next.messages = append(next.messages, toSelf...)
	})
}

func (b *inbox) applied(i raft.Index) {
	_ = b.add(func(next *inputs) {
		next.applied = max(next.applied, i)
	})
}

// hasRequests reports whether proposals or reads have arrived since the last take.
func (b *inbox) hasRequests() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.next.proposals)+len(b.next.reads) > 0
}

// cleared returns in with its slices emptied, as the spare for take.
func (in inputs) cleared() inputs {
	clear(in.messages)
	clear(in.proposals)
	clear(in.reads)
	return inputs{messages: in.messages[:0], proposals: in.proposals[:0], reads: in.reads[:0]}
}

// close finishes the requests that the loop has not taken. The node is already stopping, so
// no others can arrive.
func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.next.proposals {
		p.stop()
	}
	for _, r := range b.next.reads {
		r.done <- readOutcome{err: ErrStopped}
	}
	b.next = inputs{}
}

func (b *inbox) askStatus(reply chan<- raft.Status) error {
	return b.add(func(next *inputs) {
		next.statuses = append(next.statuses, reply)
	})
}

func (b *inbox) connectionLost(id raft.NodeID) {
	_ = b.add(func(next *inputs) {
		next.lost = append(next.lost, id)
	})
}

func (b *inbox) receivingFrom(id raft.NodeID) {
	_ = b.add(func(next *inputs) {
		next.receiving = append(next.receiving, id)
	})
}

func (b *inbox) loaded(l loadedEntries) {
	_ = b.add(func(next *inputs) {
		next.loaded = append(next.loaded, l)
	})
}

func (b *inbox) stored(entries []raft.Entry) {
	_ = b.add(func(next *inputs) {
		next.stored = &entries
	})
}

func (b *inbox) changeMembers(r *changeRequest) error {
	return b.add(func(next *inputs) {
		next.changes = append(next.changes, r)
	})
}

func (b *inbox) transfer(r *transferRequest) error {
	return b.add(func(next *inputs) {
		next.transfers = append(next.transfers, r)
	})
}

func (b *inbox) snapshotReceived(r *incomingSnapshot) error {
	return b.add(func(next *inputs) {
		next.received = append(next.received, r)
	})
}

func (b *inbox) snapshotInstalled() {
	_ = b.add(func(next *inputs) {
		next.installed = true
	})
}

func (b *inbox) snapshotEnded(s *outgoingSnapshot) {
	_ = b.add(func(next *inputs) {
		next.ended = append(next.ended, s)
	})
}

func (b *inbox) setRoom(room raft.Room) {
	_ = b.add(func(next *inputs) {
		next.room = &room
	})
}

func (b *inbox) compactTo(c compaction) {
	_ = b.add(func(next *inputs) {
		next.compact = c
	})
}
