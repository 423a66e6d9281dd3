package node

import (
	"runtime"
)

// letRequestsArrive lets the clients that are ready to run send their requests first. Larger
// batches need fewer messages.
func (l *loop) letRequestsArrive() {
	if !l.clientsWait() {
		return // at rest, it would only wake up another thread
	}
	for range 3 { // some clients become ready only while others run
		runtime.Gosched()
	}
}

// clientsWait reports whether any proposals or reads of this node's clients are waiting.
func (l *loop) clientsWait() bool {
	return l.reads.waiting > 0 || l.waiters.any() || l.node.inbox.hasRequests()
}
