package api_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

// rawRequest sends arbitrary bytes, which need not be a valid request, and reads one
// response.
func rawRequest(t *testing.T, address, request string) reply {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply{status: response.StatusCode, header: response.Header, body: string(body)}
}

func TestUnknownPathsAndMethodsAreProblems(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	for _, path := range []string{"/api", "/api/", "/api/read", "/swagger-ui.cs", "/index.html", "/spec/x", "/debug/pprof/", "/metrics2"} {
		wantProblem(t, send(t, "GET", server.URL+path, ""), wire.EndpointNotFound)
	}
	for _, test := range []struct{ method, path, allow string }{
		{"GET", "/api/write", "POST"},
		{"POST", "/api/read/k", "GET, HEAD"},
		{"PATCH", "/api/kv/a/b", "GET, PUT, DELETE, HEAD"},
		{"POST", "/api/kv/%2F", "GET, PUT, DELETE, HEAD"},
		{"DELETE", "/api/kv", "GET, HEAD"}, // must not delete a list of keys
		{"DELETE", "/", "GET, HEAD"},
		{"BREW", "/spec", "GET, HEAD"},
	} {
		got := send(t, test.method, server.URL+test.path, "")
		wantProblem(t, got, wire.MethodNotAllowed)
		if allow := got.header.Get("Allow"); allow != test.allow {
			t.Errorf("%s %s: Allow %q, want %q", test.method, test.path, allow, test.allow)
		}
	}
}

// DNS rebinding: a page on evil.example makes that name resolve to 127.0.0.1.
func TestLoopbackRejectsForeignHostNames(t *testing.T) {
	store := apitest.NewStore(t)
	server := serveConfig(t, api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, AllowedHosts: []string{"Db1.Example.com"}})
	for host, allowed := range map[string]bool{
		"127.0.0.1":               true,
		"127.0.0.1:3001":          true,
		"[::1]:3001":              true,
		"[::1]":                   true,
		"10.0.0.7:3001":           true,
		"localhost":               true,
		"LOCALHOST:3001":          true,
		"localhost.:3001":         true,
		"node1.localhost:3001":    true,
		"db1.example.com":         true,
		"DB1.example.com:3001":    true,
		"evil.example":            false,
		"evil.example:3001":       false,
		"localhost.evil.example":  false,
		"127.0.0.1.evil.example":  false,
		"evillocalhost":           false,
		"db1.example.com.evil":    false,
		"2.db1.example.com":       false,
		"[::1].evil.example:3001": false,
	} {
		for _, r := range []struct{ method, path string }{{"PUT", "/api/kv/k"}, {"GET", "/api/kv/k"}, {"GET", "/"}, {"GET", "/spec"}} {
			before := store.Calls()
			got := rawRequest(t, server.Listener.Addr().String(),
				r.method+" "+r.path+" HTTP/1.1\r\nHost: "+host+"\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
			if allowed && got.status != 200 {
				t.Errorf("%s %s at host %s: %d %s", r.method, r.path, host, got.status, got.body)
			}
			if !allowed {
				wantProblem(t, got, wire.HostNotAllowed)
				if store.Calls() != before {
					t.Errorf("%s %s at host %s reached the store", r.method, r.path, host)
				}
			}
		}
	}
}

// Docker forwards a port from the machine's loopback interface to the container's own address.
func TestForwardedPortRejectsForeignHostNames(t *testing.T) {
	forwarded := api.Config{AllowedHosts: []string{"node1", "!*"}}
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(172, 18, 0, 2)})
	for _, test := range []struct {
		config  api.Config
		url     string
		allowed bool
	}{
		{forwarded, "evil.example:3001/api/kv", false},
		{forwarded, "evil.example:3001/healthz", true},
		{forwarded, "localhost:3001/api/kv", true},
		{forwarded, "127.0.0.1:3001/api/kv", true},
		{forwarded, "node1:8080/api/kv", true},
		{api.Config{}, "db1.example/api/kv", true},
		{api.Config{AllowedHosts: []string{"proxy.example"}}, "db1.example/api/kv", true},
		{api.Config{AllowedHosts: []string{"localhost"}}, "db1.example/api/kv", true},
	} {
		test.config.Store, test.config.Cluster = apitest.Always(apitest.NewStore(t)), &apitest.Cluster{}
		got := httptest.NewRecorder()
		api.New(test.config).ServeHTTP(got, httptest.NewRequestWithContext(ctx, "GET", "http://"+test.url, nil))
		if strings.Contains(got.Body.String(), wire.HostNotAllowed) == test.allowed {
			t.Errorf("%s with the hosts %q: %d %s", test.url, test.config.AllowedHosts, got.Code, got.Body)
		}
	}
}

