package api_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"balsa/api"
	"balsa/kv"
	"balsa/linearizability_test/level"
)

// putShort writes some keys such as f/12, each in a revision of its own.
func (n *virtualNode) putShort(count int) {
	n.t.Helper()
	for i := range count {
		write := kv.Write{Key: fmt.Appendf(nil, "f/%d", i), Value: []byte("1")}
		if _, err := n.store.Write(n.t.Context(), write); err != nil {
			n.t.Fatal(err)
		}
	}
}

func postBatch(operation string) string {
	body := `{"operations":[` + strings.TrimSuffix(numbered(1024, operation+","), ",") + "]}"
	return head("POST /api/batch") + fmt.Sprintf("Content-Length: %d\r\n\r\n", len(body)) + body
}

// With short keys and values, nearly all memory is for the structures around them.
func TestShortItemsStayWithinBudget(t *testing.T) {
	level.Alone(t)
	const budget = 5 << 20
	for name, request := range map[string]string{
		"events":             fmt.Sprintf(get, "/api/watch?after=0"),
		"long polling":       fmt.Sprintf(get, "/api/watch?after=0&wait=1m"),
		"list":               fmt.Sprintf(get, "/api/kv?limit=10000"),
		"reads":              postBatch(`{"op":"get","key":"f/%d"}`),
		"reads without keys": postBatch(`{"op":"get","key":"%d"}`),
		"writes":             postBatch(`{"op":"put","key":"%d","value":""}`),
		"invalid operations": postBatch(`{"op":"%d"}`),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startVirtual(t, api.Config{MaxBodyMemory: budget}, api.Limits{})
				n.putShort(3000)
				if held := heldByEach(n, request, 0); held > mostPerClient+budget/100 {
					t.Errorf("each client keeps %d bytes", held)
				}
			})
		})
	}
}

func TestWatchCatchesUpWhileOthersPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{MaxBodyMemory: 300_000})
		const count = 2000
		for i := range count {
			n.put(fmt.Sprint("f/", i), "1")
		}
		var stream events
		for range 20 {
			stream = n.events("?after=0")
			synctest.Wait()
		}
		for next := 1; next <= count; {
			switch got := stream.next(); {
			case strings.HasPrefix(got, fmt.Sprintf("id: %d\n", next)):
				next++
			case !strings.HasPrefix(got, "event: mark"):
				t.Fatalf("got %q, want revision %d", got, next)
			}
		}
	})
}

// The history has long dropped the transactions in which the watched values arrived.
func TestSlowWatchKeepsNoLogEntry(t *testing.T) {
	level.Alone(t)
	synctest.Test(t, func(t *testing.T) {
		const watches, watched, others = 5, 20_000, 1_000_000
		n := startVirtual(t, api.Config{}, api.Limits{})
		n.store.RaiseVersion(t)
		var slow []*virtualConn
		for i := range watches + 2 {
			path := fmt.Sprint("/api/watch?wait=1m&key=a&after=", n.store.Applied())
			txn := kv.Txn{Then: []kv.Op{{Key: []byte("a"), Value: make([]byte, watched)}, {Key: []byte("b"), Value: make([]byte, others)}}}
			if _, err := n.store.Write(t.Context(), kv.Write{Txn: &txn}); err != nil {
				t.Fatal(err)
			}
			if i < watches {
				slow = append(slow, n.connect().offer(fmt.Sprintf(get, path)))
			}
		}
		synctest.Wait()
		before := liveHeap()
		for _, c := range slow {
			c.Close()
		}
		synctest.Wait()
		if held := (before - liveHeap()) / watches; held > others/4 {
			t.Errorf("each watch of %d bytes keeps %d bytes", watched, held)
		}
	})
}
