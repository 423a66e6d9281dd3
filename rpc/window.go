package rpc

import (
	netrpc "net/rpc"
	"time"
)

// window limits the calls of Raft.Deliver that wait for a reply on one connection, and how long they wait.
type window struct {
	limits *Limits
	// done receives each call when it has ended.
	done     chan *netrpc.Call
	inFlight int
	// Replies arrive in the order of the calls, so one timer is enough. It runs while any
	// call is in flight, and every reply restarts it. largest is the size of the largest call
	// since it was stopped.
	stalled *time.Timer
	largest int
}

func newWindow(limits *Limits) *window {
	stalled := time.NewTimer(limits.Stall)
	stalled.Stop()
	return &window{
		limits:  limits,
		done:    make(chan *netrpc.Call, callWindow),
		stalled: stalled,
	}
}

// unlessFull returns wake if another call may be made, and otherwise nil, which a select ignores.
func (w *window) unlessFull(wake <-chan struct{}) <-chan struct{} {
	if w.inFlight == callWindow {
		return nil
	}
	return wake
}

// add counts a call of the given size.
func (w *window) add(bytes int) {
	w.largest = max(w.largest, bytes)
	if w.inFlight == 0 {
		w.stalled.Reset(w.limits.replyTimeout(w.largest))
	}
	w.inFlight++
}

// remove counts a reply.
func (w *window) remove() {
	if w.inFlight--; w.inFlight > 0 {
		w.stalled.Reset(w.limits.replyTimeout(w.largest))
	} else {
		w.stalled.Stop()
		w.largest = 0
	}
}
