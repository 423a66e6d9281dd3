package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/access"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/node"

	"github.com/go-chi/chi/v5"
)

// shared is a node with two limited clients. shop may also read prices/.
type shared struct {
	*tokens
	t          *testing.T
	server     *httptest.Server
	store      *apitest.Store
	shop, blog string // their tokens
}

func newShared(t *testing.T) *shared {
	t.Helper()
	s := &shared{t: t, tokens: &tokens{path: filepath.Join(t.TempDir(), "tokens")}, store: apitest.NewStore(t)}
	var err error
	s.shop, err = access.AddLimitedToken(s.path, "shop", access.Write, access.Prefix{Bytes: "shop/"}, access.Prefix{Bytes: "prices/", ReadOnly: true})
	s.check(err)
	s.blog, err = access.AddLimitedToken(s.path, "blog", access.Write, access.Prefix{Bytes: "blog/"})
	s.check(err)
	s.write, err = access.AddToken(s.path, "writer", access.Write)
	s.check(err)
	s.file, err = access.Open(s.path)
	s.check(err)
	s.store.RaiseVersion(t)
	metrics := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "secret") })
	s.server = serveConfig(t, api.Config{Store: apitest.Always(s.store), Cluster: &apitest.Cluster{}, Access: s.file, Metrics: metrics})
	return s
}

func (s *shared) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// send sends a request in the form "METHOD PATH BODY", followed by "|" and an idempotency key if it has one.
func (s *shared) send(token, request string) reply {
	s.t.Helper()
	headers := bearer(token)
	request, key, inSession := strings.Cut(request, "|")
	if inSession {
		headers = append(headers, "Idempotency-Key", `"`+key+`"`)
	}
	parts := append(strings.SplitN(request, " ", 3), "")
	return send(s.t, parts[0], s.server.URL+parts[1], parts[2], headers...)
}

// must sends a request that must succeed, and returns the session or the revision in the response.
func (s *shared) must(token, request string) string {
	s.t.Helper()
	got := s.send(token, request)
	if got.status != http.StatusOK || strings.Contains(got.body, `"problem"`) {
		s.t.Fatalf("%s: %d %s", request, got.status, got.body)
	}
	var result struct{ Session, Revision uint64 }
	_ = json.Unmarshal([]byte(got.body), &result) // not all responses are JSON
	return fmt.Sprint(max(result.Session, result.Revision))
}

// refused checks that a request, or the only operation of a batch, fails with a problem.
func (s *shared) refused(token, request, problem string) reply {
	s.t.Helper()
	got := s.send(token, request)
	isBatch := strings.HasPrefix(request, "POST /api/batch")
	if got.status < 400 && !isBatch || !strings.Contains(got.body, `"type":"`+problem+`"`) {
		s.t.Errorf("%s: %d %s, want %s", request, got.status, got.body, problem)
	}
	return got
}