func TestCrossOriginWritesAreRejected(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	own := "http://" + server.Listener.Addr().String()
	for _, test := range []struct {
		headers []string
		allowed bool
	}{
		{nil, true}, // curl
		{[]string{"Sec-Fetch-Site", "same-origin"}, true},
		{[]string{"Sec-Fetch-Site", "none"}, true},
		{[]string{"Origin", own}, true},
		{[]string{"Sec-Fetch-Site", "cross-site"}, false},
		{[]string{"Sec-Fetch-Site", "same-site"}, false},
		{[]string{"Origin", "http://evil.example"}, false},
		{[]string{"Origin", "null"}, false},
	} {
		for _, r := range requests {
			before := store.Calls()
			got := send(t, r.method, server.URL+r.path, r.body, test.headers...)
			switch {
			case r.writes && !test.allowed:
				wantProblem(t, got, wire.CrossOrigin)
				if store.Calls() != before {
					t.Errorf("%s with %v reached the store", r.method, test.headers)
				}
			case got.status == 403:
				t.Errorf("%s %s with %v: %s", r.method, r.path, test.headers, got.body)
			}
			if value := got.header.Get("Access-Control-Allow-Origin"); value != "" {
				t.Errorf("other origins may read: %s", value)
			}
		}
	}
}

// logBuffer is a log that tests can read while handlers write to it.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func TestPanicReturnsProblemAndIsLogged(t *testing.T) {
	store := apitest.NewStore(t)
	store.FailWith(func(context.Context) error { panic("a defect") })
	var log logBuffer
	server := serveConfig(t, api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for _, r := range requests {
		problem := wantProblem(t, send(t, r.method, server.URL+r.path, r.body), wire.Internal)
		if strings.Contains(problem.Detail, "a defect") {
			t.Errorf("the response contains internal details: %s", problem.Detail)
		}
	}
	if text := log.String(); !strings.Contains(text, "a defect") || !strings.Contains(text, "goroutine") {
		t.Errorf("the log has no panic with its stack: %s", text)
	}
}

func TestRequestsAreReportedWithOperationAndStatus(t *testing.T) {
	store := apitest.NewStore(t)
	var mu sync.Mutex
	var reported []string
	server := serveConfig(t, api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, OnRequest: func(operation string, status int, took time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		reported = append(reported, fmt.Sprint(operation, " ", status, " ", took > 0))
	}})
	send(t, "PUT", server.URL+"/api/kv/a%2Fb", "value")
	send(t, "GET", server.URL+"/api/kv/a%2Fb", "")
	send(t, "PUT", server.URL+"/api/kv/empty", "")
	send(t, "GET", server.URL+"/api/kv/empty", "") // the handler writes no body
	send(t, "GET", server.URL+"/api/read/missing", "")
	send(t, "GET", server.URL+"/api/kv?limit=many", "")
	send(t, "GET", server.URL+"/no/operation", "")
	send(t, "GET", server.URL+"/api/watch?wait=0s", "") // runs after the routing
	store.FailWith(func(context.Context) error { panic("a defect") })
	send(t, "DELETE", server.URL+"/api/kv/key", "")
	server.Close() // waits for the handlers, which report at their end
	want := []string{"delete 500 true", "get 200 true", "get 200 true", "list 422 true", "put 200 true", "put 200 true", "read 404 true",
		"watch 200 true"}
	if slices.Sort(reported); !slices.Equal(reported, want) {
		t.Errorf("reported %q, want %q", reported, want)
	}
}

func TestClientsSetLogLevel(t *testing.T) {
	for _, test := range []struct {
		level   string
		request bool // whether the access log contains the next request
	}{
		{"debug", true},
		{"info", false},
		{"error", false},
	} {
		var log logBuffer
		level := new(slog.LevelVar)
		server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{},
			Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: level})), LogLevel: level})
		send(t, "PUT", server.URL+"/api/log-level/"+test.level, "")
		send(t, "GET", server.URL+"/api/kv/a%2Fb?consistency=stale", "")
		server.Close() // waits for the handler, which writes the log at its end
		text := log.String()
		if logged := strings.Contains(text, "method=GET path=/api/kv/a%2Fb status=404"); logged != test.request {
			t.Errorf("level %s: log %q", test.level, text)
		}
		if !strings.Contains(text, `msg="a client sets the log level" level=`+test.level) {
			t.Errorf("the log does not contain the change to %s: %q", test.level, text)
		}
	}
}

