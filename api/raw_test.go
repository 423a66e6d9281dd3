package api_test

import (
	"context"
	"strings"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
)

func TestRawValuesRoundTrip(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	every := make([]byte, 256)
	for i := range every {
		every[i] = byte(i)
	}
	for name, value := range map[string]string{"every byte": string(every), "empty": "", "text": "text"} {
		put := send(t, "PUT", server.URL+"/api/kv/k", value)
		if put.status != 200 || put.header.Get("ETag") == "" {
			t.Errorf("%s: PUT answered %d %s", name, put.status, put.body)
		}
		got := send(t, "GET", server.URL+"/api/kv/k", "")
		if got.status != 200 || got.body != value || got.header.Get("ETag") != put.header.Get("ETag") {
			t.Errorf("%s: read %d %q with ETag %s, want the %d bytes with ETag %s", name,
				got.status, got.body, got.header.Get("ETag"), len(value), put.header.Get("ETag"))
		}
		// The browser must not display a value with markup as a page of this origin.
		if ct := got.header.Get("Content-Type"); ct != "application/octet-stream" {
			t.Errorf("%s: Content-Type %q", name, ct)
		}
		want := "text/plain; charset=utf-8"
		if name == "every byte" {
			want = "application/octet-stream"
		}
		asText := send(t, "GET", server.URL+"/api/kv/k", "", "Accept", "text/plain, application/octet-stream")
		if ct := asText.header.Get("Content-Type"); ct != want || asText.body != value {
			t.Errorf("%s as text: %q with Content-Type %q, want %q", name, asText.body, ct, want)
		}
	}
}

func TestPutAcceptsAnyContentType(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	for _, contentType := range []string{"application/x-www-form-urlencoded", "application/json", "text/plain", "nonsense"} {
		got := send(t, "PUT", server.URL+"/api/kv/k", "a=b", "Content-Type", contentType)
		if got.status != 200 {
			t.Errorf("%s: %d %s", contentType, got.status, got.body)
		}
	}
	wantBody(t, send(t, "GET", server.URL+"/api/kv/k", ""), 200, "a=b")
}

func TestHeadReturnsRevisionOnly(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", "value")
	got := send(t, "HEAD", server.URL+"/api/kv/k", "")
	if got.status != 200 || got.body != "" || got.header.Get("ETag") != `"1"` || got.header.Get("Content-Length") != "5" {
		t.Errorf("HEAD: %d %q %v", got.status, got.body, got.header)
	}
	if got := send(t, "HEAD", server.URL+"/api/kv/none", ""); got.status != 404 {
		t.Errorf("HEAD of a missing key: %d", got.status)
	}
}

func TestDeleteRemoves(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", "value")
	wantBody(t, send(t, "DELETE", server.URL+"/api/kv/k", ""), 200, `{"revision":2}`)
	wantProblem(t, send(t, "GET", server.URL+"/api/kv/k", ""), wire.KeyNotFound)
}

// Each step is one request for the same key. A revision is a log index, and a failed
// comparison uses one, too.
func TestCompareAndSetByETag(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	const problem = wire.PreconditionFailed
	for i, step := range []struct {
		method        string
		header, value string
		want          string // the body of a success, or the URI of a problem
		current       uint64 // with a failed precondition: the revision reported
	}{
		{"PUT", "If-Match", `"1"`, problem, 0},
		{"DELETE", "If-Match", `"1"`, problem, 0},
		{"PUT", "If-None-Match", `*`, `{"revision":3}`, 0},
		{"PUT", "If-None-Match", `*`, problem, 3},
		{"PUT", "If-Match", `"3"`, `{"revision":5}`, 0},
		{"PUT", "If-Match", `"3"`, problem, 5},
		{"PUT", "If-Match", ` "5" `, `{"revision":7}`, 0},
		{"DELETE", "If-Match", `"5"`, problem, 7},
		{"DELETE", "If-Match", `"7"`, `{"revision":9}`, 0},
		{"DELETE", "If-Match", `"7"`, problem, 0},
		{"PUT", "If-None-Match", `*`, `{"revision":11}`, 0},
	} {
		value := map[string]string{"PUT": "v"}[step.method]
		got := send(t, step.method, server.URL+"/api/kv/k", value, step.header, step.value)
		if step.want != problem {
			wantBody(t, got, 200, step.want)
			continue
		}
		p := wantProblem(t, got, problem)
		if p.Revision == nil || *p.Revision != step.current {
			t.Errorf("step %d: the problem reports revision %v, want %d", i, p.Revision, step.current)
		}
	}
}

// changingStore writes a key after each read of it.
type changingStore struct {
	*apitest.Store
	change func(api.Store, []byte)
}

