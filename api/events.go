package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
	"unsafe"

	"balsa/api/access"
	"balsa/api/internal/httpserver"
	"balsa/api/wire"
	"balsa/kv/changes"
)

const (
	// eventTimeout is how long a client may take to receive an event, or the first part of a long one.
	eventTimeout = 30 * time.Second
	// maxRead is the size of the changes after which those of no further revision are read.
	// They are sent first, so a slow client needs no more memory.
	maxRead = 64 << 10
	// maxWatchReads limits the watches that have read changes, and not counted them yet. Hundreds could
	// otherwise wait for a lock or for the garbage collector, each with a whole transaction.
	maxWatchReads = 4
	// allReads is shared by the watches that are behind, so many of them read less than maxRead.
	allReads = 32 * maxRead
	// scarceRead replaces maxRead while the budget for bodies is half full. So few changes usually
	// need no space in it, and any number of watches can catch up at the same time.
	scarceRead = smallBody / 4
)

// watchResponse is the response to one request of GET /api/watch.
type watchResponse struct {
	*handler
	store      Store
	selection  changes.Selection
	watcher    *changes.Watcher
	r          *http.Request
	w          http.ResponseWriter
	connection *http.ResponseController
	// body sends the changes of the last call of read.
	body bodyInFlight
	// full reports whether that call has reached its limit, so that there may be more changes.
	full bool
	// eventSource: see event_source.go.
	eventSource bool
	// behind is why this node may lack changes, or nil. It ends the watch when the client has
	// got all that the node has.
	behind error
}

// confirm sets behind: see [confirmations.confirm].
func (response *watchResponse) confirm(maxAge time.Duration) {
	ctx, cancel := context.WithCancelCause(response.r.Context())
	defer cancel(nil)
	defer context.AfterFunc(httpserver.ConnectionOf(response.r).Server, func() { cancel(changes.ErrClosed) })()
	switch err := response.confirmations.confirm(ctx, response.store, maxAge); {
	case err == nil:
	case errors.Is(context.Cause(ctx), changes.ErrClosed):
		response.behind = changes.ErrClosed
	default:
		p := response.readFailed(err)
		response.behind = newProblem(p.Type, "this node may lack changes, so continue on another one: "+p.Detail)
	}
}

// refuse answers a valid request that this node cannot serve. An EventSource would not show the
// problem to its page, and never connect again, so it gets an event.
func (response *watchResponse) refuse(in *watchInput, err error) {
	p := response.readFailed(err)
	if in.Wait.isSet || !response.eventSource && !reconnects(response.r) {
		writeProblem(response.w, p)
		return
	}
	response.w.Header().Set("Content-Type", eventStream)
	p.closeIfUnable(response.w.Header())
	var event bytes.Buffer
	response.writeEvent(&event, wire.EventEnd, 0, p)
	response.writeFinalID(&event, p.Status)
	_, _ = event.WriteTo(response.w) // fails if the client has disconnected
}

// read returns the next changes. The caller must call body.end when it has sent them. It
// checks the right of the client each time, because a watch can outlive it.
func (response *watchResponse) read() (found []changes.Change, revision uint64, err error) {
	response.body = bodyInFlight{memory: &response.memory, w: response.w}
	client, denied := authorize(response.config.Access, response.r, access.Read)
	if denied != nil {
		return nil, 0, denied
	}
	if err := checkSelection(client, response.selection); err != nil {
		return nil, 0, err
	}
	response.watchReads <- struct{}{}
	defer func() { <-response.watchReads }()
	limit := response.readLimit()
	if found, revision, err = response.watcher.Read(limit); err != nil {
		return nil, 0, err
	}
	if len(found) == 0 && response.behind != nil {
		return nil, 0, response.behind
	}
	length := 0
	for _, c := range found {
		length += len(c.Key) + len(c.Value)
	}
	const changeSize = int(unsafe.Sizeof(changes.Change{}))
	response.full = length+len(found)*changeSize >= limit
	if problem := response.body.advance(length+cap(found)*changeSize, true); problem != nil {
		return nil, 0, problem
	}
	detach(found, length)
	return found, revision, nil
}

func (response *watchResponse) readLimit() int {
	m := &response.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.used > m.limit/2 {
		return scarceRead
	}
	return max(min(maxRead, allReads/int(1+response.catchUp.behind.Load())), scarceRead)
}

// detach replaces keys and values, whose total length is given, with copies. They refer to log entries,
// which share their memory with others, so a slow client of a few bytes would keep megabytes.
func detach(found []changes.Change, length int) {
	copies := make([]byte, 0, length)
	keep := func(b []byte) []byte {
		copies = append(copies, b...)
		return copies[len(copies)-len(b):]
	}
	for i := range found {
		c := &found[i]
		if c.Key = keep(c.Key); c.Value != nil {
			c.Value = keep(c.Value)
		}
	}
}

