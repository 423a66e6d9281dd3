package linearizability_test

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

// sample is a few keys that only the nemesis changes. The nemesis then reads them from nodes that may have missed the
// change. The other clients cannot test this: they move on to new keys, for which such a node has no outdated value.
type sample struct {
	*testRun
	changes int
	// endWatches ends the watches that were started after each change.
	endWatches []context.CancelFunc
}

const samplePrefix = "sample/"

// The first key is overwritten, and the other two take turns at being deleted.
var sampleKeys = []history.Text{samplePrefix + "changed", samplePrefix + "even", samplePrefix + "odd"}

func (s *testRun) newSample() *sample { return &sample{testRun: s} }

// change writes or deletes each key through the current leader, retrying until it succeeds, and starts new watches.
func (s *sample) change() {
	s.t.Helper()
	s.changes++
	for i, key := range sampleKeys {
		in := history.Input{Kind: history.Put, Key: key, Value: history.Text(fmt.Sprint("change ", s.changes))}
		if i == 1+s.changes%2 {
			in = history.Input{Kind: history.Delete, Key: key}
		}
		for end := time.Now().Add(readyTimeout); ; load.Pause(s.t.Context(), 20*time.Millisecond) {
			leader := s.routes.endpoint(s.waitForLeader())
			if s.routes.do(s.t.Context(), leader, routes.RandomRoute(s.rng, in.Kind), in).Outcome == history.OK {
				break
			}
			if time.Now().After(end) {
				s.t.Fatalf("%v does not succeed within %v", in, readyTimeout)
			}
		}
	}
	s.watch()
}

// watch uses the Go client to watch the keys on each node, for the next three changes. This covers a case that busy keys
// do not: a node fails before its watch has received any change.
func (s *sample) watch() {
	ctx, cancel := context.WithCancel(s.routes.ctx)
	if s.endWatches = append(s.endWatches, cancel); s.changes > 3 {
		s.endWatches[s.changes-4]()
	}
	for _, p := range s.nodes {
		if !p.started {
			continue
		}
		for _, updates := range []iter.Seq2[client.Update, error]{p.client.Watch(ctx, []byte(samplePrefix), 0), p.client.Follow(ctx, []byte(samplePrefix))} {
			s.routes.running.Go(func() {
				if err := s.routes.CheckUpdates(samplePrefix, updates); err != nil {
					s.routes.wrong.CompareAndSwap(nil, new(fmt.Errorf("n%d (a watch of the Go client): %w", p.ID, err)))
				}
			})
		}
	}
}

// ask waits until nodes listen, and reads the keys from them through every route. They need not answer.
func (s *sample) ask(nodes ...*process) {
	var reads sync.WaitGroup
	defer reads.Wait()
	for _, p := range nodes {
		for end := time.Now().Add(readyTimeout); p.Running() && time.Now().Before(end); load.Pause(s.t.Context(), s.load.pause/2) {
			if status, err := p.status(s.t.Context()); err == nil && status.State != "starting" {
				break
			}
		}
		n := s.routes.endpoint(p)
		n.Timeout = readTimeout
		for _, route := range routes.For(history.Get) {
			reads.Go(func() {
				for _, key := range sampleKeys {
					s.routes.do(s.t.Context(), n, route, history.Input{Kind: history.Get, Key: key})
				}
			})
		}
	}
}
