package node

import (
	"fmt"
	"maps"
	"net/url"
	"strings"
	"time"

	"balsa/api/wire"
	"balsa/raft"
	"balsa/raft/course"
)

// yourStore is the [stateMachine] of the exercise your-store, and the host of the student's store.
//
// Such a store can only append to a value. So a put appends the new value and a semicolon, and a get
// returns the last value in the list.
type yourStore struct {
	*node
	store   course.Store
	machine course.Machine
	// requests wait for Reply or Fail, by ID. answers have got it, and wait for the sync.
	requests    map[uint64]*request
	lastRequest uint64
	answers     []func()
	// compacted is the time of the last call of Compact.
	compacted time.Time
}

const (
	// Compact is called for at least this many entries, and at most once in this interval. So a student
	// sees a snapshot soon, and a follower that is only a little behind needs none.
	compactEntries, compactInterval = 5, time.Second
	// maxValues limits the keys and values together. A program reports them all with each change.
	maxValues = 1 << 20
)

func (y *yourStore) start() course.Server {
	y.store, _ = y.cfg.New(&y.state, y).(course.Store) // the caller refuses nil
	return y.store
}

func (y *yourStore) Machine() *course.Machine { return &y.machine }
func (y *yourStore) lastApplied() raft.Index  { return y.machine.LastApplied }

func (y *yourStore) write(r *request) {
	c := course.Command{Session: r.Session.ID, Serial: r.Session.Serial, Key: url.QueryEscape(string(r.Key)), Delete: r.Op == opDelete}
	if !c.Delete {
		c.Suffix = url.QueryEscape(string(r.Value)) + ";"
		size := len(c.Key) + len(c.Suffix)
		for key, value := range y.machine.Values {
			size += len(key) + len(value)
		}
		if size > maxValues {
			r.done <- failure(wire.TooLarge, "your store holds at most 1 MiB, and keeps the earlier values of a key until you delete it")
			return
		}
	}
	y.lastRequest++
	y.requests[y.lastRequest] = r
	y.call("Request", func() { y.store.Request(y.lastRequest, c) })
}

func (y *yourStore) Reply(id uint64, before string) {
	y.answer(id, func(r *request) result {
		if r.Op == opDelete && before == "" {
			return failure(wire.KeyNotFound, "")
		}
		return result{Revision: uint64(y.machine.LastApplied)}
	})
}

func (y *yourStore) Fail(id uint64) {
	y.answer(id, func(*request) result { return failure(wire.NoLeader, "your store has failed the request") })
}

func (y *yourStore) answer(id uint64, resultOf func(*request) result) {
	if id == 0 || id > y.lastRequest {
		panic(fmt.Sprintf("it answers request %d, but Request was not called on this server with this id", id))
	}
	if r, open := y.requests[id]; open {
		delete(y.requests, id)
		y.answers = append(y.answers, func() { r.done <- resultOf(r) })
	}
}

func (y *yourStore) apply() {
	for before := y.state.CommitIndex; y.machine.LastApplied < y.state.CommitIndex && y.machine.LastApplied != before; {
		before = y.machine.LastApplied // Apply may do a part, or still be empty
		y.call("Apply", y.store.Apply)
	}
	for _, deliver := range y.answers {
		deliver()
	}
	y.answers = nil
	maps.DeleteFunc(y.requests, func(_ uint64, r *request) bool { return r.client.Err() != nil })
	if y.machine.LastApplied >= y.state.Snapshot.Last.Index+compactEntries && time.Since(y.compacted) >= compactInterval {
		y.compacted = time.Now()
		y.call("Compact", y.store.Compact)
	}
}

func (y *yourStore) get(key []byte) result {
	list := y.machine.Values[url.QueryEscape(string(key))]
	if list == "" {
		return failure(wire.KeyNotFound, "")
	}
	return result{item: item{lastValue(list), uint64(y.machine.LastApplied)}, Applied: y.machine.LastApplied}
}

func lastValue(list string) []byte {
	list = strings.TrimSuffix(list, ";")
	return unescape(list[strings.LastIndex(list, ";")+1:])
}

func unescape(text string) []byte {
	if plain, err := url.QueryUnescape(text); err == nil { // a wrong store can have any text
		return []byte(plain)
	}
	return []byte(text)
}

func (y *yourStore) commandOf(e raft.Entry) (command, bool) {
	c, ok := course.Decode(e)
	plain := command{Op: opPut, Key: unescape(c.Key), Value: lastValue(c.Suffix), Session: session{c.Session, c.Serial}}
	if c.Delete {
		plain.Op = opDelete
	}
	return plain, ok
}
