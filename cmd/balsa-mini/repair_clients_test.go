package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
)

// answer is the response to a write or a read.
type answer struct {
	status     int
	Key, Value string
	Revision   int
}

func newAnswer(status int, reply []byte) answer {
	a := answer{status: status}
	_ = json.Unmarshal(reply, &a) // an error has none of the fields
	return a
}

func (r *repair) post(id int, key, value string, headers ...string) answer {
	return newAnswer(r.request(id, "POST", "/api/write", string(toJSON(map[string]string{"key": key, "value": value})), headers...))
}

// startRead returns a channel that receives the read's status.
func (r *repair) startRead(id int, path string) <-chan int {
	result := make(chan int, 1)
	r.clients.Go(func() {
		status, _ := r.request(id, "GET", path, "")
		result <- status
	})
	return result
}

// stored reads a key from a server's own store. Older copies ignore the query, and always read /api/read from there.
func (r *repair) stored(id int, key string) (a answer) {
	r.waitFor("a response to a stale read, which needs no leader", func() bool {
		a = newAnswer(r.request(id, "GET", "/api/read/"+key+"?consistency=stale", ""))
		return a.status == http.StatusOK || a.status == http.StatusNotFound
	})
	return a
}

// catchUp waits until a server's store has all acknowledged writes.
func (r *repair) catchUp(id int) { r.valueOf(id, "started") }

// burst is a set of concurrent writes, each of which sets a new key to valueFor(key).
type burst struct {
	size    int
	headers map[string][]string // by key, for the writes that have a session
	mu      sync.Mutex
	answers map[string]answer // by key, once the write has ended
}

func valueFor(key string) string { return "value of " + key }

func (r *repair) startBurst(id, size int) *burst {
	b := &burst{size: size, headers: map[string][]string{}, answers: map[string]answer{}}
	for i := range size {
		r.keys++
		key := fmt.Sprint("key", r.keys)
		if r.sessions && i%2 == 1 {
			b.headers[key] = []string{"Idempotency-Key", fmt.Sprint(r.keys, "-1")}
		}
		headers := b.headers[key]
		r.clients.Go(func() {
			a := r.post(id, key, valueFor(key), headers...)
			b.mu.Lock()
			defer b.mu.Unlock()
			b.answers[key] = a
		})
		if i%20 == 19 { // macOS queues at most 128 new connections
			r.pause(id, 1)
		}
	}
	return b
}

// ended returns the answers so far, by key.
func (b *burst) ended() map[string]answer {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.answers)
}

func (b *burst) hasEnded() bool { return len(b.ended()) == b.size }

// with returns the keys whose writes have ended with one of some statuses so far.
func (b *burst) with(statuses ...int) (keys []string) {
	for key, a := range b.ended() {
		if slices.Contains(statuses, a.status) {
			keys = append(keys, key)
		}
	}
	return keys
}

func (b *burst) statuses() (all []int) {
	for _, a := range b.ended() {
		all = append(all, a.status)
	}
	slices.Sort(all)
	return all
}

const ownResult = "Several entries can be applied before any write is answered, so each write needs the result of its own entry."

// compareWithStore checks a burst's answers against a store that is up to date. The story tells the reader what the test did.
func (r *repair) compareWithStore(id int, b *burst, story string) {
	keys := map[int]string{} // by revision
	for key, a := range b.ended() {
		got := fmt.Sprintf("%s\nThe write of %s got a %d", story, key, a.status)
		switch stored := r.stored(id, key); a.status {
		case http.StatusOK:
			switch {
			case stored.status == http.StatusNotFound:
				r.explain("%s, but the key does not exist on n%d.", got, id)
			case stored.Value != valueFor(key):
				r.explain("%s, but n%d has the value %q instead of %q.", got, id, stored.Value, valueFor(key))
			case a.Key != key || a.Revision != stored.Revision:
				r.explain("%s with the key %q and the revision %d, but n%d has stored the revision %d.\n"+ownResult, got, a.Key, a.Revision, id, stored.Revision)
			case keys[a.Revision] != "":
				r.explain("%s with the revision %d, and so did the write of %s.\n"+ownResult, got, a.Revision, keys[a.Revision])
			}
			keys[a.Revision] = key
		case http.StatusTooManyRequests, http.StatusServiceUnavailable:
			if stored.status == http.StatusOK {
				r.explain("%s, and has happened anyway. Its client would retry it, and write twice.\n"+
					"This status promises that nothing was written. Once a write is on its way to the log, and may be committed, answer 200 or 504.", got)
			}
		case http.StatusGatewayTimeout, notSent, noResponse: // these promise nothing
		default:
			r.explain("%s. A valid new write that fails gets a 503 if it will never happen, and otherwise a 504.", got)
		}
	}
}