func (s changingStore) LinearizableGet(ctx context.Context, key []byte) (kv.Item, bool, error) {
	defer s.change(s.Store, key)
	return s.Store.LinearizableGet(ctx, key)
}

// The key has revision 1 when the node reads it, and then gets revision 2 or is deleted.
func TestConditionsWithSeveralRevisions(t *testing.T) {
	keep := func(api.Store, []byte) {}
	overwrite := func(w api.Store, key []byte) { _, _ = w.Write(t.Context(), kv.Write{Key: key}) }
	remove := func(w api.Store, key []byte) { _, _ = w.Write(t.Context(), kv.Write{Key: key, Delete: true}) }
	for i, c := range []struct {
		request, header, tags string
		change                func(api.Store, []byte)
		status                int
	}{
		{"PUT k", "If-Match", "*", keep, 200},
		{"PUT k", "If-Match", "*", overwrite, 200},
		{"PUT k", "If-Match", "*", remove, 412},
		{"PUT missing", "If-Match", "*", keep, 412},
		{"PUT k", "If-Match", `"7", "1"`, keep, 200},
		{"PUT k", "If-Match", `"7", "1"`, overwrite, 412},
		{"PUT k", "If-Match", `"7", "8"`, keep, 412},
		{"PUT k", "If-None-Match", `W/"1"`, keep, 412},
		{"PUT k", "If-None-Match", `"2"`, overwrite, 412},
		{"PUT missing", "If-None-Match", `"1"`, keep, 200},
		{"DELETE k", "If-Match", "*", overwrite, 200},
		{"DELETE k", "If-Match", `"1","7"`, overwrite, 412},
	} {
		store := apitest.NewStore(t)
		server := serve(t, changingStore{store, c.change}, &apitest.Cluster{})
		send(t, "PUT", server.URL+"/api/kv/k", "old")
		method, key, _ := strings.Cut(c.request, " ")
		body := map[string]string{"PUT": "new"}[method]
		got := send(t, method, server.URL+"/api/kv/"+key, body, c.header, c.tags)
		item, found, _ := store.Get([]byte(key))
		if written := string(item.Value) == "new" || method == "DELETE" && !found; got.status != c.status || written != (c.status == 200) {
			t.Errorf("case %d: status %d, want %d; the value is %q", i, got.status, c.status, item.Value)
		}
	}
}

func TestUnsupportedConditionsAreRejected(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	for _, condition := range [][]string{
		{"If-Match", "*", "Idempotency-Key", `"1-1"`},
		{"If-Match", `"1", W/"2"`},
		{"If-Match", `W/"1"`},
		{"If-Match", `"1`},
		{"If-Match", `""`},
		{"If-Match", `"0"`},
		{"If-Match", `"01"`},
		{"If-Match", `"-1"`},
		{"If-Match", `"99999999999999999999"`},
		{"If-Match", `"abc"`},
		{"If-None-Match", "01"},
		{"If-None-Match", `*, "1"`},
	} {
		wantProblem(t, send(t, "PUT", server.URL+"/api/kv/k", "v", condition...), wire.MalformedRequest)
		if condition[0] == "If-Match" && len(condition) == 2 {
			wantProblem(t, send(t, "DELETE", server.URL+"/api/kv/k", "", condition...), wire.MalformedRequest)
		}
	}
	if store.Calls() != 0 {
		t.Errorf("%d calls reached the store", store.Calls())
	}
}

func TestIfMatchZeroNamesIfNoneMatch(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	for tags, want := range map[string]bool{`0`: true, `"0"`: true, `"5", "0"`: true, `"abc"`: false} {
		got := send(t, "PUT", server.URL+"/api/kv/k", "v", "If-Match", tags)
		if got.status != 400 || strings.Contains(got.body, "If-None-Match: *") != want {
			t.Errorf("If-Match: %s: %d %s", tags, got.status, got.body)
		}
	}
}

