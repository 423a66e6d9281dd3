package server

import (
	"context"
	"time"

	"balsa/kv"
	"balsa/raft"
)

// freeSpaceInterval is how often a full node looks for deleted keys. It frees their space
// sooner than Pebble does, which costs additional writes.
const freeSpaceInterval = 2 * time.Second

// Quota implements [cluster.Service].
func (s service) Quota() (size, limit uint64) {
	if state := s.state.Load(); state != nil && s.cfg.StorageQuota != 0 {
		size = state.Size()
	}
	return size, s.cfg.StorageQuota
}

// SetRoom implements [cluster.Service].
func (s service) SetRoom(room raft.Room, reason string) {
	if room != s.room {
		s.room = room
		s.history.room(time.Now(), room, reason)
	}
	s.full.Store(reason)
}

// freeSpace frees the space of deleted keys while this node has no room.
func (s *server) freeSpace(ctx context.Context, state *kv.State) {
	for {
		select {
		case <-afterAbout(freeSpaceInterval):
		case <-ctx.Done():
			return
		}
		if reason, _ := s.full.Load().(string); reason == "" {
			continue
		}
		if err := state.FreeSpace(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot free the space of deleted keys", "error", err)
		}
	}
}
