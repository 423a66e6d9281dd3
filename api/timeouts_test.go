package api_test

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
)

// The timeout restarts only after each 64 KiB of the body, so single bytes cannot keep a request alive.
func TestTricklingBodyTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		conn := startVirtual(t, api.Config{}, api.Limits{}).connect().begin(putHeader("k", 200_000) + strings.Repeat("x", 100_000))
		time.Sleep(20 * time.Second)
		_, _ = io.Copy(io.Discard, conn.begin("x"))
		if took := time.Since(began); took < 30*time.Second || took > 31*time.Second {
			t.Errorf("the request took %v", took)
		}
	})
}

// The body is a single chunk, so net/http returns from a read only when the buffer is full.
func TestChunkedBodyHasTimeoutForEachPart(t *testing.T) {
	const part, parts, piece = 64 << 10, 12, 4 << 10
	for perPart, want := range map[time.Duration]bool{0: true, 28 * time.Second: true, 32 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			n := startVirtual(t, api.Config{}, api.Limits{})
			conn := n.connect().begin(fmt.Sprintf("PUT /api/kv/k HTTP/1.1\r\nHost: localhost\r\n"+
				"Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n", parts*part))
			var sending sync.WaitGroup
			defer sending.Wait()
			sending.Go(func() {
				for range parts * part / piece {
					time.Sleep(perPart * piece / part)
					_, _ = conn.Write(make([]byte, piece))
				}
				_, _ = io.WriteString(conn, "\r\n0\r\n\r\n")
			})
			response, _ := io.ReadAll(conn)
			item, _, _ := n.store.Get([]byte("k"))
			if strings.HasPrefix(string(response), "HTTP/1.1 200") != want || (len(item.Value) == parts*part) != want {
				t.Errorf("with %v for each part, %d bytes were stored, and the response is %q", perPart, len(item.Value), response)
			}
		})
	}
}
