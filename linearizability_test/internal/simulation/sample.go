package simulation

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"balsa/kv/backup"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

const samplePrefix = "sample"

// sample is a few keys and sessions that a scenario changes once, and then reads from a server that may have missed the
// changes. The clients' keys are no use for that, because the next write would replace a stale value.
type sample struct {
	w                         *world
	rng                       *rand.Rand
	changed, deleted, created history.Text
	closed, opened            uint64 // sessions
	revision                  uint64 // of the changed key

	// timeout limits each request that read, readAll and rewrite send.
	timeout time.Duration

	// writer is the client whose session the writes use, and last is the latest write.
	writer *client
	last   *routes.Operation
}

// newSample writes the old state.
func (w *world) newSample() *sample {
	prefix := history.Text(fmt.Sprintf("%s%d/", samplePrefix, w.samples.Add(1)))
	s := &sample{
		w: w, rng: w.source(), writer: w.newClient(0), timeout: requestTimeout,
		changed: prefix + "changed", deleted: prefix + "deleted", created: prefix + "created",
	}
	s.writer.request.Session, s.closed = s.openSession(w.leader), s.openSession(w.leader)
	s.write(w.leader, history.Input{Kind: history.Put, Key: s.changed, Value: "old"})
	s.write(w.leader, history.Input{Kind: history.Put, Key: s.deleted, Value: "old"})
	return s
}

// change writes the new state.
func (s *sample) change(at func() *process) {
	s.opened = s.openSession(at)
	s.w.insist("a session to be closed", at, func(ctx context.Context, p *process) bool {
		_, err := p.endpoint().Send(ctx, routes.Request{Method: http.MethodDelete, Path: fmt.Sprintf("/api/sessions/%d", s.closed)})
		return err == nil
	})
	s.write(at, history.Input{Kind: history.Put, Key: s.created, Value: "new"})
	s.write(at, history.Input{Kind: history.Delete, Key: s.deleted})
	s.overwrite(at)
}

// overwrite changes only one key, which is quicker.
func (s *sample) overwrite(at func() *process) {
	s.revision = s.write(at, history.Input{Kind: history.Put, Key: s.changed, Value: s.w.api.NewValue(s.rng)})
}

func (s *sample) openSession(at func() *process) (session uint64) {
	s.w.insist("a session to be opened", at, func(ctx context.Context, p *process) bool {
		session = s.w.openSession(ctx, p)
		return session != 0
	})
	return session
}

func (s *sample) write(at func() *process, in history.Input) (revision uint64) {
	possible := slices.DeleteFunc(routes.For(in.Kind), func(r routes.Route) bool { return r.RefusesSessions })
	s.last = s.w.api.Begin(pick(s.rng, possible...), in, s.writer.nextRequest())
	s.w.insist("a write to succeed", at, func(ctx context.Context, p *process) bool { return s.last.Send(ctx, p.endpoint()) })
	defer time.Sleep(time.Nanosecond) // with an equal timestamp, the next request would count as concurrent
	return s.last.End().Revision
}

// read reads keys through every route at the same time. The returned function waits for the responses, and reports
// whether all routes have answered.
func (s *sample) read(p *process, keys ...history.Text) (wait func() bool) {
	var all sync.WaitGroup
	var failed atomic.Bool
	for _, key := range keys {
		for _, in := range []history.Input{{Kind: history.Get, Key: key}, s.w.api.StaleRead(key)} {
			for _, route := range routes.For(in.Kind) {
				s.start(&all, func(ctx context.Context) {
					op := s.w.api.Begin(route, in, "")
					defer op.End()
					if !op.Send(ctx, p.endpoint()) {
						failed.Store(true)
					}
				})
			}
		}
	}
	return func() bool {
		all.Wait()
		return !failed.Load()
	}
}

// readBriefly reads the changed key, both alone and in a batch with a write. The requests time out before a partition
// ends. A server must then report the timeout, and not fall back on its own state.
func (s *sample) readBriefly(p *process) (wait func() bool) {
	brief := *s
	brief.timeout = 50 * time.Millisecond
	batch := []history.Input{{Kind: history.Put, Key: s.changed + "/other", Value: "other"}, {Kind: history.Get, Key: s.changed}}
	brief.start(new(sync.WaitGroup), func(ctx context.Context) {
		s.w.api.Batch(ctx, p.endpoint(), batch)
	})
	return brief.read(p, s.changed)
}

// fillCaches reads the old state, in case a layer of the process has a cache.
func (s *sample) fillCaches(p *process) { s.read(p, s.changed, s.deleted, s.created)() }

// readAll is like read, for everything that change has written.
func (s *sample) readAll(p *process) (wait func() bool) {
	var all sync.WaitGroup
	for _, method := range []string{http.MethodGet, http.MethodPut} {
		s.start(&all, func(ctx context.Context) { s.w.checkSession(ctx, p, method, s.opened, true) })
		s.start(&all, func(ctx context.Context) { s.w.checkSession(ctx, p, method, s.closed, false) })
	}
	s.start(&all, func(ctx context.Context) { s.checkBackup(ctx, p) })
	keys := s.read(p, s.changed, s.deleted, s.created)
	return func() bool {
		all.Wait()
		return keys()
	}
}

func (s *sample) checkBackup(ctx context.Context, p *process) {
	acknowledged := s.w.api.Revision()
	response, err := p.endpoint().Send(ctx, routes.Request{Path: "/api/backup"})
	if s.w.checkError(p.endpoint(), err); err != nil {
		return
	}
	if file, err := backup.NewReader(bytes.NewReader(response.Body)); err != nil {
		s.w.violation("n%d (GET /api/backup): %v", p.id, err)
	} else if file.Header.Revision < acknowledged {
		s.w.violation("n%d (GET /api/backup) returns revision %d, although %d was acknowledged before", p.id, file.Header.Revision, acknowledged)
	}
	s.w.seen.backupsChecked.Add(1)
}

// rewrite sends writes that would fail, or change nothing, in the old state. A server that consults its own
// state to save a log entry answers them wrongly. rewrite also repeats the last write of change.
func (s *sample) rewrite(p *process) (wait func()) {
	var all sync.WaitGroup
	for _, in := range []history.Input{
		{Kind: history.CompareAndSet, Key: s.changed, Expected: s.revision, Value: "newer"},
		{Kind: history.CompareAndSet, Key: s.deleted, Value: "newer"},
		{Kind: history.Delete, Key: s.created},
		{Kind: history.Put, Key: s.deleted, Value: "old"},
	} {
		for _, route := range routes.For(in.Kind) {
			s.start(&all, func(ctx context.Context) { s.w.api.Do(ctx, p.endpoint(), route, in) })
		}
	}
	s.start(&all, func(ctx context.Context) {
		if err := s.last.Repeat(ctx, p.endpoint()); err != nil {
			s.w.violation("%v", err)
		}
	})
	return all.Wait
}

// start sends a request in the background. The run waits for it even if the round ends early.
func (s *sample) start(group *sync.WaitGroup, request func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), s.timeout)
	group.Add(1)
	s.w.clients.Go(func() {
		defer group.Done()
		defer cancel()
		request(ctx)
	})
}
