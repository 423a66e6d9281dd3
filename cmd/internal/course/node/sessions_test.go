package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

// writeFunc is a state machine that only receives writes.
type writeFunc struct {
	stateMachine
	receive func(*request)
}

func (f writeFunc) write(r *request) { f.receive(r) }

// writeOnLeader executes a write, and returns the number of copies that the leader's store has received. The store
// answers only the given copy, after two election timeouts. The loop calls meanwhile after one.
func writeOnLeader(t *testing.T, answered int, meanwhile func(*node)) (copies int) {
	n := &node{
		events:   make(chan func(), maxEvents),
		attempts: map[context.Context]context.CancelFunc{},
	}
	n.state.Role = raft.Leader
	n.machine = writeFunc{receive: func(r *request) {
		if copies++; copies == answered {
			time.AfterFunc(2*electionTimeout, func() { r.done <- result{} })
		}
	}}
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
	defer cancel()
	done := make(chan result)
	go func() { done <- n.executeOnce(ctx, command{Op: opPut}) }()
	for later := time.After(electionTimeout); ; {
		select {
		case event := <-n.events:
			event()
		case <-later:
			n.call("Receive", func() { meanwhile(n) })
		case r := <-done:
			if r.Problem != nil {
				t.Errorf("the write fails: %s", r.Problem.Detail)
			}
			return copies
		}
	}
}

func TestSlowStoreGetsOneCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if copies := writeOnLeader(t, 1, func(*node) {}); copies != 1 {
			t.Errorf("%d copies, want 1", copies)
		}
	})
}

func TestUnansweredWriteIsRepeatedInNewTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if copies := writeOnLeader(t, 2, func(n *node) { n.state.CurrentTerm++ }); copies != 2 {
			t.Errorf("%d copies, want 2", copies)
		}
	})
}