// poll waits for a change, and sends one JSON document.
func (response *watchResponse) poll(wait time.Duration) {
	// The limits of other requests could end this one.
	_ = response.connection.SetReadDeadline(time.Time{})
	_ = response.connection.SetWriteDeadline(time.Now().Add(wait + confirmTimeout + eventTimeout))
	timeout := time.NewTimer(wait)
	defer timeout.Stop()
	checks := time.NewTicker(wire.MarkInterval)
	defer checks.Stop()
	for last := wait == 0; !response.sendDocument(last); {
		select {
		case <-response.watcher.Ready():
		case <-checks.C:
			response.confirm(wire.MarkInterval / 2)
		case <-timeout.C:
			response.confirm(0)
			last = true
		case <-httpserver.ConnectionOf(response.r).Server.Done():
			last = true
		case <-response.r.Context().Done():
			return
		}
	}
}

// sendDocument sends the changes, or a problem. If there are none, it sends a document
// without changes only if this is the last attempt. It reports whether it has sent anything.
func (response *watchResponse) sendDocument(last bool) bool {
	found, revision, err := response.read()
	defer response.body.end()
	if err != nil {
		writeProblem(response.w, response.readFailed(err))
		return true
	}
	if len(found) == 0 && !last {
		return false
	}
	response.w.Header().Set("Content-Type", "application/json")
	out := newJSONStream(&response.body)
	defer out.end()
	writeChanges(&out, revision, found, true)
	return true
}

// stream sends server-sent events until the client disconnects or the server stops.
func (response *watchResponse) stream() {
	response.w.Header().Set("Content-Type", eventStream)
	response.w.Header().Set("X-Accel-Buffering", "no") // otherwise nginx collects events
	// A stream ends only with a problem, and then it is too late for problem.closeIfUnable.
	response.w.Header().Set("Connection", "close")
	if response.r.Method == http.MethodHead {
		return
	}
	_ = response.connection.SetReadDeadline(time.Time{})
	marks := time.NewTicker(wire.MarkInterval)
	defer marks.Stop()
	// A client that has received no event can only continue after a mark.
	mark, stopping := true, false
	hasMore := false
	defer func() { response.catchUp.pace(hasMore, false) }()
	for response.sendEvents(mark, stopping) {
		response.catchUp.pace(hasMore, response.full)
		mark, hasMore = false, response.full
		if response.behind != nil {
			continue // with the rest of the changes, or the end
		}
		select {
		case <-response.watcher.Ready():
		case <-marks.C:
			response.confirm(wire.MarkInterval / 2)
			mark = true
		case <-httpserver.ConnectionOf(response.r).Server.Done():
			mark, stopping = true, true
		case <-response.r.Context().Done():
			return
		}
	}
}

// sendEvents sends the next changes, and then a mark if one is due. If the server is
// stopping or the watch has failed, it also sends the final event. It reports whether the
// stream continues.
func (response *watchResponse) sendEvents(mark, stopping bool) bool {
	found, revision, err := response.read()
	defer response.body.end()
	if len(found) == 0 && !mark && !stopping && err == nil {
		return true
	}
	_ = response.connection.SetWriteDeadline(time.Now().Add(eventTimeout))
	events := newJSONStream(&response.body)
	response.writeChangeEvents(&events, found)
	if mark && err == nil && response.behind == nil {
		response.writeEvent(events.Buffer, wire.EventMark, revision, wire.Changes{Revision: revision})
	}
	if stopping {
		err = changes.ErrClosed
	}
	if err != nil {
		response.writeEvent(events.Buffer, wire.EventEnd, 0, response.readFailed(err))
	}
	return events.end() && response.connection.Flush() == nil && err == nil
}

// writeChangeEvents writes one event for each revision.
func (response *watchResponse) writeChangeEvents(events *jsonStream, found []changes.Change) {
	for len(found) > 0 {
		revision, n := found[0].Revision, 1
		for n < len(found) && found[n].Revision == revision {
			n++
		}
		events.number("id: ", revision)
		events.WriteString("\ndata: ")
		writeChanges(events, revision, found[:n], false)
		events.WriteByte('\n')
		response.writeClusterID(events.Buffer, revision)
		found = found[n:]
	}
}

// writeChanges writes a line with a [wire.Changes].
func writeChanges(out *jsonStream, revision uint64, found []changes.Change, withRevisions bool) {
	out.number(`{"revision":`, revision)
	out.WriteString(`,"changes":[`)
	for i, c := range found {
		if i > 0 {
			out.WriteByte(',')
		}
		out.WriteByte('{')
		if withRevisions {
			out.number(`"revision":`, c.Revision)
			out.WriteByte(',')
		}
		out.keyValue(c.Key, c.Value)
		if c.Deleted {
			out.WriteString(`,"deleted":true`)
		}
		if c.Expired {
			out.WriteString(`,"expired":true`)
		}
		out.optional(`,"session":`, c.Session)
		out.ttl(time.Duration(c.TTLMillis) * time.Millisecond)
		out.WriteByte('}')
	}
	out.WriteString("]}\n")
}

// writeEvent writes a server-sent event without changes. The ID is optional.
func (response *watchResponse) writeEvent(events *bytes.Buffer, name string, id uint64, data any) {
	fmt.Fprintf(events, "event: %s\n", name)
	if id != 0 {
		fmt.Fprintf(events, "id: %d\n", id)
	}
	events.WriteString("data: ")
	encoder := json.NewEncoder(events)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(data); err != nil {
		panic(err) // events have only strings, numbers and booleans
	}
	events.WriteByte('\n')
	if id != 0 {
		response.writeClusterID(events, id)
	}
}
