package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"balsa/gossip/cluster"
	"balsa/linearizability_test/testcluster"
	"balsa/raft"
)

// Examples of operating a replica, to which docs/use/embedding.md links.

func describe(ctx context.Context, replica *cluster.Replica) (string, error) {
	s, err := replica.Status(ctx)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("leader %d, term %d, applied %d, voters %v, learners %v",
		s.Leader, s.CurrentTerm, s.LastApplied, s.Configuration.Voters(), s.Configuration.Learners()), nil
}

// countSeconds returns when ctx ends or the replica stops. Run it on every node.
func countSeconds(ctx context.Context, replica *cluster.Replica) error {
	return replica.WhileLeader(ctx, func(ctx context.Context, term raft.Term) {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
			}
			if _, err := replica.Propose(ctx, []byte("/seconds 1")); err != nil {
				slog.Warn("a second may be missing", "term", term, "error", err)
			}
		}
	})
}

// saveBackup replaces the file only with a complete backup.
func saveBackup(ctx context.Context, replica *cluster.Replica, file string) error {
	f, err := os.CreateTemp(filepath.Dir(file), "backup")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if err := errors.Join(replica.Backup(ctx, f), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}

func TestFunctionsOfThePage(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg := cluster.Config{ID: 1, DataDir: t.TempDir(), RPCAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	c, ctx, file := counters{}, t.Context(), filepath.Join(t.TempDir(), "counters.backup")
	replica, err := cluster.Replicate(ctx, cfg, c)
	must(err)
	defer replica.Close()
	ended := make(chan error, 1)
	go func() { ended <- countSeconds(ctx, replica) }()
	testcluster.Until(t, "a second", func() (counted bool) {
		must(replica.ReadLocal(ctx, func() { counted = c["/seconds"] > 0 }))
		return counted
	})
	if text, err := describe(ctx, replica); err != nil || !strings.HasPrefix(text, "leader 1, term 2,") || !strings.HasSuffix(text, "voters [n1], learners []") {
		t.Errorf("got %q, %v", text, err)
	}
	must(saveBackup(ctx, replica, file))
	must(replica.Close())
	<-ended

	cfg.DataDir, c = t.TempDir(), counters{}
	if must(cluster.Restore(ctx, cfg, c, file)); c["/seconds"] == 0 {
		t.Errorf("the restored state is %v", c)
	}
}
