package linearizability_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

// routeClients use every route for keys, because the clients of package torture use only the routes of the Go client.
type routeClients struct {
	*routes.Clients
	recorder, events *history.Recorder
	pause            time.Duration
	transport        *http.Transport
	ctx              context.Context // ends when the clients stop
	cancel           context.CancelFunc
	running          sync.WaitGroup
	// wrong is the first violation that the history does not show.
	wrong atomic.Pointer[error]
}

// startRouteClients starts two clients per node, one of which only reads. A further client lists keys on any node.
// If there are read-modify-write routes, each node gets two more clients for them.
func (s *testRun) startRouteClients(seed uint64) *routeClients {
	r := &routeClients{
		recorder: s.run.Recorder().Sibling(), events: s.run.Recorder(), pause: s.load.pause,
		transport: &http.Transport{TLSClientConfig: s.secrets.client, MaxIdleConnsPerHost: len(routes.All)},
	}
	r.Clients = routes.NewClients(r.recorder, func(n routes.Node, err error) {
		if errors.Is(err, routes.ErrImpossible) {
			r.wrong.CompareAndSwap(nil, new(fmt.Errorf("n%d: %w", n.ID, err)))
		}
	})
	r.ctx, r.cancel = context.WithCancel(s.t.Context())
	for i, p := range slices.Repeat(s.nodes, 2) {
		n := r.endpoint(p)
		r.running.Go(func() { r.use(r.ctx, n, rand.New(rand.NewPCG(seed, uint64(i))), i < len(s.nodes)) })
		if len(routes.Updates) > 0 {
			r.running.Go(func() { r.update(n, rand.New(rand.NewPCG(seed, uint64(i)))) })
		}
	}
	lister := s.newClient()
	r.running.Go(func() {
		defer lister.Close()
		for rng := rand.New(rand.NewPCG(seed, 0)); r.ctx.Err() == nil; load.Pause(r.ctx, 2*r.pause) {
			r.ListExactly(r.ctx, lister, r.RandomKey(rng, 1))
		}
	})
	r.putWithoutSessions(s, rand.New(rand.NewPCG(seed, 1)))
	return r
}

// putWithoutSessions starts a client like that of "balsa put". It must not repeat a write whose response is lost.
func (r *routeClients) putWithoutSessions(s *testRun, rng *rand.Rand) {
	c, err := client.New(client.Config{
		Addresses:       s.addresses(),
		TLS:             s.secrets.client,
		Token:           s.secrets.token,
		Timeout:         s.load.timeout,
		WithoutSessions: true,
	})
	if err != nil {
		s.t.Fatal(err)
	}
	r.running.Go(func() {
		defer c.Close()
		for ; r.ctx.Err() == nil; load.Pause(r.ctx, r.pause) {
			var puts sync.WaitGroup
			for i := range 1 + rng.IntN(3) { // concurrent writes share a batch, and the second is a transaction
				key, value := r.RandomKey(rng, 2), r.NewValue(rng)
				puts.Go(func() { r.PutWith(r.ctx, c, key, value, i == 1) })
			}
			puts.Wait()
		}
	})
}

func (r *routeClients) endpoint(p *process) routes.Node {
	scheme := "https://"
	if p.secrets.client == nil {
		scheme = "http://"
	}
	return routes.Node{ID: uint64(p.ID), URL: scheme + p.API, Token: p.secrets.token, Transport: r.transport}
}

// readTimeout is short, so that a node that is cut off gives up on each read quickly and receives many reads.
const readTimeout = 50 * time.Millisecond

// use is one client.
func (r *routeClients) use(ctx context.Context, n routes.Node, rng *rand.Rand, onlyReads bool) {
	for ; ctx.Err() == nil; load.Pause(ctx, r.pause) {
		in := r.RandomOperation(rng, r.RandomKey(rng, 2))
		if onlyReads {
			in, n.Timeout = history.Input{Kind: history.Get, Key: in.Key}, readTimeout
		} else if rng.IntN(10) == 0 {
			in = r.StaleRead(in.Key)
		}
		r.do(ctx, n, routes.RandomRoute(rng, in.Kind), in)
	}
}

// update is one client of the read-modify-write routes. All of these clients send at the same moments, so that their
// requests overlap even on a fast machine.
func (r *routeClients) update(n routes.Node, rng *rand.Rand) {
	interval := 4 * r.pause
	for ; r.ctx.Err() == nil; load.Pause(r.ctx, time.Until(time.Now().Truncate(interval).Add(interval))) {
		ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
		if rng.IntN(4) == 0 {
			r.PutBetweenUpdates(ctx, n, rng)
		} else {
			r.Update(ctx, n, rng, "")
		}
		cancel()
	}
}

func (r *routeClients) do(ctx context.Context, n routes.Node, route routes.Route, in history.Input) history.Output {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return r.Do(ctx, n, route, in)
}

// waitForAllRoutes waits until each route has answered. The clients may be nil.
func (r *routeClients) waitForAllRoutes(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), extraTime)
	defer cancel()
	isSilent := func(route string) bool { return r.Answers()[route] == 0 }
	for r != nil && slices.ContainsFunc(routes.Names(), isSilent) && r.wrong.Load() == nil {
		if load.Pause(ctx, 20*time.Millisecond); ctx.Err() != nil {
			t.Fatalf("some routes never answer:\n%s", describeAnswers(r.Answers()))
		}
	}
}

func (r *routeClients) stop() {
	r.cancel()
	r.running.Wait()
	r.transport.CloseIdleConnections()
}

// check returns an error if a response is wrong. The clients may be nil.
func (r *routeClients) check(ctx context.Context) (h history.History, verdict history.Verdict, err error) {
	if r == nil {
		return h, verdict, nil
	}
	for _, h = range slices.Insert(r.UpdateHistories(), 0, routes.WithoutImpliedReads(r.recorder.History())) {
		h.Events = r.events.History().Events
		if verdict = history.Check(ctx, h, 3*time.Minute); verdict.Result != history.Linearizable {
			err = errors.New(verdict.String())
			break
		}
	}
	if wrong := r.wrong.Load(); wrong != nil {
		err = errors.Join(*wrong, err)
	}
	return h, verdict, errors.Join(err, r.CheckLists())
}

func describeAnswers(answers map[string]int) string {
	var lines []string
	for _, route := range routes.Names() {
		lines = append(lines, fmt.Sprintf("%6d answers from %s", answers[route], route))
	}
	return strings.Join(lines, "\n")
}
