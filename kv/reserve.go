package kv

import (
	"slices"
	"sync"

	"balsa/raft"
)

// A client whose renewals are rejected loses its lock, and a lock that cannot be released keeps
// all others waiting. So when the limiter rejects such a command, it gets a second chance in the
// reserve, which data cannot use. The leader and a follower each decide that for themselves, from
// the command and their own state.

// The limits count the commands that wait in the reserve at the same time.
const (
	// reservedPerSession is enough for a client that sends a renewal again before it has a response.
	reservedPerSession = 8
	// reservedRenewals limits one client's commands that renew or close a session.
	reservedRenewals = 512
	// reservedLockWrites limits one client's commands that acquire a lock. The same limit applies
	// separately to releasing locks and to opening sessions with a lifetime.
	reservedLockWrites = 128
	// reservedClients is the number of clients that can reach their limits before the reserve is full.
	reservedClients = 8

	// maxLockWrite is the length of the longest command that counts as the write of a lock, in
	// bytes. It is enough to hand over a lock with the longest key.
	maxLockWrite = 16 << 10
	// maxLockSteps is the same for a transaction: it compares the lock, takes it and leaves the queue.
	maxLockSteps = 3
)

// waitersPrefix begins the keys with which clients queue for a lock: see wire.WaitersPrefix.
const waitersPrefix = ".balsa/waiters/"

// purpose is a part of the reserve. They are separate, so that clients that want a lock do not
// keep out those that have one.
type purpose uint8

const (
	toRenew   purpose = iota // or to close a session
	toRelease                // or to hand over a lock
	toAcquire                // a lock
	toOpen                   // a session with a lifetime
)

// share identifies whose part of the reserve a command uses.
type share struct {
	purpose purpose
	// client is the name that the session was opened for.
	client string
	// The sessions for a single key count as a client of their own, and so do those that have ended.
	// Otherwise, the keys that expire could use up the share of the clients without a name.
	singleKey, ended bool
	// session is zero for all commands that name no open session with a lifetime. They have one
	// share together, so that a client gains nothing by making up numbers.
	session raft.Index
}

// reserve counts the commands that wait although the limiter has rejected them. The zero value is
// ready for use.
type reserve struct {
	mu                  sync.Mutex
	byPurpose           [toOpen + 1]int
	byClient, bySession map[share]int
}

// ofClient returns the share that all sessions of the same client have together.
func (s share) ofClient() share {
	s.session = 0
	return s
}

// enter adds a command, unless its share is full. If it returns true, the caller must call leave.
func (r *reserve) enter(s share) bool {
	perSession, perClient := reservedPerSession, reservedLockWrites
	switch s.purpose {
	case toRenew:
		perClient = reservedRenewals
	case toOpen:
		perSession = perClient // there is no session yet
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bySession[s] >= perSession || r.byClient[s.ofClient()] >= perClient || r.byPurpose[s.purpose] >= reservedClients*perClient {
		return false
	}
	if r.bySession == nil {
		r.byClient, r.bySession = map[share]int{}, map[share]int{}
	}
	r.byPurpose[s.purpose]++
	r.byClient[s.ofClient()]++
	r.bySession[s]++
	return true
}

func (r *reserve) leave(s share) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byPurpose[s.purpose]--
	decrement(r.byClient, s.ofClient())
	decrement(r.bySession, s)
}

func decrement(counts map[share]int, s share) {
	if counts[s]--; counts[s] == 0 {
		delete(counts, s)
	}
}

// enterReserve moves a command into the reserve, if it may and is not there yet. Most commands never need the
// reserve, so they are not examined before they were rejected.
func (l *limiter) enterReserve(s *submission) bool {
	if !s.alone || s.reserved != nil { // a batch is data
		return false
	}
	share, ok := l.shareOf(s.encoded)
	if !ok || !l.reserve.enter(share) {
		return false
	}
	l.uncount(s)
	s.reserved = new(share)
	return true
}

// shareOf returns the share of the reserve that a command may use, or false if it is data.
func (s *State) shareOf(encoded []byte) (share, bool) {
	if len(encoded) > maxLockWrite {
		return share{}, false
	}
	c, err := decodeCommand(encoded)
	switch {
	case err != nil:
		return share{}, false
	case c.kind == commandRenew, c.kind == commandCloseSession:
		return s.shareOfSession(toRenew, raft.Index(c.request.Session)), true
	case c.kind.opens() && c.lifetime != 0:
		return share{purpose: toOpen, client: c.client}, true
	case c.kind.opens(): // the Go client may need it to retry the write of a lock
		return share{purpose: toAcquire, client: c.client}, true
	case c.kind == commandTransaction:
		t := c.transaction
		if len(t.conditions)+len(t.then)+len(t.otherwise) <= maxLockSteps {
			return s.shareOfWrites(c.request, slices.Concat(t.then, t.otherwise))
		}
	case c.kind.compares(), c.kind.deletes(): // a put cannot take a lock, because it does not compare
		return s.shareOfWrites(c.request, []command{c})
	}
	return share{}, false
}

// shareOfWrites does the same for the writes of a command. Locks and their waiters belong to
// sessions, so the command is data if it writes any other key.
func (s *State) shareOfWrites(request RequestID, writes []command) (share, bool) {
	// A follower may not have the key that is deleted yet. Then only the request names the session.
	purpose, session := toAcquire, raft.Index(request.Session)
	for _, w := range writes {
		owner := w.owner
		if w.kind.deletes() {
			purpose = toRelease
			var exists bool
			if owner, exists = s.ownerOf(w.key, session); !exists {
				continue
			}
		}
		if session = owner; session == 0 {
			return share{}, false
		}
	}
	found := s.shareOfSession(purpose, session)
	return found, found.session != 0 && len(writes) > 0
}

// ownerOf returns the session that a key belongs to, or zero. To read the key, it must wait for its turn
// among the reads of large values. So it first looks in the list of keys of the most likely session.
func (s *State) ownerOf(key []byte, likely raft.Index) (owner raft.Index, exists bool) {
	if likely != 0 && s.beginUse() == nil {
		_, err := read(s.db, ownedKey(likely, key))
		s.inUse.RUnlock()
		if err == nil {
			return likely, true
		}
	}
	item, found, err := s.Get(key)
	return raft.Index(item.Session), found || err != nil
}

// shareOfSession returns the share of a session.
func (s *State) shareOfSession(p purpose, id raft.Index) share {
	if s.beginUse() != nil {
		return share{purpose: p}
	}
	defer s.inUse.RUnlock()
	found, err := readSession(s.db, id)
	if err != nil || found.lifetime == 0 {
		return share{purpose: p}
	}
	clock, err := readClock(s.db)
	return share{purpose: p, client: found.client, singleKey: found.alone, ended: err == nil && found.hasEnded(clock), session: id}
}
