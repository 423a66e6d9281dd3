package routes

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"balsa/cmd/balsa/balsatest"
	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

// changing changes each request, so that a correct node behaves like one with a bug.
type changing struct {
	next   http.RoundTripper
	change func(url.Values, http.Header)
}

func (c changing) RoundTrip(r *http.Request) (*http.Response, error) {
	query := r.URL.Query()
	c.change(query, r.Header)
	r.URL.RawQuery = query.Encode()
	return c.next.RoundTrip(r)
}

func ignoring(name string) func(url.Values, http.Header) {
	return func(query url.Values, header http.Header) {
		query.Del(name)
		header.Del(name)
	}
}

func startNode(t *testing.T) (*balsatest.Cluster, Node) {
	level.CI(t)
	transport := new(http.Transport)
	t.Cleanup(transport.CloseIdleConnections)
	cluster := balsatest.Start(t, 1)
	return cluster, Node{ID: 1, URL: "http://" + cluster.Addresses()[0], Transport: transport}
}

// A parameter counts as checked as soon as a client sends it, so its client must notice if it has the wrong effect.
func TestRoutesNoticeWrongEffectsOfParameters(t *testing.T) {
	_, n := startNode(t)
	const wrongResult = "a response is wrong"
	for _, c := range []struct {
		route  string
		change func(url.Values, http.Header)
		want   string
	}{
		{"GET /api/kv?after=", func(q url.Values, _ http.Header) { q.Set("after", q.Get("after")+"~") }, wrongResult},
		{"GET /api/kv?after=", ignoring("after"), "is listed after"},
		{"GET /api/kv?after=", ignoring("limit"), "although the limit is 2"},
		{"GET /api/kv", ignoring("prefix"), "does not begin with the prefix"},
		{"GET /api/kv", func(q url.Values, _ http.Header) { q.Set("values", "false") }, "without its value"},
		{"GET /api/kv?values=false", ignoring("values"), "with its value"},
		{"GET /api/watch?wait=", ignoring("key"), "was not requested"},
		{"GET /api/watch?wait=", ignoring("after"), "omits or alters"},
		{"GET /api/watch?wait=", func(q url.Values, _ http.Header) { q.Set("after", "1") }, "is repeated"},
		{"GET /api/kv/{key} with a current If-None-Match", ignoring("If-None-Match"), "200 instead of 304"},
		{"GET /api/kv/{key} with an outdated If-Match", ignoring("If-Match"), "200 instead of 412"},
		{"GET /api/kv/{key} with If-None-Match", func(_ url.Values, h http.Header) {
			h.Set("If-None-Match", "*")
		}, "304 instead of 200"},
		{"GET /api/kv/{key} with If-Match", func(_ url.Values, h http.Header) {
			h.Set("If-Match", tag(impossibleRevision))
		}, "412 instead of 200"},
		{"PUT /api/kv/{key}", ignoring("If-Match"), wrongResult},
		{"DELETE /api/kv/{key}", ignoring("If-Match"), wrongResult},
		{"/api/kv/{key} with several conditions", func(_ url.Values, h http.Header) {
			first, _, _ := strings.Cut(h.Get("If-Match"), ",")
			h.Set("If-Match", first)
		}, wrongResult},
	} {
		route := All[slices.IndexFunc(All, func(r Route) bool { return r.Name == c.route })]
		kind := route.kinds[len(route.kinds)-1]
		if err := route.try(t.Context(), n, n, kind); err != nil {
			t.Errorf("%s, on a correct node: %v", c.route, err)
		}
		buggy := n
		buggy.Transport = changing{n.Transport, c.change}
		if err := route.try(t.Context(), n, buggy, kind); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.route, err, c.want)
		}
	}
}

func TestExactListCountsAsRead(t *testing.T) {
	cluster, n := startNode(t)
	recorder := history.NewRecorder()
	cs := NewClients(recorder, func(_ Node, err error) { t.Error(err) })
	put := func(key history.Text) uint64 {
		in := history.Input{Kind: history.Put, Key: key, Value: "v"}
		return cs.Do(t.Context(), n, Route{send: writeBytes}, in).Revision
	}
	put("job1")
	want := []history.Output{found("v", put("job10")), notFound, noInformation}
	ended, end := context.WithCancel(t.Context())
	end()
	lister := cluster.Client()
	cs.ListExactly(t.Context(), lister, "job10")
	cs.ListExactly(t.Context(), lister, "job11")
	cs.ListExactly(ended, lister, "job10")
	var got []history.Output
	for _, op := range recorder.History().Operations[2:] {
		got = append(got, op.Output)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the history has %v, want %v", got, want)
	}
}
