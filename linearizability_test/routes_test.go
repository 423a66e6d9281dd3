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
	"time"

	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

// startRouteClients adds clients that use every route for keys, because those of package torture use only the
// routes of the Go client. stop waits until each route has answered.
func (s *testRun) startRouteClients(seed uint64) (stop func()) {
	s.routeHistory = s.run.Recorder().Sibling()
	clients := routes.NewClients(s.routeHistory, func(n routes.Node, err error) {
		if errors.Is(err, routes.ErrMalformed) {
			s.t.Errorf("n%d: %v", n.ID, err)
		}
	})
	transport, scheme := &http.Transport{TLSClientConfig: secrets.client}, "https://"
	if secrets.client == nil {
		scheme = "http://"
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	for i, p := range slices.Repeat(s.nodes, 2) {
		n := routes.Node{ID: uint64(p.ID), URL: scheme + p.address(), Token: secrets.token, Transport: transport}
		running.Go(func() { useRoutes(ctx, clients, n, rand.New(rand.NewPCG(seed, uint64(i))), i < len(s.nodes)) })
	}
	return func() {
		waiting, giveUp := context.WithTimeout(ctx, extraTime)
		defer giveUp()
		for len(clients.Answers()) < len(routes.All) && waiting.Err() == nil && !s.t.Failed() {
			load.Pause(waiting, 20*time.Millisecond)
		}
		cancel()
		running.Wait()
		transport.CloseIdleConnections()
		if answers := clients.Answers(); len(answers) < len(routes.All) && !s.t.Failed() {
			s.t.Errorf("this run proves nothing about some routes:\n%s", describeAnswers(answers))
		}
	}
}

// useRoutes is one client. One that only reads gives up early, so that a node that is cut off gets many requests.
func useRoutes(ctx context.Context, clients *routes.Clients, n routes.Node, rng *rand.Rand, onlyReads bool) {
	for ; ctx.Err() == nil; load.Pause(ctx, 10*time.Millisecond) {
		in, timeout := clients.RandomOperation(rng, clients.RandomKey(rng, 2)), 5*time.Second
		if onlyReads {
			in, timeout = history.Input{Kind: history.Get, Key: in.Key}, 50*time.Millisecond
		} else if rng.IntN(10) == 0 {
			in = clients.StaleRead(in.Key)
		}
		attempt, cancel := context.WithTimeout(ctx, timeout)
		clients.Do(attempt, n, routes.RandomRoute(rng, in.Kind), in)
		cancel()
	}
}

// checkRoutes checks the history of these clients, if the run had them.
func (s *testRun) checkRoutes() *failure {
	if s.routeHistory == nil {
		return nil
	}
	h := s.routeHistory.History()
	h.Events = s.run.Recorder().History().Events
	if verdict := history.Check(s.t.Context(), h, 3*time.Minute); verdict.Result != history.Linearizable {
		return &failure{verdict.String(), h, verdict, s.logs()}
	}
	return nil
}

func describeAnswers(answers map[string]int) string {
	var lines []string
	for _, route := range routes.All {
		lines = append(lines, fmt.Sprintf("%6d answers from %s", answers[route.Name], route.Name))
	}
	return strings.Join(lines, "\n")
}
