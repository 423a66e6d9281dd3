package rpc

import (
	"sync"
	"time"

	"balsa/raft"
)

// openCalls are the calls of Raft.Deliver from one peer that have no reply yet. Raft's
// own replies, such as AppendEntriesReply, travel in the replies to these calls. If this
// node sent them in calls of its own, they would take twice as many frames.
//
// The transport does not match replies to requests: a message uses the oldest open call.
// So no call has to wait for a particular message. Example: the disk of this node takes
// two seconds to write an entry.
//
//  1. The call with the entry arrives and stays open.
//  2. Calls with heartbeats follow. If more than maxOpenCalls are open, the oldest gets an
//     empty reply. So the leader can always send the next heartbeat.
//  3. If no other call arrives for openCallTimeout, all open ones get an empty reply. So
//     the leader does not mistake the slow disk for a broken connection.
//  4. The entry is on disk. The AppendEntriesReply uses the call that is open by then. If
//     there is none, this node sends it in a call to the leader.
type openCalls struct {
	writer *frameWriter
	// timer ends all calls openCallTimeout after the last one has arrived.
	timer *time.Timer

	mu sync.Mutex
	// sequences are net/rpc's numbers of the calls, oldest first.
	sequences []uint64
}

// reply sends messages to a peer in the reply to one of its calls. It returns false if
// that is not possible: see openCalls.
func (a *inboundConnections) reply(messages []raft.Message) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, in := range a.known {
		if in.class == classRaft && in.peer.Node == messages[0].To {
			return in.open.send(messages)
		}
	}
	return false
}

// send sends messages in the reply to the oldest call. It returns false if no call is
// open or the messages do not fit into a reply.
func (o *openCalls) send(messages []raft.Message) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.sequences) > 0 && o.reply(messages) == nil
}

// reply ends the oldest call, unless there is an error.
func (o *openCalls) reply(messages []raft.Message) error {
	err := o.writer.put(frameDelivered, o.sequences[0], maxDelivered, &delivered{messages})
	if err == nil {
		o.sequences = append(o.sequences[:0], o.sequences[1:]...)
	}
	return err
}

func newOpenCalls(w *frameWriter) *openCalls {
	o := &openCalls{writer: w}
	o.timer = time.AfterFunc(openCallTimeout, o.endAll)
	return o
}

// add adds a call that has arrived. An error means that the peer does not read the
// replies.
func (o *openCalls) add(sequence uint64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.sequences) == maxOpenCalls {
		if err := o.reply(nil); err != nil {
			return err
		}
	}
	o.sequences = append(o.sequences, sequence)
	o.timer.Reset(openCallTimeout)
	return nil
}

// endAll sends an empty reply to every call.
func (o *openCalls) endAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.sequences) > 0 && o.reply(nil) == nil {
	}
}
