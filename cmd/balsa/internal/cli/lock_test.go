package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
)

// The test reads each request's timeout from the header that the client sends to the node.
func TestLastRequestsAllowForLatency(t *testing.T) {
	const opening = 10 * time.Millisecond
	for _, latency := range []time.Duration{0, time.Minute} {
		var waits sync.Map // by method
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			wait, _ := time.ParseDuration(r.Header.Get(wire.HeaderTimeout) + "ms")
			waits.Store(r.Method, wait)
			time.Sleep(opening)
			_, _ = io.WriteString(w, `{"session":1,"ttl":"1h"}`)
		}))
		t.Cleanup(node.Close)
		opened, err := client.New(client.Config{Addresses: []string{node.URL}, Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(opened.Close)
		c, began := &longLivedClient{Client: opened}, time.Now()
		session, err := c.openSession(t.Context(), time.Hour)
		if took := time.Since(began); err != nil || c.latency < opening || c.latency > took {
			t.Fatalf("the opening took %v, and the latency is %v: %v", took, c.latency, err)
		}

		c.latency = latency
		_ = checkHeld(c, &client.Lock{Fence: new(client.Fence)})
		_ = c.endSession(session)
		for method, usual := range map[string]time.Duration{http.MethodGet: time.Second, http.MethodDelete: 2 * time.Second} {
			stored, _ := waits.Load(method)
			wait, _ := stored.(time.Duration) // 0 if the request timed out before it arrived, as on a busy machine
			if wait < latency*3/2 || wait > usual+2*latency {
				t.Errorf("with a latency of %v, the node may wait %v for %s", latency, wait, method)
			}
		}
	}
}