func TestGetHonoursConditions(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/other", "x")
	send(t, "PUT", server.URL+"/api/kv/k", "value") // revision 2
	for _, test := range []struct {
		header, value string
		status        int
	}{
		{"If-None-Match", `"2"`, 304},
		{"If-None-Match", `W/"2"`, 304},
		{"If-None-Match", `"1", "2"`, 304},
		{"If-None-Match", `*`, 304},
		{"If-None-Match", `"1"`, 200},
		{"If-None-Match", `"22"`, 200},
		{"If-None-Match", `2`, 304},
		{"If-None-Match", `02`, 200},
		{"If-Match", `"2"`, 200},
		{"If-Match", `*`, 200},
		{"If-Match", `"1","2"`, 200},
		{"If-Match", `"1"`, 412},
		{"If-Match", `W/"2"`, 412},
		{"If-Match", `W/"2", "2"`, 200},
		{"If-Modified-Since", "Fri, 01 Jan 2100 00:00:00 GMT", 200}, // a key has no date
		{"Range", "bytes=1-2", 200},
	} {
		got := send(t, "GET", server.URL+"/api/kv/k", "", test.header, test.value)
		if got.status != test.status {
			t.Errorf("%s: %s answered %d, want %d", test.header, test.value, got.status, test.status)
		}
		if test.status == 304 && (got.body != "" || got.header.Get("ETag") != `"2"`) {
			t.Errorf("304 with body %q and ETag %s", got.body, got.header.Get("ETag"))
		}
		if test.status == 200 && got.body != "value" {
			t.Errorf("200 with body %q", got.body)
		}
	}
}

func TestConsistencyIsOneOfTwo(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", "value")
	for _, query := range []string{"", "?consistency=linearizable", "?consistency=stale"} {
		wantBody(t, send(t, "GET", server.URL+"/api/kv/k"+query, ""), 200, "value")
	}
	wantProblem(t, send(t, "GET", server.URL+"/api/kv/k?consistency=eventual", ""), wire.InvalidRequest)
}

func TestConditionsMayHaveSeveralLines(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", "value")
	for header, status := range map[string]int{"If-None-Match": 304, "If-Match": 200} {
		got := send(t, "GET", server.URL+"/api/kv/k", "", header, `"7"`, header, `"1"`)
		if got.status != status || got.header.Get("Vary") != "Accept" || got.header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: %d with %v, want %d with Vary and Cache-Control", header, got.status, got.header, status)
		}
	}
}

func TestCompressedBodiesAreRejected(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	for _, target := range []string{"PUT /api/kv/k", "POST /api/write", "POST /api/batch", "POST /api/txn", "POST /api/sessions", "POST /api/members"} {
		method, path, _ := strings.Cut(target, " ")
		for _, coding := range []string{"gzip", "BR", "identity, deflate"} {
			got := send(t, method, server.URL+path, "\x1f\x8b", "Content-Encoding", coding)
			wantProblem(t, got, wire.UnsupportedMediaType)
			if accepted := got.header.Get("Accept-Encoding"); accepted != "identity" {
				t.Errorf("%s with %s: Accept-Encoding is %q", target, coding, accepted)
			}
		}
	}
	if store.Calls() != 0 {
		t.Errorf("%d calls reached the store", store.Calls())
	}
	wantBody(t, send(t, "PUT", server.URL+"/api/kv/k", "v", "Content-Encoding", "identity"), 200, `{"revision":1}`)
	wantBody(t, send(t, "PUT", server.URL+"/api/kv/k", "v", "Content-Encoding", "UTF-8"), 200, `{"revision":2}`)
}

func TestLongValueHasContentLength(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", strings.Repeat("v", 100_000))
	for _, method := range []string{"GET", "HEAD"} {
		if length := send(t, method, server.URL+"/api/kv/k", "").header.Get("Content-Length"); length != "100000" {
			t.Errorf("%s: Content-Length is %q", method, length)
		}
	}
}

func TestAcceptHasWeights(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", "value")
	for accept, text := range map[string]bool{"*/*": false, "text/plain;q=0, */*": false, "text/plainer": false, "a/b, Text/Plain; q=0.5": true} {
		got := send(t, "GET", server.URL+"/api/kv/k", "", "Accept", accept).header.Get("Content-Type")
		if strings.HasPrefix(got, "text/plain") != text {
			t.Errorf("Accept: %s: Content-Type is %s", accept, got)
		}
	}
}

func TestChangedKeyIsRejected(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	wantProblem(t, send(t, "PUT", server.URL+"/api/kv/a/b", "v", wire.HeaderKeyLength, "4"), wire.InvalidRequest)
	wantProblem(t, send(t, "DELETE", server.URL+"/api/members/2", "", wire.HeaderKeyLength, "12"), wire.InvalidRequest)
	wantBody(t, send(t, "PUT", server.URL+"/api/kv/a%2F%2Fb", "v", wire.HeaderKeyLength, "4"), 200, `{"revision":1}`)
}

func TestTextReadsHaveAppliedIndexHeader(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", "value")
	send(t, "PUT", server.URL+"/api/kv/other", "value")
	for _, path := range []string{"/api/read/k", "/api/consistent_read/k"} {
		if applied := send(t, "GET", server.URL+path, "").header.Get(wire.HeaderAppliedIndex); applied != "2" {
			t.Errorf("%s: applied index %q, want 2", path, applied)
		}
	}
}