// usesOfRoutes has, for each route that limited clients may use, all places in which a request can
// name a key or a session. These need the right to read, or to write, for KEY, PREFIX or SESSION.
var usesOfRoutes = map[string]struct{ read, write []string }{
	"GET /api/kv/*": {read: []string{"GET /api/kv/KEY", "GET /api/kv/KEY?consistency=stale", "GET /api/kv/KEY?consistency=stale&min_revision=1"}},
	"GET /api/kv": {read: []string{"GET /api/kv?prefix=PREFIX", "GET /api/kv?prefix=PREFIX&values=false&limit=1&sessions=true",
		"GET /api/kv?prefix=PREFIX&after=shop/&consistency=stale"}},
	"GET /api/watch": {read: []string{"GET /api/watch?after=0&wait=0s&key=KEY", "GET /api/watch?after=0&wait=0s&prefix=PREFIX",
		"GET /api/watch?after=0&wait=0s&prefix=shop/&key=KEY", "GET /api/watch?after=0&wait=0s&key=shop/a&prefix=shop/&prefix=PREFIX"}},
	"GET /api/read/*":            {read: []string{"GET /api/read/KEY", "GET /api/read/KEY?consistency=stale"}},
	"GET /api/consistent_read/*": {read: []string{"GET /api/consistent_read/KEY"}},
	"PUT /api/kv/*": {write: []string{"PUT /api/kv/KEY v", "PUT /api/kv/KEY?ttl=1h v", "PUT /api/kv/shop/a?session=SESSION v",
		"PUT /api/kv/shop/a v|SESSION-1", "PUT /api/kv/shop/a?ttl=1h v|SESSION-9"}},
	"DELETE /api/kv/*": {write: []string{"DELETE /api/kv/KEY", "DELETE /api/kv/shop/a|SESSION-9"}},
	"POST /api/write":  {write: []string{`POST /api/write {"key":"KEY","value":"v"}`, `POST /api/write {"key":"shop/a","value":"v"}|SESSION-9`}},
	"POST /api/batch": {
		read: []string{`POST /api/batch {"operations":[{"op":"get","key":"KEY"}]}`},
		write: []string{`POST /api/batch {"operations":[{"op":"put","key":"KEY","value":"v"}]}`, `POST /api/batch {"operations":[{"op":"delete","key":"KEY"}]}`,
			`POST /api/batch {"operations":[{"op":"put","key":"shop/a","value":"v","idempotency_key":"SESSION-9"}]}`}},
	"POST /api/txn": {
		read: []string{`POST /api/txn {"if":[{"key":"shop/none","revision":0},{"key":"KEY","revision":0}],"else":[{"op":"delete","key":"shop/a"}]}`},
		write: []string{
			`POST /api/txn {"then":[{"op":"put","key":"shop/a","value":"v"},{"op":"put","key":"KEY","value":"v"}]}`,
			`POST /api/txn {"then":[{"op":"delete","key":"KEY"}]}`,
			`POST /api/txn {"else":[{"op":"put","key":"KEY","value":"v"}]}`,
			`POST /api/txn {"then":[{"op":"put","key":"shop/a","value":"v","session":SESSION}]}`,
			`POST /api/txn {"else":[{"op":"put","key":"shop/a","value":"v","session":SESSION}]}`,
			`POST /api/txn {"if":[{"key":"shop/none","revision":0}]}|SESSION-9`}},
	"GET /api/sessions/{id}":    {read: []string{"GET /api/sessions/SESSION"}},
	"PUT /api/sessions/{id}":    {write: []string{"PUT /api/sessions/SESSION"}},
	"DELETE /api/sessions/{id}": {write: []string{"DELETE /api/sessions/SESSION"}},
	"POST /api/sessions":        {},
	"GET /api/cluster":          {},
	"GET /api/view":             {},
	"GET /api/members":          {},
}

// A batch has the uses of a transaction, too.
func init() {
	inBatch := func(uses []string) (batches []string) {
		for _, use := range uses {
			txn, key, _ := strings.Cut(strings.TrimPrefix(use, "POST /api/txn "), "|")
			batches = append(batches, `POST /api/batch {"operations":[`+txnOperation(txn, key)+`]}`)
		}
		return batches
	}
	batch, txn := usesOfRoutes["POST /api/batch"], usesOfRoutes["POST /api/txn"]
	batch.read = append(batch.read, inBatch(txn.read)...)
	batch.write = append(batch.write, inBatch(txn.write)...)
	usesOfRoutes["POST /api/batch"] = batch
}

