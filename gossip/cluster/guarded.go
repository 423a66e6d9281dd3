package cluster

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/gossip/cluster/internal/disk"
)

// A server runs these safeguards:
//
//   - It stops a node whose log has diverged: see [Server.Diverged]. This needs the files "applied" and
//     "diverged-*" in the data directory.
//   - It finds members that gossip has lost.
//   - It ends forwarded requests that wait for a former leader.
//   - If Config.Log.FS is from [NewFS], it watches the data directory and the free space.

// NewFS returns the file system for the log and other stores in a data directory. [Prepare] calls it
// for Config.Log.FS. It keeps a reserve of space for the time when the disk is full. It is an
// [io.Closer]: close it after the stores.
//
// After Open, changes and syncs wait while a file of the stores is missing, so that the node
// acknowledges no write that a restart would not find. The stores cannot be closed then. Each operation
// that waits calls waiting repeatedly, so that an owner that is stopping can give up. Up to keptTables
// table files are held open, so that they can be read even after their deletion.
func NewFS(dataDir string, keptTables int, waiting func(missing string), log *slog.Logger) vfs.FS {
	d := disk.New(dataDir, log)
	d.KeepOpen(keptTables)
	return &guardedFS{d, waiting}
}

type guardedFS struct {
	*disk.Disk
	waiting func(missing string)
}

// guardFiles begins to guard the data directory, if the log is on a file system from NewFS.
func (s *Server) guardFiles() {
	if s.disk, _ = s.cfg.Log.FS.(*guardedFS); s.disk != nil {
		s.removeAccess()
		s.disk.Guard(s.disk.waiting)
	}
}

// guardMember starts the safeguards that need a Raft node.
func (s *Server) guardMember(m *member) {
	m.run(s.findMissingMembers)
	m.run(func(ctx context.Context) { s.abandonFormerLeaders(ctx, m.node) })
	if s.disk != nil {
		m.run(func(ctx context.Context) { s.watchRoom(ctx, m.node) })
	}
}

// Diverged returns nil unless the log of this node conflicts with that of a leader, now or before a
// restart. The error is or wraps a [*raft.DivergedError]. The Raft node stops then, and StartNode fails.
// Call Diverged when [node.Node.Done] is closed, because the node may have no error of its own, and
// then StopNode or Close, which record the conflict.
func (s *Server) Diverged() error { return s.divergence.Err() }

// afterAbout is like [time.After], but rounds the time to a full second, so that all repeated work is
// done at the same moments: a node at rest spends nearly all of its CPU time on waking up.
func afterAbout(d time.Duration) <-chan time.Time {
	return time.After(time.Until(time.Now().Add(d).Round(min(d, time.Second))))
}

// sleepAbout waits for about d, and returns false if ctx ends first.
func sleepAbout(ctx context.Context, d time.Duration) bool {
	select {
	case <-afterAbout(d):
		return true
	case <-ctx.Done():
		return false
	}
}
