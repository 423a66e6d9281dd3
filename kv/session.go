package kv

import (
	"cmp"
	"container/heap"
	"container/list"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// RequestID identifies a request of a session, so that the request takes effect only
// once, however often it is sent.
//
// The client may repeat a request with the same serial number until it gets a response, on any node. Every copy
// returns the same result, even if that is a [*ConflictError]. The next request must have a higher serial number.
// Send it only after this one was answered or given up: from then on, late copies of this one have no effect.
//
// Because retries are safe, the store itself retries when the outcome is unknown, until the context ends.
// [node.ErrOutcomeUnknown] is therefore rare, and the client may repeat the request even then. Additional errors are
// [ErrSessionNotFound], [ErrStaleRequest] and [ErrRequestMismatch].
type RequestID struct {
	// Session is the ID that [Store.OpenSession] returned.
	Session uint64
	// Serial is the number of the request in the session. It starts at 1 and must grow
	// with each request.
	Serial uint64
}

func (r RequestID) String() string { return fmt.Sprintf("%d-%d", r.Session, r.Serial) }

// The limits are constants, not settings: all replicas must delete the same sessions
// at the same log entry, or their states would diverge. They do not apply to sessions with a
// lifetime of their own: see expiry.go.
const (
	// maxSessions limits the sessions of each named client, and of all others together.
	// maxUnusedSessions limits those among them that were only opened: see toEvict.
	maxSessions       = 100_000
	maxUnusedSessions = 10_000
	// sessionLifetime is how long a session may be unused, by the replicated clock.
	sessionLifetime milliseconds = 60 * 60 * 1000
)

// milliseconds is a time on the replicated clock, which the leaders advance through the
// log. Replicas do not read their own clocks when they apply a command.
type milliseconds uint64

func (m milliseconds) duration() time.Duration { return time.Duration(m) * time.Millisecond }

// session records the last request of a client and its result (thesis 6.3). One request
// is enough, because a session has one request in flight at a time: a client that sends
// request 8 has received the result of request 7 or no longer wants it. Request 0 is
// the one that opened the session.
type session struct {
	id     raft.Index // the index of the entry that opened it
	serial uint64
	// checksum is the checksum of the last request's command. It detects a different
	// request with the same serial number. A session for a single key has no requests, and
	// this is the checksum of the key.
	checksum uint32
	answer   outcome
	// used is the index of the entry that executed the last request, and usedAt the
	// replicated time at that entry.
	used   raft.Index
	usedAt milliseconds

	// lifetime is zero for a session that only makes retries safe. Only the others own keys.
	lifetime milliseconds
	// alone means that the session was opened for a single key. It ends when that key is
	// deleted or gets another owner.
	alone bool
	// closed means that the session has ended, and that its last keys are being deleted. From
	// versionFairDeletion on, used is then the entry that gave it its last turn: see deletion.go.
	closed bool
	// client is the name of the client that the session was opened for, or "".
	client string

	element  *list.Element // in its queue, if the session has no lifetime
	position int           // in its heap, if it has one
}

// sessions is the applier's copy of all sessions in the store. The store is
// authoritative: it records sessions in the same batch as the effects of their
// requests. The copy also includes the changes of earlier entries in a batch that is
// not committed yet.
type sessions struct {
	version StateVersion
	clock   milliseconds
	byID    map[raft.Index]*session
	// byClient has the sessions without a lifetime. Those without a client are under "".
	byClient map[string]*queues
	// byDeadline and byTurn have the others: see heapOf.
	byDeadline deadlines
	byTurn     turns
	// closeWork is the work that closes have done since the clock was last advanced: see closeInTurn.
	closeWork int
	// single counts the sessions for a single key by its checksum: see mayExpireAlone.
	single map[uint32]int
	owned  ownedFilter
}

// queues has sessions without a lifetime, least recently used first. The limits apply to each client
// that sessions were opened for, so that none can push out the sessions of another.
type queues struct {
	unused, used list.List // of *session
}

// applyOnce applies a request of a session, unless it was executed before. A client
// that gets no response repeats the request, so the log may contain it several times.
// Duplicates can only be detected when entries are applied: when the second copy
// arrives at the leader, the first may not be committed yet.
func (s *State) applyOnce(batch *pebble.Batch, e *raft.Entry, c command, o *outcome) error {
	all := s.sessions
	last := all.ofRequest(c.request)
	if last == nil {
		o.code = outcomeSessionNotFound // not opened again: an earlier copy may have been executed
		return nil
	}
	checksum := crc32.Checksum(e.Data[requestSize:], castagnoli)
	switch {
	case c.request.Serial < last.serial:
		o.code = outcomeStaleRequest
		return nil
	case c.request.Serial == last.serial: // rule:session.dedupe thesis 6.3
		*o = last.answer
		if checksum != last.checksum {
			*o = outcome{code: outcomeRequestMismatch}
		}
		return nil
	}
	if err := s.applyRequest(batch, e.Index, c, o); err != nil {
		return err
	}
	if o.code == outcomeTooManySessions {
		return nil // nothing has changed, and a copy of the request may succeed later
	}
	last.serial, last.checksum, last.answer = c.request.Serial, checksum, *o
	all.use(last, e.Index)
	return last.save(batch)
}

// openSession opens a session. Its ID is the index of the entry. A session without a lifetime
// can push out another one: only its retries are lost. One with a lifetime can
// own a lock, so a new one is refused if there are too many. For a single key, the caller checks
// that before it changes anything.
func (s *State) openSession(batch *pebble.Batch, i raft.Index, c command, o *outcome) error {
	all := s.sessions
	switch evicted := all.toEvict(c.client); {
	case c.kind.opens() && c.lifetime != 0 && all.expiring() >= maxExpiringSessions:
		*o = outcome{code: outcomeTooManySessions}
		return nil
	case c.lifetime == 0 && evicted != nil:
		if err := all.end(batch, evicted); err != nil {
			return err
		}
	}
	*o = outcome{code: outcomeApplied, revision: i}
	opened := &session{id: i, answer: *o, used: i, usedAt: all.clock, lifetime: c.lifetime, alone: c.kind.writes(), client: c.client}
	if opened.alone {
		opened.checksum = crc32.Checksum(c.key, castagnoli)
	}
	all.add(opened)
	return opened.save(batch)
}

// toEvict returns the session that must end before another one without a lifetime is opened, or nil.
//
// Unused sessions have a limit of their own, so a client that only opens sessions pushes out none
// with a result that another client may still ask for. To always end an unused one first would be
// simpler. But among many abandoned sessions, new clients would then end each other's before their
// first request.
func (all *sessions) toEvict(client string) *session {
	q := all.byClient[client]
	if q == nil {
		return nil
	}
	unused, used := firstOf(&q.unused), firstOf(&q.used)
	total := q.unused.Len() + q.used.Len()
	switch {
	case all.evictsInOldOrder():
		return toEvictInOldOrder(unused, used, total)
	case q.unused.Len() >= maxUnusedSessions:
		return unused
	case total >= maxSessions:
		return used
	}
	return nil
}

// firstOf returns the least recently used session of a queue, or nil.
func firstOf(queue *list.List) *session {
	if queue.Len() == 0 {
		return nil
	}
	return queue.Front().Value.(*session)
}

// queue returns the list that a session without a lifetime belongs in.
func (all *sessions) queue(s *session) *list.List {
	q := all.byClient[s.client]
	if q == nil {
		q = new(queues)
		all.byClient[s.client] = q
	}
	if s.used == s.id {
		return &q.unused
	}
	return &q.used
}

// closeSession ends a session, if it exists. If it has too many keys for one entry, those that
// remain are deleted like the ones of a session that is due.
func (s *State) closeSession(batch *pebble.Batch, i, id raft.Index, o *outcome) error {
	all := s.sessions
	*o = outcome{code: outcomeApplied, revision: i}
	closing := all.byID[id]
	if closing == nil {
		return nil
	}
	o.existed = true
	d := s.newDeletion(batch, i)
	if all.deletesInOldOrder() {
		return d.closeInOldOrder(closing)
	}
	return d.closeInTurn(closing)
}

// applyClock advances the replicated clock, and ends the sessions that have been unused
// for too long. The outcome tells in existed whether work is left for the next such entry.
func (s *State) applyClock(batch *pebble.Batch, i raft.Index, elapsed milliseconds, o *outcome) error {
	all := s.sessions
	*o = outcome{code: outcomeApplied, revision: i}
	if all.expiring() > 0 {
		elapsed = min(elapsed, maxStep) // the rest may have passed before one of them was opened
	}
	all.clock += elapsed
	record := make([]byte, clockSize)
	encodeClock(record, all.clock)
	if err := batch.Set(clockKey, record, nil); err != nil {
		return err
	}
	for _, q := range all.byClient { // in any order: each has a limit of its own
		more, err := all.endIdle(batch, q)
		if err != nil {
			return err
		}
		o.existed = o.existed || more
	}
	d := s.newDeletion(batch, i)
	deleteKeys := d.takeTurns
	if all.deletesInOldOrder() {
		deleteKeys = d.endOneByOne
	}
	err := deleteKeys()
	o.existed = o.existed || all.hasBacklog()
	return err
}

// endIdle ends the sessions in q that have been unused for too long. It ends at most maxEnded,
// so that other entries need not wait for long, and reports whether there are more.
func (all *sessions) endIdle(batch *pebble.Batch, q *queues) (more bool, err error) {
	ended := 0
	for _, queue := range []*list.List{&q.unused, &q.used} {
		for oldest := firstOf(queue); oldest != nil; oldest = firstOf(queue) {
			if all.clock-oldest.usedAt < sessionLifetime { // rule:session.expire thesis 6.3
				break
			}
			if ended++; ended > maxEnded && !all.deletesInOldOrder() {
				return true, nil
			}
			if err := all.end(batch, oldest); err != nil {
				return false, err
			}
		}
	}
	return false, nil
}

// find returns an open session, or nil. One that is due has ended, even if some of its keys are
// still to be deleted.
func (all *sessions) find(id raft.Index) *session {
	s := all.byID[id]
	if s == nil || s.hasEnded(all.clock) {
		return nil
	}
	return s
}

// ofRequest returns the open session of a request, or nil. The session of a single key takes no
// requests, because a request that deletes the key would end the session that has to record it.
func (all *sessions) ofRequest(request RequestID) *session {
	if s := all.find(raft.Index(request.Session)); s != nil && !s.alone {
		return s
	}
	return nil
}

// add adds a session that was used more recently than all others.
func (all *sessions) add(s *session) {
	all.byID[s.id] = s
	if s.lifetime == 0 {
		s.element = all.queue(s).PushBack(s)
	} else {
		heap.Push(all.heapOf(s), s)
	}
	if s.alone {
		all.single[s.checksum]++
	}
}

// use records that the entry with index i has used a session.
func (all *sessions) use(s *session, i raft.Index) {
	wasUnused := s.used == s.id
	s.used, s.usedAt = i, all.clock
	switch {
	case s.lifetime != 0:
		heap.Fix(&all.byDeadline, s.position)
	case wasUnused:
		q := all.byClient[s.client]
		s.element = q.used.PushBack(q.unused.Remove(s.element))
	default:
		all.queue(s).MoveToBack(s.element)
	}
}

// end removes a session that owns no keys.
func (all *sessions) end(batch *pebble.Batch, s *session) error {
	if s.lifetime == 0 {
		all.queue(s).Remove(s.element)
		if q := all.byClient[s.client]; q.unused.Len()+q.used.Len() == 0 {
			delete(all.byClient, s.client) // the client may never return, and each clock entry would visit it
		}
	} else {
		heap.Remove(all.heapOf(s), s.position)
	}
	if s.alone {
		if all.single[s.checksum]--; all.single[s.checksum] == 0 {
			delete(all.single, s.checksum)
		}
	}
	delete(all.byID, s.id)
	return batch.Delete(sessionKey(s.id), nil)
}

// allSessions returns the applier's copy of the sessions. It reads them from the store
// if there is no copy: at the first call, after a snapshot was installed, and after an
// error. It must be called before the batch changes any session.
func (s *State) allSessions() (*sessions, error) {
	if s.sessions != nil {
		return s.sessions, nil
	}
	all := &sessions{byID: map[raft.Index]*session{}, byClient: map[string]*queues{}, single: map[uint32]int{}}
	var err error
	if all.clock, err = readClock(s.db); err != nil {
		return nil, err
	}
	if all.version, err = readVersion(s.db); err != nil {
		return nil, err
	}
	if all.closeWork, err = readCloseWork(s.db); err != nil {
		return nil, err
	}
	if err := all.owned.load(s.db); err != nil {
		return nil, err
	}
	var found []*session
	err = s.eachSession(func(key, record []byte) error {
		opened, err := decodeSession(key, record)
		found = append(found, opened)
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(found, func(a, b *session) int { return cmp.Compare(a.used, b.used) })
	for _, opened := range found {
		all.add(opened)
	}
	s.sessions = all
	return all, nil
}

// forgetSessions removes the applier's copy of the sessions.
func (s *State) forgetSessions() {
	s.sessions = nil
	s.opened.Store(-1)
	s.expiring.Store(-1)
}

// readClock returns the time on the replicated clock.
func readClock(from pebble.Reader) (milliseconds, error) {
	record, err := read(from, clockKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return decodeClock(record)
}

// sessionRange returns the range of the records of all sessions.
func sessionRange() *pebble.IterOptions {
	return &pebble.IterOptions{LowerBound: []byte{prefixSession}, UpperBound: []byte{prefixSession + 1}}
}

// eachSession calls visit for the record of every session in the store.
func (s *State) eachSession(visit func(key, record []byte) error) error {
	iter, err := s.db.NewIter(sessionRange())
	if err != nil {
		return readError(err)
	}
	for ok := iter.First(); ok && err == nil; ok = iter.Next() {
		var record []byte
		if record, err = recordAt(iter); err == nil {
			err = visit(iter.Key(), record)
		}
	}
	return errors.Join(err, readError(iter.Close()))
}

// Sessions returns the number of open sessions. It walks through them only after a start.
func (s *State) Sessions() (int, error) {
	if err := s.beginUse(); err != nil {
		return 0, err
	}
	defer s.inUse.RUnlock()
	if n := s.opened.Load(); n >= 0 {
		return int(n), nil
	}
	n := 0
	err := s.eachSession(func(_, _ []byte) error { n++; return nil })
	return n, err
}