func TestLimitedClientStaysWithinItsPrefixes(t *testing.T) {
	s := newShared(t)
	// Others have keys, and sessions of each kind.
	for _, key := range []string{"blog/a", "shop", "shop0", "prices"} {
		s.must(s.write, "PUT /api/kv/"+key+" secret")
	}
	s.must(s.write, "PUT /api/kv/prices/a 1")
	sessions := []string{s.must(s.blog, "POST /api/sessions"), s.must(s.blog, `POST /api/sessions {"ttl":"1h"}`),
		s.must(s.write, "POST /api/sessions"), s.must(s.write, `POST /api/sessions {"ttl":"1h"}`), s.must(s.blog, "PUT /api/kv/blog/secret?ttl=1h secret")}
	s.must(s.blog, "PUT /api/kv/blog/lock?session="+sessions[1]+" secret|"+sessions[1]+"-1")
	s.must(s.write, "PUT /api/kv/shop/a v|"+sessions[2]+"-1") // a request that shop could send itself
	readable := s.must(s.write, "PUT /api/kv/prices/b?ttl=1h 1")

	before := s.store.Applied()
	refused := func(use, problem string, replace ...string) string {
		t.Helper()
		got := s.refused(s.shop, strings.NewReplacer(replace...).Replace(use), problem)
		if strings.Contains(fmt.Sprint(got), "secret") {
			t.Errorf("%s %v reveals %v", use, replace, got)
		}
		return got.body
	}
	var all []string
	routes := 0
	s.check(chi.Walk(s.server.Config.Handler.(chi.Routes), func(method, route string, handler http.Handler, _ ...func(http.Handler) http.Handler) error {
		uses, usable := usesOfRoutes[method+" "+route]
		request := method + " " + strings.NewReplacer("*", "shop/a", "{id}", "1", "{level}", "info").Replace(route)
		switch {
		case usable:
			routes++
			all = append(append(all, uses.read...), uses.write...)
		case handler.(interface{ Right() access.Right }).Right() != access.None:
			refused(request, wire.Forbidden)
		case strings.Contains(s.send(s.shop, request).body, "blog/"):
			t.Errorf("%s reveals a key", request)
		}
		for _, use := range uses.write {
			if strings.Contains(use, "KEY") {
				refused(use, wire.Forbidden, "KEY", "prices/a")
			}
		}
		return nil
	}))
	if routes != len(usesOfRoutes) {
		t.Errorf("%d of the %d routes exist", routes, len(usesOfRoutes))
	}
	for _, use := range all {
		switch {
		case strings.Contains(use, "KEY"):
			for _, key := range []string{"shop", "shop0", "prices", ".balsa/waiters/shop/a"} {
				refused(use, wire.Forbidden, "KEY", key)
			}
			if a, b := refused(use, wire.Forbidden, "KEY", "blog/a"), refused(use, wire.Forbidden, "KEY", "blog/b"); strings.ReplaceAll(a, "blog/a", "blog/b") != b {
				t.Errorf("%s tells whether the key exists: %s, %s", use, a, b)
			}
		case strings.Contains(use, "PREFIX"):
			for _, prefix := range []string{"", "s", "shop", "blog/", ".balsa/waiters/", ".balsa/waiters/shop"} {
				refused(use, wire.Forbidden, "PREFIX", prefix)
			}
		case strings.HasPrefix(use, "DELETE /api/sessions/"):
			for _, session := range append(sessions, readable) {
				refused(use, wire.Forbidden, "SESSION", session)
			}
		default:
			unknown := refused(use, wire.SessionNotFound, "SESSION", fmt.Sprint(before+1))
			for _, session := range sessions {
				if got := refused(use, wire.SessionNotFound, "SESSION", session); got != unknown {
					t.Errorf("%s: %s for session %s, but %s for an unknown one", use, got, session, unknown)
				}
			}
		}
	}
	refused("GET /api/kv", wire.Forbidden)
	refused("GET /api/watch", wire.Forbidden)
	refused("GET /api/backup?consistency=stale", wire.Forbidden)
	refused("PUT /api/sessions/"+readable, wire.SessionNotFound)
	s.must(s.shop, "GET /api/sessions/"+readable)
	s.must(s.shop, fmt.Sprint("DELETE /api/sessions/", before+1)) // the next session of any client
	if after := s.store.Applied(); after != before {
		t.Fatalf("refused requests have added %d entries to the log", after-before)
	}

	// The same requests work with its own keys and sessions.
	for _, use := range all {
		s.must(s.shop, "PUT /api/kv/shop/a v")
		s.must(s.shop, "PUT /api/kv/shop/b 1")
		session := s.must(s.shop, `POST /api/sessions {"ttl":"1h"}`)
		s.must(s.shop, strings.NewReplacer("KEY", "shop/b", "PREFIX", "prices/", "SESSION", session).Replace(use))
	}
	s.must(s.shop, "PUT /api/sessions/"+s.must(s.shop, "PUT /api/kv/shop/b?ttl=1h v"))
	s.must(s.write, "DELETE /api/sessions/"+s.must(s.shop, "POST /api/sessions"))
}

func TestLimitedClientWithoutPrefixesReadsOnlyMetrics(t *testing.T) {
	s := newShared(t)
	token, err := access.AddLimitedToken(s.path, "prometheus", access.Read)
	s.check(err)
	reader, err := access.AddLimitedToken(s.path, "reader", access.Read, access.Prefix{Bytes: "shop/"})
	s.check(err)
	s.check(s.file.Reload())
	s.must(s.write, "PUT /api/kv/shop/a v")

	s.must(token, "GET /metrics")
	s.refused(reader, "GET /metrics", wire.Forbidden)
	visit := func(method, route string, handler http.Handler, _ ...func(http.Handler) http.Handler) error {
		if route != "/metrics" && handler.(interface{ Right() access.Right }).Right() != access.None {
			path := strings.NewReplacer("*", "shop/a", "{id}", "1", "{level}", "info").Replace(route)
			s.refused(token, method+" "+path, wire.Forbidden)
		}
		return nil
	}
	s.check(chi.Walk(s.server.Config.Handler.(chi.Routes), visit))
}

