package httpserver_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/internal/httpserver"
)

func TestWarningAboutConnectionsIsRepeatedRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, httpserver.Limits{MaxConnections: 1})
		for hour := range 3 {
			for range 10 {
				n.connect()
			}
			synctest.Wait()
			if lines := strings.Count(n.log.String(), "\n"); lines != hour+1 {
				t.Fatalf("%d lines after %d hours:\n%s", lines, hour, n.log.String())
			}
			time.Sleep(time.Hour)
		}
	})
}

// A client that has just connected has sent its request, or does so any moment. If the node closed the
// connection, the client would not know whether its write happened.
func TestShutdownAnswersNewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, httpserver.Limits{})
		connected, silent := n.connect(), n.connect()
		synctest.Wait()
		n.stop()
		time.Sleep(100 * time.Millisecond)
		if got := connected.get("/"); got.status != 200 {
			t.Errorf("%d %s", got.status, got.body)
		}
		if began := time.Now(); !silent.isClosed() || time.Since(began) > time.Second {
			t.Errorf("the unused connection was open for %v", time.Since(began))
		}
	})
}
