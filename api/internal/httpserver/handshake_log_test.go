package httpserver

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailedHandshakesDoNotFillLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l handshakeLog
		if !l.isNew("no TLS") || l.isNew("no TLS") || !l.isNew("expired") {
			t.Error("want each reason once")
		}
		lines := 2
		for i := range 1000 {
			if l.isNew(fmt.Sprint("certificate ", i)) {
				lines++
			}
		}
		if lines != maxLoggedReasons {
			t.Errorf("%d lines, want %d", lines, maxLoggedReasons)
		}
		time.Sleep(reminderInterval)
		if !l.isNew("no TLS") {
			t.Error("a lasting problem is not logged again")
		}
	})
}
