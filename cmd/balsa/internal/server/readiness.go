package server

import (
	"context"
	"log/slog"
	"time"

	"balsa/api/wire"
)

const (
	// leaderlessAfter is how long there may be no leader until that is logged. An election takes
	// less, unless the election timeout is long.
	leaderlessAfter = 3 * time.Second
	// reminderInterval is the time between two messages about a node that is not ready.
	reminderInterval = time.Minute
)

// readinessLog logs when this node becomes ready. While it is not, it logs the reason that
// /readyz returns, now and then.
type readinessLog struct {
	log *slog.Logger
	// election is the election timeout.
	election time.Duration
	// ready is what the log says.
	ready bool
	// state is the current state, or "" if the node is ready.
	state string
	// since is when the node was first seen not to be ready, and next when to log that.
	since, next time.Time
}

// watchReadiness logs the readiness of this server until ctx ends.
func (s *server) watchReadiness(ctx context.Context) {
	r := readinessLog{log: s.log, election: s.cfg.Node.Election}
	for {
		if r.ready && s.isInReadyState(ctx) {
			r.observe(ctx, time.Now(), stateReady, "") // logs nothing
		} else if status, err := (clusterView{s}).Status(ctx); err == nil {
			r.observe(ctx, time.Now(), status.State, status.Message)
		}
		select {
		case <-afterAbout(time.Second):
		case <-ctx.Done():
			return
		}
	}
}

// isInReadyState reports whether the status has stateReady, without the cost of listing hundreds of members.
func (s *server) isInReadyState(ctx context.Context) bool {
	m := s.member.Load()
	if m == nil || s.diverged.Load() != nil || s.describeMissingFile() != "" {
		return false
	}
	status, err := m.node.Status(ctx)
	snapshots := wire.ClusterStatus{Receiving: addSnapshots(nil, m.node.Snapshots())}
	state, _ := describeState(status, snapshots, nil, s.cfg.Node.Election)
	return err == nil && state == stateReady
}

// observe logs the state and the message of a [wire.ClusterStatus], if that is due.
func (r *readinessLog) observe(ctx context.Context, now time.Time, state, message string) {
	if state == stateReady {
		if !r.ready {
			r.log.Info("this node is ready: " + message)
		}
		r.ready, r.state = true, ""
		return
	}
	if r.state == "" {
		r.since = now
	}
	level := slog.LevelInfo
	switch state {
	case stateElecting, stateRecovering:
		level = slog.LevelWarn
	case stateDiverged:
		level = slog.LevelError
	}
	if state != r.state {
		r.state, r.next = state, now.Add(reminderInterval) // other messages report how the other states begin
		switch state {
		case stateElecting:
			r.next = now.Add(max(leaderlessAfter, 2*r.election))
		case stateDiverged:
			r.next = now
		}
	}
	if now.Before(r.next) {
		return
	}
	r.ready, r.next = false, now.Add(reminderInterval)
	r.log.Log(ctx, level, "this node is not ready: "+message, "for", now.Sub(r.since).Round(time.Second))
}
