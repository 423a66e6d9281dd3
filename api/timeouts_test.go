package api_test

import (
	"bytes"
	"fmt"
	"io"
	"slices"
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

// A slow client transfers each part of a body in pieces.
const part, piece = 64 << 10, 4 << 10

// completesWith says whether a transfer completes if the client takes this long for each part.
var completesWith = map[time.Duration]bool{0: true, 28 * time.Second: true, 32 * time.Second: false}

// Within a chunk, net/http returns from a read only when the buffer is full. The second size of
// chunk makes reads begin in the middle of a part.
func TestChunkedBodyHasTimeoutForEachPart(t *testing.T) {
	const size = 720 << 10
	for _, chunk := range []int{size, 60 << 10} {
		body := strings.Repeat(fmt.Sprintf("%x\r\n%s\r\n", chunk, make([]byte, chunk)), size/chunk) + "0\r\n\r\n"
		for perPart, want := range completesWith {
			synctest.Test(t, func(t *testing.T) {
				n := startVirtual(t, api.Config{}, api.Limits{})
				conn := n.connect().begin("PUT /api/kv/k HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n")
				var sending sync.WaitGroup
				defer sending.Wait()
				sending.Go(func() {
					for line := range bytes.Lines([]byte(body)) {
						for data := range slices.Chunk(line, piece) {
							time.Sleep(perPart * time.Duration(len(data)) / part)
							_, _ = conn.Write(data)
						}
					}
				})
				response, _ := io.ReadAll(conn)
				item, _, _ := n.store.Get([]byte("k"))
				if strings.HasPrefix(string(response), "HTTP/1.1 200") != want || (len(item.Value) == size) != want {
					t.Errorf("with chunks of %d bytes and %v for each part, %d bytes were stored, and the response is %q",
						chunk, perPart, len(item.Value), response)
				}
			})
		}
	}
}

// The handlers of these routes write pieces that do not end with a part.
func TestResponseHasTimeoutForEachPart(t *testing.T) {
	for _, path := range []string{"/spec", "/api/kv"} {
		for perPart, want := range completesWith {
			synctest.Test(t, func(t *testing.T) {
				conn := startVirtual(t, api.Config{}, api.Limits{}).connect()
				for key := range 6 {
					conn.put(fmt.Sprint(key), strings.Repeat("x", 60<<10))
				}
				conn.begin("GET " + path + " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
				var response strings.Builder
				var err error
				for err == nil {
					time.Sleep(perPart * piece / part)
					_, err = io.CopyN(&response, conn, piece)
				}
				if complete := strings.HasSuffix(response.String(), "\r\n0\r\n\r\n"); complete != want {
					t.Errorf("%s with %v for each part: %d bytes arrived; complete: %t", path, perPart, response.Len(), complete)
				}
			})
		}
	}
}
