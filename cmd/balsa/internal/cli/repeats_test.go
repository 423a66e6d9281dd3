package cli

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
)

func TestRepeatedMessageDoesNotFillLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		logger := slog.New(newRepeatLimiter(slog.NewTextHandler(&log, nil))).With("node", 1)
		lines := func(message string) int { return strings.Count(log.String(), message) }
		for i := range 600 { // for ten minutes
			logger.Warn("the disk is slow", "line", i)
			time.Sleep(time.Second)
		}
		logger.Warn("the disk has failed")
		if n := lines("the disk is slow"); n != maxRepeats+9 || lines("omitted_before=59") != 8 {
			t.Errorf("%d lines, want %d and one for each further minute:\n%s", n, maxRepeats, log.String())
		}
		if lines("the disk has failed") != 1 {
			t.Error("another message was omitted")
		}

		// After a minute without the message, it is news again.
		time.Sleep(2 * repeatInterval)
		logger.Warn("the disk is slow")
		time.Sleep(repeatInterval)
		log.Reset()
		for range maxRepeats {
			logger.Warn("the disk is slow")
		}
		if n := lines("the disk is slow"); n != maxRepeats {
			t.Errorf("%d of %d lines", n, maxRepeats)
		}
	})
}

// The log must contain each request that has changed the cluster.
func TestRequestsOfAdministratorsAreNeverOmitted(t *testing.T) {
	var log bytes.Buffer
	logger := slog.New(newRepeatLimiter(slog.NewTextHandler(&log, nil)))
	for range 2 * maxRepeats {
		logger.Info(api.AuditMessage)
	}
	if n := strings.Count(log.String(), api.AuditMessage); n != 2*maxRepeats {
		t.Errorf("%d of %d lines", n, 2*maxRepeats)
	}
}
