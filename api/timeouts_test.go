package api_test

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
)

// Only a whole part earns more time, so single bytes cannot keep a request alive.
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
