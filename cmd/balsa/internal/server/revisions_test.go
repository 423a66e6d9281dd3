package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"balsa/raft"
)

func TestWrongClockIsReported(t *testing.T) {
	year := func(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }
	written := year(2026)
	for _, c := range []struct {
		now      time.Time
		revision raft.Index
		want     time.Time
		warning  string
	}{
		{year(2027), 75, year(2027), ""},
		{written.Add(-time.Second), 75, written.Add(-time.Second), ""},
		{year(2025), 75, written, "is behind the backup"},
		{year(1960), 75, written, "is behind the backup"},
		{year(2027), raft.Index(year(2028).UnixMicro()), year(2027), "whose revision"},
		{year(2300), 75, written, "too far ahead"},
	} {
		var log bytes.Buffer
		got := OfflineConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))}.revisionTime(c.now, "the backup", written, c.revision)
		if !got.Equal(c.want) || !strings.Contains(log.String(), c.warning) || strings.Contains(log.String(), "--min-revision") != (c.warning != "") {
			t.Errorf("at %v: revisions continue from %v, want %v; log %q, want %q", c.now, got, c.want, &log, c.warning)
		}
	}
}
