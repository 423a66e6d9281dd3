package api

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"balsa/api/internal/httpserver"
	"balsa/api/wire"
)

const (
	// smallBody is the length up to which a body needs no space in the budget, so that
	// large bodies never prevent small ones. Each connection needs more memory than that.
	smallBody = 4 << 10
	// stallTime is how long a client may make no progress while others need its memory.
	stallTime = time.Second
	// partSize is the length of the parts in which a large body is sent. Each part that the
	// client has accepted is progress.
	partSize = httpserver.PartSize
	// operationSize is what an operation of a batch or a transaction counts in addition to its
	// text, which can be much shorter than the structures that it becomes.
	operationSize = 256
	// reservedForWaiters is the memory for lists of the waiters for a lock, when data has filled the
	// budget. A client cannot take a lock without that list.
	reservedForWaiters = 1 << 20
)

// memory is the budget for the bodies that clients send and receive at the same time.
//
// The client decides how long its body needs the memory. So if there is too little, the client
// that has made no progress for longest loses its request. The new request is rejected only if
// all clients make progress.
type memory struct {
	limit int64

	// Hardly anything is allocated while mu is locked. The garbage collector could suspend
	// the goroutine for that, while others wait for the lock with their bodies in memory.
	mu     sync.Mutex
	used   int64
	bodies []*bodyInFlight
}

// bodyInFlight is a body on its way from or to a client. Its owner must call end.
type bodyInFlight struct {
	memory *memory
	w      http.ResponseWriter
	// receiving is true for the body of a request.
	receiving bool
	// size is the length of the part of the body that is in memory.
	size int64

	// The following fields are protected by memory.mu. used is the share in memory.used. It
	// is 0 if the body is not in memory.bodies.
	used int64
	// progress is when the body began to wait for the client. It is zero if it does not
	// wait.
	progress    time.Time
	interrupted bool
}

// advance records progress of the client, and that n more bytes of the body are in memory. more
// reports whether the body continues to wait for the client. It returns a problem if there
// is no space for the bytes.
func (t *bodyInFlight) advance(n int, more bool) *problem {
	if t.size+int64(n) > smallBody && !t.memory.add(t, int64(n), more) {
		return tooManyLargeBodies()
	}
	t.size += int64(n)
	return nil
}

// reserveOperations makes space for the decoded form of a batch or a transaction, which has at most that many objects.
func (t *bodyInFlight) reserveOperations(body []byte, objects int) *problem {
	return t.advance(operationSize*min(bytes.Count(body, []byte("{")), objects), false)
}

func tooManyLargeBodies() *problem {
	return newProblem(wire.Busy, "too many large requests and responses at the same time; try again in a moment")
}

// add reports whether there is space for n more bytes of a large body.
func (m *memory) add(t *bodyInFlight, n int64, more bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t.interrupted {
		return false
	}
	t.progress = time.Time{}
	needed := t.size + n - t.used
	// Another node may have accepted a value that exceeds the whole budget. It can be read alone.
	for needed > 0 && m.used+needed > m.limit && (n <= m.limit || m.used > t.used) {
		if !m.interruptStalled() {
			return false
		}
	}
	if t.used == 0 {
		m.bodies = append(m.bodies, t)
	}
	m.used += needed
	t.used += needed
	if more {
		t.progress = time.Now()
	}
	return true
}

// interruptStalled interrupts the body whose client has made no progress for longest. It returns
// false if none has stalled.
func (m *memory) interruptStalled() bool {
	var stalled *bodyInFlight
	for _, t := range m.bodies {
		if !t.progress.IsZero() && (stalled == nil || t.progress.Before(stalled.progress)) {
			stalled = t
		}
	}
	if stalled == nil || time.Since(stalled.progress) < stallTime {
		return false
	}
	// The current read or write of the owner fails, which frees the memory in a moment.
	m.remove(stalled)
	stalled.interrupted = true
	connection, past := http.NewResponseController(stalled.w), time.Unix(1, 0)
	if stalled.receiving {
		_ = connection.SetReadDeadline(past) // the client still gets a response
	} else {
		_ = connection.SetWriteDeadline(past)
	}
	return true
}

func (m *memory) remove(t *bodyInFlight) {
	if i := slices.Index(m.bodies, t); i >= 0 {
		m.bodies = slices.Delete(m.bodies, i, i+1)
	}
	m.used -= t.used
	t.used = 0
}

// end frees the memory. It may be called more than once.
func (t *bodyInFlight) end() {
	if t.size > smallBody {
		t.memory.mu.Lock()
		defer t.memory.mu.Unlock()
		t.memory.remove(t)
	}
}

// Write sends a part of the response.
func (t *bodyInFlight) Write(data []byte) (sent int, err error) {
	for sent < len(data) {
		n, err := t.w.Write(data[sent:min(len(data), sent+partSize)])
		sent += n
		if err != nil {
			return sent, err
		}
		if problem := t.advance(0, true); problem != nil {
			return sent, problem
		}
	}
	return sent, nil
}

// respond sends a response with its contents, which need size bytes of memory until the client
// has received them.
func (h *handler) respond(w http.ResponseWriter, size int, send func(io.Writer)) {
	h.respondWithReserve(w, size, nil, send)
}

// respondWithReserve does the same, and uses a second budget, if not nil, when the usual one is full.
func (h *handler) respondWithReserve(w http.ResponseWriter, size int, reserve *memory, send func(io.Writer)) {
	if size <= smallBody { // the usual case needs no bodyInFlight
		w.WriteHeader(http.StatusOK)
		send(w)
		return
	}
	t := &bodyInFlight{memory: &h.memory, w: w}
	defer t.end()
	problem := t.advance(size, true)
	if problem != nil && reserve != nil {
		t.memory = reserve
		problem = t.advance(size, true)
	}
	if problem != nil {
		w.Header().Del("ETag") // these two belong to the value
		w.Header().Del("Content-Length")
		writeProblem(w, problem)
		return
	}
	w.WriteHeader(http.StatusOK) // send may write nothing
	send(t)
}
