package api_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/linearizability_test/level"
)

const get = "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n"

func TestAnnouncedBodiesNeedNoMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, api.Config{MaxBodyMemory: 100_000}, api.Limits{})
		for range 10 {
			n.connect().begin(putHeader("a", 90_000))
		}
		synctest.Wait()
		if got := n.connect().put("b", strings.Repeat("v", 90_000)); got.status != 200 {
			t.Errorf("%d %s", got.status, got.body)
		}
	})
}

func TestStalledClientsLoseTheirMemory(t *testing.T) {
	value := strings.Repeat("v", 150_000)
	for name, request := range map[string]string{
		"half a body":     putHeader("a", len(value)) + value[1:],
		"bytes":           fmt.Sprintf(get, "/api/kv/large"),
		"text":            fmt.Sprintf(get, "/api/read/large"),
		"consistent text": fmt.Sprintf(get, "/api/consistent_read/large"),
		"list":            fmt.Sprintf(get, "/api/kv"),
		"long polling":    fmt.Sprintf(get, "/api/watch?after=0&wait=1m"),
		"events":          fmt.Sprintf(get, "/api/watch?after=0"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startVirtual(t, api.Config{MaxBodyMemory: 400_000}, api.Limits{})
				n.connect().put("large", value)
				for range 2 {
					n.connect().begin(request)
				}
				synctest.Wait()
				wantProblem(t, n.connect().put("b", value), wire.Busy)
				if got := n.connect().put("b", "small"); got.status != 200 {
					t.Errorf("a small value: %d %s", got.status, got.body)
				}
				time.Sleep(time.Second)
				if got := n.connect().put("b", value); got.status != 200 {
					t.Errorf("after a second: %d %s", got.status, got.body)
				}
			})
		})
	}
}

func TestWaitersAreListedWhileDataFillsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, api.Config{MaxBodyMemory: 100_000}, api.Limits{})
		c := n.connect()
		c.put("large", strings.Repeat("v", 99_000))
		for i := range 100 {
			c.put(fmt.Sprint(wire.WaitersPrefix("lock"), "/", i), "")
		}
		n.connect().begin(fmt.Sprintf(get, "/api/kv/large"))
		synctest.Wait()
		wantProblem(t, c.get("/api/kv?values=false"), wire.Busy)
		if got := c.get("/api/kv?values=false&prefix=" + wire.WaitersPrefix("lock")); got.status != 200 {
			t.Errorf("%d %s", got.status, got.body)
		}
	})
}

// Escapes make the JSON form of a value up to six times as long. Only the value counts against the
// budget, so the node must not keep that text until the client has read it.
func TestSlowClientsDoNotKeepEscapedText(t *testing.T) {
	level.Alone(t)
	const clients, size = 10, 500_000
	batch := `{"operations":[{"op":"get","key":"a"}]}`
	for name, request := range map[string]string{
		"text":  fmt.Sprintf(get, "/api/read/a"),
		"list":  fmt.Sprintf(get, "/api/kv"),
		"watch": fmt.Sprintf(get, "/api/watch?after=0"),
		"poll":  fmt.Sprintf(get, "/api/watch?after=0&wait=1s"),
		"batch": fmt.Sprintf("POST /api/batch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(batch), batch),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				value := strings.Repeat("\x01", size)
				n := startVirtual(t, api.Config{MaxBodyMemory: clients*size + size/2}, api.Limits{})
				n.connect().put("a", value)
				before := liveHeap()
				for range clients {
					n.connect().begin(request)
				}
				synctest.Wait()
				if grown := liveHeap() - before; grown > 2*clients*size {
					t.Errorf("%d clients of a value of %d bytes keep %d bytes", clients, size, grown)
				}
				wantProblem(t, n.connect().put("b", value), wire.Busy)
			})
		})
	}
}

// forgetfulStore fails a put whose value stays in memory although the store no longer needs it.
type forgetfulStore struct{ api.Store }

func (forgetfulStore) Write(_ context.Context, w kv.Write) (kv.Result, error) {
	body := weak.Make(&w.Value[0])
	runtime.GC()
	if body.Value() != nil {
		return kv.Result{}, errors.New("the body is still in memory")
	}
	return kv.Result{Revision: 1}, nil
}

func TestWaitingWriteDoesNotKeepLargeBody(t *testing.T) {
	server := serve(t, forgetfulStore{apitest.NewStore(t)}, nil)
	wantBody(t, send(t, "PUT", server.URL+"/api/kv/a", strings.Repeat("v", kv.DefaultMaxValue)), 200, `{"revision":1}`)
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // pools keep their contents for one collection
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestOperationsCountAgainstMemory(t *testing.T) {
	server := serveConfig(t, api.Config{Store: apitest.Always(txnStore(t)), Cluster: &apitest.Cluster{}, MaxBodyMemory: 100_000})
	for path, field := range map[string]string{"/api/batch": "operations", "/api/txn": "then"} {
		body := func(operations int) string {
			const put = `{"op":"put","key":"k%d","value":""}`
			all := fmt.Sprintf(put, 0)
			for i := 1; i < operations; i++ {
				all += "," + fmt.Sprintf(put, i)
			}
			return `{"` + field + `":[` + all + `]}`
		}
		wantProblem(t, send(t, "POST", server.URL+path, body(380)), wire.Busy) // 14,000 bytes
		if got := send(t, "POST", server.URL+path, body(200)); got.status != 200 {
			t.Errorf("%s with fewer operations: %d %s", path, got.status, got.body)
		}
	}
}

func TestValueThatExceedsAllMemoryCanBeRead(t *testing.T) {
	store, value := apitest.Always(apitest.NewStore(t)), strings.Repeat("v", 200_000)
	large := serveConfig(t, api.Config{Store: store, Cluster: &apitest.Cluster{}})
	small := serveConfig(t, api.Config{Store: store, Cluster: &apitest.Cluster{}, MaxBodyMemory: 100_000})
	send(t, "PUT", large.URL+"/api/kv/a", value)
	for _, path := range []string{"/api/kv/a", "/api/read/a", "/api/kv", "/api/watch?after=0&wait=0s"} {
		if got := send(t, "GET", small.URL+path, ""); !strings.Contains(got.body, value) {
			t.Errorf("%s: %d %.200s", path, got.status, got.body)
		}
	}
}

// It would be rejected as busy however often the client tried.
func TestWriteThatExceedsAllMemoryIsTooLarge(t *testing.T) {
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, MaxBodyMemory: 100_000})
	wantProblem(t, send(t, "POST", server.URL+"/api/write", `{"key":"a","value":"`+strings.Repeat(`\u0001`, 20_000)+`"}`), wire.TooLarge)
}

func TestSlowClientsKeepTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		value := strings.Repeat("v", 500_000)
		n := startVirtual(t, api.Config{MaxBodyMemory: 600_000}, api.Limits{})
		n.connect().put("a", value)
		slow := n.connect().begin(fmt.Sprintf(get, "/api/kv/a"))
		for range 4 {
			if _, err := io.CopyN(io.Discard, slow, 100_000); err != nil {
				t.Fatal(err)
			}
			time.Sleep(700 * time.Millisecond)
			wantProblem(t, n.connect().put("b", value[:200_000]), wire.Busy)
		}
	})
}
