package api_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

func TestNewConnectionReplacesLongestIdleOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, api.Config{}, api.Limits{MaxConnections: 3})
		watch := n.connect().begin("GET /api/watch?wait=1m HTTP/1.1\r\nHost: localhost\r\n\r\n")
		first, second := n.connect(), n.connect()
		for _, c := range []*virtualConn{first, second, first} {
			time.Sleep(time.Second)
			c.get("/healthz")
		}
		synctest.Wait()
		third := n.connect()
		if got := third.put("a", "1"); got.status != 200 {
			t.Errorf("the new connection: %d %s", got.status, got.body)
		}
		if !second.isClosed() {
			t.Error("the connection that was idle for longest is open")
		}
		if got := first.get("/api/kv/a"); got.status != 200 {
			t.Errorf("the other idle connection: %d %s", got.status, got.body)
		}
		if got := watch.reply(); !strings.Contains(got.body, `"key":"a"`) {
			t.Errorf("the watch: %d %s", got.status, got.body)
		}
	})
}

func TestHealthChecksPassWhileClientsUseAllConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metrics := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "metrics") })
		n := startVirtual(t, api.Config{Metrics: metrics}, api.Limits{MaxConnections: 1})
		watch := n.connect().begin("GET /api/watch?wait=1m HTTP/1.1\r\nHost: localhost\r\n\r\n")
		synctest.Wait()
		for range 100 {
			n.connect() // and sends nothing
		}
		for _, path := range api.HealthPaths {
			if got := n.connect().get(path); got.status != 200 {
				t.Errorf("%s: %d %s", path, got.status, got.body)
			}
		}
		client := n.connect()
		wantProblem(t, client.get("/api/kv?limit=1"), wire.Busy)
		if !client.isClosed() {
			t.Error("the connection stays reserved for health checks, although the client uses it")
		}
		if got := watch.reply(); got.status != 200 {
			t.Errorf("the watch: %d %s", got.status, got.body)
		}
		synctest.Wait()
		if got := n.connect().put("a", "1"); got.status != 200 {
			t.Errorf("after the watch: %d %s", got.status, got.body)
		}
	})
}

func TestSessionIsRenewedWhileClientsUseAllConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, api.Config{}, api.Limits{MaxConnections: 1})
		n.store.RaiseVersion(t)
		const rest = " HTTP/1.1\r\nHost: localhost\r\n\r\n"
		only := n.connect()
		var opened wire.Session
		if err := json.Unmarshal([]byte(only.begin("POST /api/sessions"+rest).reply().body), &opened); err != nil {
			t.Fatal(err)
		}
		watch := only.begin("GET /api/watch?wait=1m" + rest)
		synctest.Wait()
		for _, method := range []string{"PUT", "DELETE"} {
			client := n.connect()
			if got := client.begin(fmt.Sprint(method, " /api/sessions/", opened.Session, rest)).reply(); got.status != 200 {
				t.Errorf("%s: %d %s", method, got.status, got.body)
			}
			if !client.isClosed() {
				t.Errorf("%s: the client keeps a reserved connection", method)
			}
		}
		wantProblem(t, n.connect().begin("POST /api/sessions"+rest).reply(), wire.Busy)
		watch.reply()
	})
}

func TestHealthPathsSupportAnyHostAndHEAD(t *testing.T) {
	metrics := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "metrics") })
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, Metrics: metrics})
	for _, path := range api.HealthPaths {
		for _, method := range []string{"GET", "HEAD"} {
			if got := send(t, method, server.URL+path, "", "Host", "db1.example.com"); got.status != 200 {
				t.Errorf("%s %s: %d %s", method, path, got.status, got.body)
			}
		}
	}
}
