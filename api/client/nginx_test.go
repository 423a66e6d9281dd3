package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/access"
	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/kv"
	"balsa/linearizability_test/level"
)

// startNginx runs nginx with the contents of an http block, in which LISTEN stands for a free
// address. It returns that address.
func startNginx(t *testing.T, config string) string {
	t.Helper()
	program, err := exec.LookPath("nginx")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/nginx"); err != nil {
			t.Skip("this test needs nginx: apt-get install nginx")
		}
	}
	dir, address := t.TempDir(), deadAddress(t)
	text := "daemon off; master_process off; pid nginx.pid; error_log stderr; events {}\nhttp { access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		text += fmt.Sprintf("%s_temp_path %[1]s;\n", kind)
	}
	text += strings.ReplaceAll(config, "LISTEN", address) + "}\n"
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	nginx := exec.CommandContext(t.Context(), program, "-p", dir, "-c", "nginx.conf")
	nginx.Stderr = t.Output()
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = nginx.Wait() // the end of the test kills it
	}()
	t.Cleanup(func() { <-ended })
	for {
		if connection, err := net.Dial("tcp", address); err == nil {
			connection.Close()
			return address
		}
		select {
		case <-ended:
			t.Fatal("nginx has not started")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// simpleProxy returns a configuration with the defaults of nginx, apart from the given lines.
func simpleProxy(target, lines string) string {
	return fmt.Sprintf("server { listen LISTEN; location / { proxy_pass %s; %s } }", target, lines)
}

// documentedProxy returns the configuration in the manual, for one node in place of all three.
func documentedProxy(t *testing.T, n *secureNode) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/run/proxy.md")
	if err != nil {
		t.Fatal(err)
	}
	_, config, _ := strings.Cut(string(page), "```nginx")
	config, _, _ = strings.Cut(config, "```")
	dir := filepath.ToSlash(n.dir)
	return strings.NewReplacer("listen 443", "listen LISTEN",
		"/etc/nginx/balsa/proxy", dir+"/node1/node", "/etc/nginx/balsa", dir,
	).Replace(regexp.MustCompile(`10\.0\.0\.\d+:8080`).ReplaceAllString(config, n.address))
}

// fragileKeys change if a proxy normalizes the path, and plainKeys do not.
var (
	fragileKeys = []string{"a//b", "/a", "a/./b", "a/../b", "a/.", "../kv/x", "../members/2"}
	plainKeys   = []string{"a/b", "a/", "a%2Fb", "a b+c?d#e;f", "é\xff\n", `a\b`, "a..b/..."}
)

func wantRoundTrip(t *testing.T, c *client.Client, key, value string) {
	t.Helper()
	revision, err := c.CompareAndSet(t.Context(), []byte(key), 0, []byte(value))
	if err != nil {
		t.Errorf("writing %.40q: %v", key, err)
		return
	}
	if item, err := c.Get(t.Context(), []byte(key)); err != nil || string(item.Value) != value || item.Revision != revision {
		t.Errorf("%.40q is %.40q at revision %d, %v; want revision %d", key, item.Value, item.Revision, err, revision)
	}
	if page, err := c.List(t.Context(), []byte(key), client.ListOptions{Limit: 1}); err != nil || len(page.Items) != 1 || string(page.Items[0].Key) != key {
		t.Errorf("%.40q is not in the list: %v", key, err)
	}
}

// wantStreams checks that a change arrives while its watch is open, and that a backup is intact.
func wantStreams(t *testing.T, c *client.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	revision, err := c.Put(ctx, []byte("watched"), nil)
	if err != nil {
		t.Fatal(err)
	}
	for update, err := range c.Watch(ctx, []byte("watched"), revision-1) {
		if err != nil {
			t.Fatal(err)
		}
		if len(update.Changes) > 0 {
			break
		}
	}
	if err := c.Backup(ctx, func(data io.Reader) error { _, err := kv.VerifyBackup(data); return err }); err != nil {
		t.Error(err)
	}
}

func TestNginxAsDocumented(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startSecure(t)
	proxy := startNginx(t, documentedProxy(t, n))
	c := openClient(t, client.Config{Addresses: []string{proxy}, TLS: clientTLS(t, n.dir), Token: n.grant(t, access.Write)})
	for _, key := range append(fragileKeys, plainKeys...) {
		wantRoundTrip(t, c, key, "value of "+key)
	}
	wantRoundTrip(t, c, strings.Repeat("\xff", kv.MaxKey), strings.Repeat("v", apitest.MaxValue))
	wantStreams(t, c)
}

func TestNginxThatCompresses(t *testing.T) {
	level.CI(t)
	t.Parallel()
	node := startNode(t, apitest.NewStore(t), &apitest.Cluster{})
	c := newClient(t, startNginx(t, simpleProxy(node.URL, "gzip on; gzip_types *; gzip_min_length 1;")))
	wantRoundTrip(t, c, "key", strings.Repeat("value", 1000))
	wantStreams(t, c)
}

func TestNginxThatCaches(t *testing.T) {
	level.CI(t)
	t.Parallel()
	node := startNode(t, apitest.NewStore(t), &apitest.Cluster{})
	c := newClient(t, startNginx(t, "proxy_cache_path cache keys_zone=all:1m;"+simpleProxy(node.URL, "proxy_cache all; proxy_cache_valid any 1h;")))
	if _, err := c.Get(t.Context(), []byte("key")); !errors.Is(err, client.ErrNotFound) {
		t.Fatal(err)
	}
	for _, value := range []string{"old", "new"} {
		wantRoundTrip(t, c, "key", value)
		if _, err := c.Delete(t.Context(), []byte("key")); err != nil {
			t.Fatal(err)
		}
	}
}

func TestNginxThatNormalizesPaths(t *testing.T) {
	level.CI(t)
	t.Parallel()
	store, cluster := apitest.NewStore(t), &apitest.Cluster{}
	c := plainClient(t, startNginx(t, simpleProxy(startNode(t, store, cluster).URL+"/", "")))
	for _, key := range fragileKeys {
		if _, err := c.Delete(t.Context(), []byte(key)); !errors.Is(err, client.ErrRejected) || !strings.Contains(err.Error(), "proxy_pass") {
			t.Errorf("%q: %v; want an error that names proxy_pass", key, err)
		}
	}
	if store.Calls() > 0 || len(cluster.Asked()) > 0 {
		t.Errorf("%d calls have reached the store, and %v the cluster", store.Calls(), cluster.Asked())
	}
	for _, key := range plainKeys {
		wantRoundTrip(t, c, key, "value")
	}
}

func TestErrorPagesOfNginx(t *testing.T) {
	level.CI(t)
	t.Parallel()
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(silent.Close)
	c := plainClient(t, startNginx(t, fmt.Sprintf(`server { listen LISTEN; client_max_body_size 1k; proxy_read_timeout 10ms;
		location /api/kv/dead { proxy_pass http://%s; }
		location /api/kv/silent { proxy_pass %s; }
		location / { return 404; } }`, deadAddress(t), silent.URL)))
	for _, test := range []struct {
		key   string
		bytes int
		want  error
		title string
	}{
		{"dead", 0, client.ErrOutcomeUnknown, "502 Bad Gateway"},
		{"silent", 0, client.ErrOutcomeUnknown, "504 Gateway Time-out"},
		{"dead", 2000, client.ErrTooLarge, "413 Request Entity Too Large"},
		{"dead", 1 << 20, client.ErrTooLarge, "413 Request Entity Too Large"},
		{strings.Repeat("\xff", kv.MaxKey), 0, client.ErrTooLarge, "414 Request-URI Too Large"},
		{"other", 0, client.ErrRejected, "404 Not Found"},
	} {
		_, err := c.Put(t.Context(), []byte(test.key), make([]byte, test.bytes))
		if text := fmt.Sprint(err); !errors.Is(err, test.want) || !strings.Contains(text, test.title) || !strings.Contains(text, "proxy") || strings.Contains(text, "<") {
			t.Errorf("%.20q with %d bytes: %v; want %v with %s", test.key, test.bytes, err, test.want, test.title)
		}
	}
}

// By default, nginx sends a PUT to the next node if the first one has failed, even after the write.
func TestNginxThatRepeatsWrites(t *testing.T) {
	level.CI(t)
	t.Parallel()
	node := api.New(api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, NodeID: 1})
	var seen sync.Map
	var puts atomic.Int64
	failsOnce := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			puts.Add(1)
			if _, again := seen.LoadOrStore(r.URL.Path, true); !again {
				node.ServeHTTP(httptest.NewRecorder(), r)
				panic(http.ErrAbortHandler)
			}
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(failsOnce.Close)
	proxy := func(lines string) string {
		return startNginx(t, fmt.Sprintf("upstream localhost { server %s max_fails=0; server %[1]s max_fails=0; }", failsOnce.Listener.Addr())+
			simpleProxy("http://localhost", lines))
	}
	wantRoundTrip(t, newClient(t, proxy("")), "in a session", "value")
	if n := puts.Swap(0); n != 2 {
		t.Errorf("the write in a session has arrived %d times, want 2", n)
	}
	_, err := plainClient(t, proxy("proxy_next_upstream off;")).CompareAndSet(t.Context(), []byte("without"), 0, nil)
	if !errors.Is(err, client.ErrOutcomeUnknown) || puts.Load() != 1 {
		t.Errorf("the write without a session has arrived %d times: %v; want once, with an unknown outcome", puts.Load(), err)
	}
}

// halfWriter breaks the connection in the middle of a long body.
type halfWriter struct{ http.ResponseWriter }

func (w halfWriter) Write(p []byte) (int, error) {
	_, _ = w.ResponseWriter.Write(p[:len(p)/2])
	_ = http.NewResponseController(w.ResponseWriter).Flush()
	panic(http.ErrAbortHandler)
}

// By default, nginx speaks HTTP/1.0 to nodes, where a body without a length ends with its connection.
func TestNginxDoesNotHideTruncatedValue(t *testing.T) {
	level.CI(t)
	t.Parallel()
	node := api.New(api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, NodeID: 1})
	var failed atomic.Bool
	failsOnce := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && !failed.Swap(true) {
			w = halfWriter{w}
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(failsOnce.Close)
	wantRoundTrip(t, newClient(t, startNginx(t, simpleProxy(failsOnce.URL, ""))), "key", strings.Repeat("v", 50_000))
}
