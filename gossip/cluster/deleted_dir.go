package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"balsa/raft"
)

// If files of the data directory are deleted, moved or replaced while the node runs, no write to
// its disk completes any more: see gossip/cluster/internal/disk/guard.go. So it acknowledges nothing and casts
// no vote. It does not stop, because it may have the only copy of the data, and can still be read.

const (
	// deletedDirInterval is how often a node looks for its files, in addition to each sync.
	deletedDirInterval = time.Second
	// deletedDirReminder is the time between two messages that they are missing.
	deletedDirReminder = time.Minute
)

// watchDataDir reports missing files, and lets another node lead.
func (s *Server) watchDataDir(ctx context.Context) {
	var reported time.Time
	for sleepAbout(ctx, deletedDirInterval) {
		file := s.disk.Missing()
		s.missingFile.Store(file)
		problem := (*s.service.Load()).SetMissingFile(file, describeMissingFile(file))
		switch {
		case file == "" && !reported.IsZero():
			reported = time.Time{}
			s.log.Info("the files of the data directory are back; this node continues")
		case file != "" && time.Since(reported) >= deletedDirReminder:
			reported = time.Now()
			s.log.Error(problem)
		}
		if file != "" {
			s.transferToIntactVoter(ctx)
		}
	}
}

func describeMissingFile(file string) string {
	if file == "" {
		return ""
	}
	return fmt.Sprintf("the data directory was deleted, moved or replaced, or a part of it, while this node runs: %s is missing. "+
		"The node accepts no writes. Do not stop it yet, because it may have the only copy of the data. "+
		"If the files were moved, move them back, and it continues", file)
}

// NothingToRescue is the result of [Service].SetMissingFile for a node that has had no data since its start.
func NothingToRescue(file string) string {
	return fmt.Sprintf("the file %s was deleted, moved or replaced, perhaps by a volume that was mounted late. "+
		"This node has had no data since its start, so there is nothing to rescue: restart it", file)
}

// transferToIntactVoter gives up leadership if a majority of the voters has its files. Otherwise
// no other node could be elected, and reads and backups need a leader.
func (s *Server) transferToIntactVoter(ctx context.Context) {
	m := s.member.Load()
	if m == nil || m.node.Leader() != s.cfg.ID {
		return
	}
	_, configuration := m.node.Configuration()
	voters := configuration.Voters()
	intact := make([]raft.NodeID, len(voters))
	var all sync.WaitGroup
	for i, id := range voters {
		if id == s.cfg.ID {
			continue
		}
		all.Go(func() {
			if r, err := s.askReport(ctx, id); err == nil && r.MissingFile == "" {
				intact[i] = id
			}
		})
	}
	all.Wait()
	intact = slices.DeleteFunc(intact, func(id raft.NodeID) bool { return id == raft.None })
	if len(intact) <= len(voters)/2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*s.cfg.Node.Election)
	defer cancel()
	_ = m.node.TransferLeadership(ctx, intact[0]) // watchDataDir tries again
}