func TestLimitedBatchAnswersEachOperation(t *testing.T) {
	s := newShared(t)
	got := s.send(s.shop, `POST /api/batch {"operations":[{"op":"put","key":"blog/a","value":"1"},{"op":"put","key":"shop/a","value":"1"},`+
		`{"op":"get","key":"blog/a"},{"op":"delete","key":"shop/b"},{"op":"get","key":"shop/a"}]}`)
	wantTypes(t, batchResults(t, got, 5), wire.Forbidden, "", wire.Forbidden, wire.KeyNotFound, "")
}

func TestPagesEndWithPrefix(t *testing.T) {
	s := newShared(t)
	for _, key := range []string{"blog/a", "shop", "shop/a", "shop/b", "shop0", "z"} {
		s.must(s.write, "PUT /api/kv/"+key+" v")
	}
	for after, want := range map[string][]string{"": {"shop/a", "shop/b"}, "a": {"shop/a", "shop/b"}, "shop/a": {"shop/b"}, "shop/b": nil, "shop0": nil, "t": nil} {
		var keys []string
		for page := (wire.Page{Next: "/api/kv?prefix=shop/&limit=1&after=" + after}); page.Next != ""; {
			got := s.send(s.shop, "GET "+page.Next)
			page = wire.Page{}
			s.check(json.Unmarshal([]byte(got.body), &page))
			if got.status != http.StatusOK || page.Next != "" && len(keys)+1 >= len(want) {
				t.Fatalf("after %q: %d %s", after, got.status, got.body)
			}
			for _, item := range page.Items {
				keys = append(keys, item.Key)
			}
		}
		if !reflect.DeepEqual(keys, want) {
			t.Errorf("after %q: %q, want %q", after, keys, want)
		}
	}
}

// The check must not answer "nothing was written" for a write that was executed.
func TestLimitedRetryOutlivesSessionOfKey(t *testing.T) {
	s := newShared(t)
	owner := s.must(s.shop, `POST /api/sessions {"ttl":"1h"}`)
	request := "PUT /api/kv/shop/a?session=" + owner + " v|" + s.must(s.shop, "POST /api/sessions") + "-1"
	first := s.must(s.shop, request)
	s.must(s.shop, "DELETE /api/sessions/"+owner)
	if again := s.must(s.shop, request); again != first {
		t.Errorf("the retry has revision %s, want %s", again, first)
	}
}

func TestUncheckedSessionWritesNothing(t *testing.T) {
	s := newShared(t)
	session := s.must(s.shop, "POST /api/sessions")
	for err, problem := range map[error]string{node.ErrNoQuorum: wire.NoLeader, context.DeadlineExceeded: wire.NoLeader, raft.ErrBusy: wire.Busy} {
		s.store.FailWith(func(context.Context) error { return err })
		before := s.store.Calls()
		s.refused(s.shop, "PUT /api/kv/shop/a v|"+session+"-1", problem)
		if calls := s.store.Calls() - before; calls != 1 {
			t.Errorf("%v: %d calls of the store, want only the check", err, calls)
		}
	}
}

func TestWatchEndsWithItsPrefix(t *testing.T) {
	s := newShared(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	watch := func(prefix string) *bufio.Reader {
		request, err := http.NewRequestWithContext(ctx, "GET", s.server.URL+"/api/watch?prefix="+prefix, nil)
		s.check(err)
		request.Header.Set("Authorization", "Bearer "+s.shop)
		response, err := http.DefaultClient.Do(request) // returns with the first mark
		s.check(err)
		t.Cleanup(func() { response.Body.Close() })
		if response.StatusCode != http.StatusOK {
			t.Fatal(response.Status)
		}
		return bufio.NewReader(response.Body)
	}
	lost, kept := watch("prices/"), watch("shop/")
	text, err := os.ReadFile(s.path)
	s.check(err)
	s.replace(t, strings.Replace(string(text), `read:"prices/"`, `read:"prices/public/"`, 1))
	both := []kv.Op{{Key: []byte("prices/secret")}, {Key: []byte("shop/a")}}
	_, err = s.store.Write(ctx, kv.Write{Txn: &kv.Txn{Then: both}})
	s.check(err)
	for events, want := range map[*bufio.Reader]string{lost: wire.Forbidden, kept: "shop/a"} {
		for line := ""; !strings.Contains(line, want); {
			if line, err = events.ReadString('\n'); err != nil || strings.Contains(line, "secret") {
				t.Fatalf("%q and error %v, want %s", line, err, want)
			}
		}
	}
}