// The client sets the time after which it no longer waits. A longer one than the node's own
// has no effect.
func TestClientLimitsWait(t *testing.T) {
	const own = time.Minute
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		var waited time.Duration
		store.FailWith(func(ctx context.Context) error {
			began := time.Now()
			if deadline, _ := ctx.Deadline(); deadline != began.Add(own) {
				t.Errorf("the store repeats writes as if the deadline were in %v, not in %v", time.Until(deadline), own)
			}
			<-ctx.Done()
			waited = time.Since(began)
			return ctx.Err()
		})
		handler := api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, RequestTimeout: own})
		for text, want := range map[string]time.Duration{"": own, "30000": own / 2, "4000000000": own} {
			r := httptest.NewRequest("GET", "http://localhost/api/consistent_read/k", nil)
			if text != "" {
				r.Header.Set(wire.HeaderTimeout, text)
			}
			response := httptest.NewRecorder()
			handler.ServeHTTP(response, r)
			if waited != want || !strings.Contains(response.Body.String(), wire.NoQuorum) {
				t.Errorf("with %q, the request waits %v, want %v; the response is %s", text, waited, want, response.Body)
			}
		}
	})
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	for _, text := range []string{"0", "-1", "5s", "1e3", "99999999999"} {
		wantProblem(t, send(t, "GET", server.URL+"/api/consistent_read/k", "", wire.HeaderTimeout, text), wire.InvalidRequest)
	}
}

// huma serves lists, and the context of its requests is made in another place.
func TestClientLimitsWaitOfList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		store.FailWith(func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		r, began := httptest.NewRequest("GET", "http://localhost/api/kv", nil), time.Now()
		r.Header.Set(wire.HeaderTimeout, "1000")
		response := httptest.NewRecorder()
		api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}}).ServeHTTP(response, r)
		if waited := time.Since(began); waited != time.Second || !strings.Contains(response.Body.String(), wire.NoQuorum) {
			t.Errorf("the request waits %v, want 1s; the response is %s", waited, response.Body)
		}
	})
}

// The client's time includes that for its body, and the node's own begins after it.
func TestTimeoutsOfSlowBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handler := api.New(api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, RequestTimeout: time.Second})
		for _, c := range []struct {
			timeout      string
			put, thenGet int
		}{
			{"1000", http.StatusGatewayTimeout, http.StatusNotFound},
			{"3000", http.StatusOK, http.StatusOK},
		} {
			body, client := io.Pipe()
			time.AfterFunc(2*time.Second, func() { client.Close() })
			r := httptest.NewRequest("PUT", "http://localhost/api/kv/k", body)
			r.Header.Set(wire.HeaderTimeout, c.timeout)
			put, get := httptest.NewRecorder(), httptest.NewRecorder()
			handler.ServeHTTP(put, r)
			handler.ServeHTTP(get, httptest.NewRequest("GET", "http://localhost/api/kv/k", nil))
			if put.Code != c.put || get.Code != c.thenGet {
				t.Errorf("with %s ms, PUT and GET return %d and %d, want %d and %d", c.timeout, put.Code, get.Code, c.put, c.thenGet)
			}
		}
	})
}

func TestClientLearnsLeaderOnlyFromOtherNodes(t *testing.T) {
	for leader, want := range map[uint64]string{0: "", 3: "3", 7: ""} { // the node is 7
		server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, Leader: func() uint64 { return leader }})
		for _, request := range []struct{ method, path string }{{"POST", "/api/write"}, {"GET", "/api/read/k"}, {"GET", "/api/kv?prefix=k"}} {
			got := send(t, request.method, server.URL+request.path, `{"key":"k","value":"v"}`)
			if header := got.header.Get(wire.HeaderLeader); got.status != 200 || header != want {
				t.Errorf("%s with leader %d: status %d, %s is %q, want %q", request.path, leader, got.status, wire.HeaderLeader, header, want)
			}
		}
	}
}

// After a restart, the local state may be older than before. This concerns most of all a
// response that a key does not exist.
func TestHeaderReportsMissingLeaderContact(t *testing.T) {
	var contact atomic.Bool
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, LeaderContact: contact.Load})
	for _, want := range []string{"never", ""} {
		got := send(t, "GET", server.URL+"/api/read/missing?consistency=stale", "")
		wantProblem(t, got, wire.KeyNotFound)
		if header := got.header.Get(wire.HeaderLeaderContact); header != want {
			t.Errorf("%s is %q, want %q", wire.HeaderLeaderContact, header, want)
		}
		contact.Store(true)
	}
}
