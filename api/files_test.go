package api_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/linearizability_test/level"
)

func TestSlowReadersOfFilesNeedLittleMemory(t *testing.T) {
	level.Alone(t)
	for name, request := range map[string]string{
		"without gzip":        head("GET /swagger-ui-bundle.js"),
		"thousands of ranges": head("GET /ui") + "Range: bytes=" + strings.Repeat("1-1,", 2500) + "1-1\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startVirtual(t, api.Config{}, api.Limits{})
				if held := heldByEach(n, request+"\r\n", 0); held > mostPerClient {
					t.Errorf("each client keeps %d bytes", held)
				}
				time.Sleep(time.Second)
				for _, path := range []string{"/", "/ui"} {
					if got := n.connect().get(path); got.status != 200 {
						t.Errorf("%s after the others have stalled: %d %s", path, got.status, got.body)
					}
				}
			})
		})
	}
}
