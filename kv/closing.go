package kv

import (
	"context"
	"time"

	"balsa/raft"
)

const (
	// maxCloseWait leaves time for the next entry of the clock.
	maxCloseWait = 2 * clockInterval
	closePoll    = 10 * time.Millisecond
)

// awaitClosedSessions calls awaitFewKeys for each command that has closed a session.
func (s *Store) awaitClosedSessions(ctx context.Context, submissions []*submission) {
	for _, sub := range submissions {
		if kindOf(sub.encoded) == commandCloseSession && sub.outcome.existed {
			closed, _ := decodeCommand(sub.encoded)
			s.state.awaitFewKeys(ctx, raft.Index(closed.request.Session))
		}
	}
}

// awaitFewKeys waits until a closed session is gone, if it has fewer than maxEnded keys left. Clients
// rely on a close to delete that many before it responds. But its entry deletes fewer if their values
// are large, or if other clients close many sessions.
func (s *State) awaitFewKeys(ctx context.Context, closed raft.Index) {
	if !s.stillStored(closed) || s.hasManyKeys(ctx, closed) {
		return
	}
	wait := maxCloseWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)*4/5) // the response must still arrive
	}
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < wait && s.stillStored(closed); {
		time.Sleep(closePoll)
	}
}

func (s *State) stillStored(session raft.Index) bool {
	if s.beginUse() != nil {
		return false
	}
	defer s.inUse.RUnlock()
	_, err := readSession(s.db, session)
	return err == nil
}

func (s *State) hasManyKeys(ctx context.Context, session raft.Index) bool {
	if s.beginUse() != nil {
		return false
	}
	defer s.inUse.RUnlock()
	keys, err := countOwned(ctx, s.db, session, maxEnded)
	return err == nil && keys == maxEnded
}
