package node

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"balsa/api/wire"
)

// A node is the client of a student's store, on behalf of its own clients. It repeats a write whose
// outcome is unknown, so the store must recognize the copies.

// session has one command at a time.
type session struct{ ID, Serial uint32 }

// sessions are those that have no command now.
type sessions struct {
	mu   sync.Mutex
	idle []lastCommand
}

// lastCommand is the last one of a session.
type lastCommand struct {
	command
	succeeded bool
}

// Every so many commands, a session repeats one that has succeeded, as if the reply were lost.
// Faults alone cause too few copies for torture to find a store without sessions.
const repeatEvery = 20

func (all *sessions) take() (last lastCommand) {
	all.mu.Lock()
	defer all.mu.Unlock()
	// Random, because sessions outlive this process. Every language has 31 bits.
	last.Session.ID = 1 + rand.Uint32N(math.MaxInt32)
	if n := len(all.idle); n > 0 {
		last, all.idle = all.idle[n-1], all.idle[:n-1]
	}
	return last
}

func (all *sessions) release(last lastCommand) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.idle = append(all.idle, last)
}

// executeOnce is like execute, but also tries again after an attempt that may have had an effect.
// An attempt has no timeout of its own, because copies would make a slow leader slower.
func (n *node) executeOnce(ctx context.Context, c command) (r result) {
	attempt := func(ctx context.Context, c command) result {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		n.submit(ctx, func() { n.attempts[ctx] = cancel })
		return n.attempt(ctx, c)
	}
	last := n.sessions.take()
	if last.succeeded && last.Session.Serial%repeatEvery == 0 {
		repeating, cancel := context.WithTimeout(ctx, electionTimeout) // the rest of the time belongs to c
		attempt(repeating, last.command)
		cancel()
	}
	c.Session = session{last.Session.ID, last.Session.Serial + 1}
	defer func() { n.sessions.release(lastCommand{c, r.Problem == nil}) }()
	for uncertain := false; ; time.Sleep(retryPause) {
		r = attempt(ctx, c)
		uncertain = uncertain || r.is(wire.OutcomeUnknown)
		switch {
		case r.Problem == nil, r.is(wire.KeyNotFound):
			return r
		case (r.is(wire.NoLeader) || r.is(wire.OutcomeUnknown)) && hasTime(ctx):
		case uncertain:
			return timedOut(c)
		default:
			return r
		}
	}
}
