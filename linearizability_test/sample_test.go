package linearizability_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

// sample is a few keys that change only when a nemesis says so. It then asks the nodes that may have missed the
// change. The other clients move on to new keys, of which such a node has no outdated value.
type sample struct {
	*testRun
	changes int
}

// The first key is overwritten, and the other two take turns at being deleted.
var sampleKeys = []history.Text{"sample/changed", "sample/even", "sample/odd"}

func (s *testRun) newSample() *sample { return &sample{testRun: s} }

// change writes each key, through any node that accepts that.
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
}

// ask waits until nodes listen, and reads the keys from them through every route. It reports whether all have
// answered some of the reads.
func (s *sample) ask(nodes ...*process) (answered bool) {
	answered = true
	for _, p := range nodes {
		n := s.routes.endpoint(p)
		n.Timeout = readTimeout
		for end := time.Now().Add(readyTimeout); p.Running() && time.Now().Before(end); load.Pause(s.t.Context(), 5*time.Millisecond) {
			if status, err := p.status(s.t.Context()); err == nil && status.State != "starting" {
				break
			}
		}
		var reads sync.WaitGroup
		var hasAnswered atomic.Bool
		for _, route := range routes.For(history.Get) {
			reads.Go(func() {
				for _, key := range sampleKeys {
					if s.routes.do(s.t.Context(), n, route, history.Input{Kind: history.Get, Key: key}).Outcome == history.OK {
						hasAnswered.Store(true)
					}
				}
			})
		}
		reads.Wait()
		answered = answered && hasAnswered.Load()
	}
	return answered
}
