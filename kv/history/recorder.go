package history

import (
	"slices"
	"sync"
	"time"
)

// Recorder records a history while a test runs. All methods may be called concurrently;
// each locks a mutex and reads the clock.
type Recorder struct {
	start time.Time

	mu      sync.Mutex
	history History
}

// NewRecorder starts a recording. Its times are relative to this moment.
func NewRecorder() *Recorder { return &Recorder{start: time.Now()} }

// Sibling starts a separate recording whose times are relative to the same moment. Use
// it to check and discard one part of a test while the rest continues.
func (r *Recorder) Sibling() *Recorder { return &Recorder{start: r.start} }

// now returns the time since the start of the recording, from the monotonic clock.
func (r *Recorder) now() int64 { return int64(time.Since(r.start)) }

// Pending is an operation that has not ended yet.
type Pending struct {
	recorder *Recorder
	index    int
}

// Begin records that a client sends a request to a node. Call it before sending the
// request. The outcome is unknown until [Pending.End] is called, so an operation that
// never ends may have any effect.
func (r *Recorder) Begin(client int, node uint64, in Input) Pending {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Operations = append(r.history.Operations, Operation{
		Client: client, Node: node, Input: in, Output: Output{Outcome: Unknown}, Call: r.now(),
	})
	return Pending{recorder: r, index: len(r.history.Operations) - 1}
}

// End records the response. Call it once, after the response has arrived.
func (p Pending) End(out Output) {
	returned := p.recorder.now()
	p.recorder.mu.Lock()
	defer p.recorder.mu.Unlock()
	op := &p.recorder.history.Operations[p.index]
	op.Output, op.Return = out, returned
}

// Amend replaces the request, if the response shows that the store did only a part of it. For
// example, a get-and-delete that finds no key is only a read.
func (p Pending) Amend(in Input) {
	p.recorder.mu.Lock()
	defer p.recorder.mu.Unlock()
	p.recorder.history.Operations[p.index].Input = in
}

// AnsweredBy records the name of the node that answered the request.
func (p Pending) AnsweredBy(node string) {
	p.recorder.mu.Lock()
	defer p.recorder.mu.Unlock()
	p.recorder.history.Operations[p.index].NodeName = node
}

// Annotate records an event of the given source, such as "killed", "leader of term 4"
// or "network cut". The event lasts until end is called; without that call, it has no
// duration.
func (r *Recorder) Annotate(source, text string) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, index := r.now(), len(r.history.Events)
	r.history.Events = append(r.history.Events, Event{Source: source, Text: text, Start: now, End: now})
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.history.Events[index].End = r.now()
	}
}

// History returns a copy of everything recorded so far. The recording continues.
func (r *Recorder) History() History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return History{
		Operations: slices.Clone(r.history.Operations),
		Events:     slices.Clone(r.history.Events),
	}
}
