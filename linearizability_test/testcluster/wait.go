package testcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"balsa/api/wire"
)

// Timeout is how long a test waits for something that must happen. It is long because the machine may be busy.
const Timeout = time.Minute

// Eventually waits until try returns nil. After [Timeout], it ends the context of try, and fails the test.
func Eventually(t testing.TB, what string, try func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Timeout) // t.Context has ended during a cleanup
	defer cancel()
	for err := try(ctx); err != nil; err = try(ctx) {
		if time.Sleep(20 * time.Millisecond); ctx.Err() != nil {
			t.Fatalf("waited in vain for %v: %s: %v", Timeout, what, err)
		}
	}
}

// Until is [Eventually] for a condition that has no error to report.
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Eventually(t, what, func(context.Context) error {
		if !holds() {
			return errors.New("the condition is false")
		}
		return nil
	})
}

// Request returns the body of the response. It is an error if the status reports no success.
func Request(ctx context.Context, method, url, content string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(content))
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, err
}

// Status asks the node at an API address for its view of the cluster, without TLS or a token.
func Status(ctx context.Context, api string) (status wire.ClusterStatus, err error) {
	body, err := Request(ctx, http.MethodGet, "http://"+api+"/api/cluster", "")
	if err == nil {
		err = json.Unmarshal(body, &status)
	}
	return status, err
}

// Ready returns nil if the node at an API address passes /readyz, without TLS.
func Ready(ctx context.Context, api string) error {
	_, err := Request(ctx, http.MethodGet, "http://"+api+"/readyz", "")
	return err
}

// AwaitReady waits until each node has been [Ready]. The test fails at once if one has exited.
func AwaitReady(nodes ...*Node) {
	for _, n := range nodes {
		n.t.Helper()
		Eventually(n.t, fmt.Sprintf("node %d is ready", n.ID), func(ctx context.Context) error {
			if !n.Running() {
				n.t.Fatalf("node %d has exited", n.ID)
			}
			return Ready(ctx, n.API)
		})
	}
}

// AwaitLeader returns the node that has led the highest term according to its log, and the others. It needs
// no API, so it also works for replicas.
func AwaitLeader[N interface{ Output() *Output }](t testing.TB, nodes []N) (leader N, others []N) {
	t.Helper()
	var terms []int
	Until(t, "a node has logged that it leads", func() bool {
		terms = nil
		for _, n := range nodes {
			terms = append(terms, n.Output().HighestTerm(IsLeader))
		}
		return slices.Max(terms) > 0
	})
	i := slices.Index(terms, slices.Max(terms))
	return nodes[i], slices.Concat(nodes[:i], nodes[i+1:])
}

// Await waits until the output contains a text.
func (o *Output) Await(t testing.TB, text string) {
	t.Helper()
	Until(t, "the output contains "+strconv.Quote(text), func() bool { return strings.Contains(o.String(), text) })
}

// IsLeader is what a node logs when it has won an election.
const IsLeader = "raft: is leader"

// HighestTerm returns the highest term that a node has logged with a message, or 0.
func (o *Output) HighestTerm(message string) (highest int) {
	for _, m := range regexp.MustCompile(message+`.*\bterm=(\d+)`).FindAllStringSubmatch(o.String(), -1) {
		term, _ := strconv.Atoi(m[1])
		highest = max(highest, term)
	}
	return highest
}
