package server

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
)

// callingHandler logs nothing, and calls a function whenever it is asked for its level.
type callingHandler struct {
	slog.Handler
	call func()
}

func (h callingHandler) Enabled(context.Context, slog.Level) bool {
	h.call()
	return false
}

// The room is first measured while the Raft node starts. If the size were unknown then, a restarted
// node would accept writes beyond its quota until the second measurement.
func TestQuotaAppliesWhileRaftNodeStarts(t *testing.T) {
	var s *server
	var sizeKnownEarly atomic.Bool
	cfg := singleNodeConfig(t)
	cfg.StorageQuota = 1 << 30
	// The Raft node consults its logger during its start, which lets the test look at that moment.
	cfg.Logger = slog.New(callingHandler{slog.DiscardHandler, func() {
		if size, _ := (service{s, noStore{}}).Quota(); size > 0 && s.member.Load() == nil {
			sizeKnownEarly.Store(true)
		}
	}})
	s = newServer(t.Context(), cfg)
	defer s.stop()
	if err := s.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	waitReady(t, "http://"+s.ports.apiAddr)
	if !sizeKnownEarly.Load() {
		t.Error("the size of the state is unknown until the Raft node has started")
	}
}
