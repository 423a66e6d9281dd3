package linearizability_test

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/mutants"
)

// plantedInLayers lists tempting optimizations in each layer, with a scenario in virtual time that must show a
// client's wrong answer.
var plantedInLayers = []struct {
	scenario string
	bug      mutants.Mutant
}{
	{"leader_misses_its_transfer", mutants.Mutant{
		Name: "read-trusts-recent-replies", File: "raft/read.go",
		Old: `	c.reads.waiting = append(c.reads.waiting, read{id, c.id})`,
		New: `	if term, _ := c.log.term(c.commitIndex); term == c.currentTerm && c.now-c.lastContact() <= 1 {
		c.answerRead(read{id, c.id}, c.commitIndex)
		return
	}
	c.reads.waiting = append(c.reads.waiting, read{id, c.id})`,
	}},
	{"slow_node", mutants.Mutant{
		Name: "read-joins-earlier-request", File: "raft/node/reads.go",
		Old: `	r.nextID++`,
		New: `	if waiters, ok := r.requested[r.nextID]; ok {
		r.requested[r.nextID], r.queued = append(waiters, r.queued...), nil
		return
	}
	r.nextID++`,
	}},
	{"power_fails_everywhere", mutants.Mutant{
		Name: "follower-replies-before-sync", File: "raft/node/pipeline.go",
		Old: `	if len(writes) > 0 {`,
		New: `	n.cfg.Transport.Send(saved.toPeers)
	saved.toPeers = nil
	if len(writes) > 0 {`,
	}},
	{"power_fails_everywhere", mutants.Mutant{
		Name: "one-sync-in-20-ms", File: "raft/logstore/save.go",
		Old: `s.commit(pebble.Sync)`,
		New: `s.commit(&pebble.WriteOptions{Sync: s.syncIsDue()})`,
		Also: &mutants.Edit{Old: `// Save applies all`, New: `import "sync"

var lastSyncs sync.Map

func (s *Store) syncIsDue() bool {
	if last, ok := lastSyncs.Load(s); ok && time.Since(last.(time.Time)) < 20*time.Millisecond {
		return false
	}
	lastSyncs.Store(s, time.Now())
	return true
}

// Save applies all`},
	}},
	{"snapshot", mutants.Mutant{
		Name: "snapshot-keeps-deleted-keys", File: "kv/install.go",
		Old: `_, err := s.db.IngestAndExcise(context.Background(), tables, nil, nil, allKeys)`,
		New: `err := s.db.Ingest(context.Background(), tables)`,
	}},
	{"connections_break", mutants.Mutant{
		Name: "lost-command-counts-as-unsent", File: "rpc/forward.go",
		Old: `	return nil, true, lostAfterSending(c.reason())`,
		New: `	return nil, false, lostAfterSending(c.reason())`,
	}},
	{"leader_cut_off_with_a_follower", mutants.Mutant{
		Name: "leader-reads-own-state", File: "api/text.go",
		Old: `	item, found, err := r.store.LinearizableGet(ctx, []byte(r.key))`,
		New: `	if h.config.Leader != nil && h.config.Leader() == h.config.NodeID {
		return h.read(ctx, w, r)
	}
	item, found, err := r.store.LinearizableGet(ctx, []byte(r.key))`,
	}},
}

// The scenarios run inside the test binary, so each bug needs a binary of its own.
func TestScenariosFindPlantedBugs(t *testing.T) {
	level.Night(t)
	for _, p := range plantedInLayers {
		t.Run(p.bug.Name, func(t *testing.T) {
			runner := &mutants.Runner{Root: moduleRoot(t), Dir: t.TempDir(), Timeout: mutants.CheckTimeout}
			program, err := runner.Build(&p.bug, "linearizability_test")
			if err != nil {
				t.Fatal(err)
			}
			const maxRuns = 30
			var log []byte
			for run := 1; run <= maxRuns; run++ {
				command := exec.CommandContext(t.Context(), program.Path(), "-test.timeout=5m", "-fresh", "-test.run=InVirtualTime/^"+p.scenario+"$")
				command.Env = append(os.Environ(), "TMPDIR="+runner.Dir) // for the files of a failed run
				if log, err = command.CombinedOutput(); err != nil && regexp.MustCompile(contradiction).Match(log) {
					t.Logf("found in run %d:\n%s", run, log)
					return
				}
			}
			t.Errorf("none of %d runs shows a contradiction; the last one:\n%s", maxRuns, log)
		})
	}
}
