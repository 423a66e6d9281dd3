package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"balsa/gossip"
	"balsa/raft"
)

// stopIfCopied ends this server if its data directory is a copy of one that another process
// already uses. A lock protects only the directory itself. Two servers with one identity could
// vote for different leaders in the same term.
func (s *Server) stopIfCopied(ctx context.Context) {
	changed, stop := s.Gossip.Watch()
	defer stop()
	for {
		for _, c := range s.Gossip.Conflicts() {
			// The conflict has the address of the process that must stop.
			if c.Kind == gossip.ConflictInstance && c.Addr == s.Gossip.Self().GossipAddr {
				s.fail(errors.Join(errors.New("this node must not run: "+c.Message), os.WriteFile(s.copyFile(), []byte(c.Message), 0o600)))
				return
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// summaryTimeout limits how long gossip waits for Raft's loop, which a program's logger can block.
const summaryTimeout = 2 * time.Second

// summarizeLog implements [gossip.Config].Log. It prefers the Raft node to the log store, which
// would wait for a write in progress.
func (s *Server) summarizeLog() gossip.LogSummary {
	if s.waitsAsRestored() {
		return gossip.LogSummary{} // a recovered copy has the later term, but must not stop its original
	}
	if m := s.member.Load(); m != nil {
		ctx, cancel := context.WithTimeout(context.Background(), summaryTimeout)
		defer cancel()
		if status, err := m.node.Status(ctx); err == nil && len(status.Terms) > 0 {
			return gossip.LogSummary{
				Term: uint64(status.Terms[len(status.Terms)-1].Term), Index: uint64(status.LastIndex),
				Current: status.Leader != raft.None && status.LastIndex >= status.LeaderCommit,
			}
		}
	}
	_, log, _ := s.logStore.State() // after an error, as if it were empty
	summary := gossip.LogSummary{Term: uint64(log.Start.Term), Index: uint64(log.Last)}
	if n := len(log.Spans); n > 0 {
		summary.Term = uint64(log.Spans[n-1].Term)
	}
	return summary
}

// copyFile marks a data directory that was found to be a copy. A supervisor starts such a node again
// and again. Without the file, it would take the place of the original when that restarts.
func (s *Server) copyFile() string { return filepath.Join(s.cfg.DataDir, "is-copy") }

// checkNotCopy returns an error if an earlier run with this log has written copyFile.
func (s *Server) checkNotCopy() error {
	conflict, err := os.ReadFile(s.copyFile())
	if err != nil {
		return nil
	}
	if !strings.Contains(string(conflict), gossip.UUID(s.logStore.Identity().InstanceID).String()) {
		return nil // the file is incomplete, or the log was replaced since
	}
	return fmt.Errorf("this node must not run, because of an earlier conflict: %s. Only if the other one is permanently stopped, "+
		"and has no more recent data than this directory, delete %q and start the node again", conflict, s.copyFile())
}
