package linearizability_test

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/mutants"
)

// plantedBug is a bug that one of the tests in "go test ./linearizability_test" must find.
type plantedBug struct {
	test     string // a pattern for -run
	expected string // a pattern for its log
	bug      mutants.Mutant
}

// plantedInLayers lists tempting but wrong optimizations in each layer. Each comes with a virtual-time scenario in which
// the bug must give a client a wrong answer.
var plantedInLayers = []plantedBug{
	{"HoldInVirtualTime/^leader_misses_its_transfer$", contradiction, mutants.Mutant{
		Name: "read-trusts-recent-replies", File: "raft/read.go",
		Old: `	c.reads.waiting = append(c.reads.waiting, read{id, c.id})`,
		New: `	if term, _ := c.log.term(c.commitIndex); term == c.currentTerm && c.now-c.lastContact() <= 1 {
		c.answerRead(read{id, c.id}, c.commitIndex)
		return
	}
	c.reads.waiting = append(c.reads.waiting, read{id, c.id})`,
	}},
	{"HoldInVirtualTime/^slow_node$", contradiction, mutants.Mutant{
		Name: "read-joins-earlier-request", File: "raft/node/reads.go",
		Old: `	r.nextID++`,
		New: `	if waiters, ok := r.requested[r.nextID]; ok {
		r.requested[r.nextID], r.queued = append(waiters, r.queued...), nil
		return
	}
	r.nextID++`,
	}},
	{"HoldInVirtualTime/^power_fails_everywhere$", contradiction, mutants.Mutant{
		Name: "follower-replies-before-sync", File: "raft/node/pipeline.go",
		Old: `	if len(writes) > 0 {`,
		New: `	n.cfg.Transport.Send(toPeers)
	toPeers = nil
	if len(writes) > 0 {`,
	}},
	{"HoldInVirtualTime/^power_fails_everywhere$", contradiction, mutants.Mutant{
		Name: "one-sync-in-20-ms", File: "raft/logstore/save.go",
		Old: appendWithCopy, New: appendWithoutSync("!s.syncIsDue()"),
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
	{"HoldInVirtualTime/^writes_share_a_batch$", `not linearizable: key "form`, mutants.Mutant{
		Name: "owner-hides-write",
		File: "kv/batch_scratch.go",
		Old:  `		b.touched[string(c.Key)] = versionAfter(c)`,
		New:  `		if c.Session == 0 { b.touched[string(c.Key)] = versionAfter(c) }`,
	}},
	{"HoldInVirtualTime/^snapshot$", contradiction, mutants.Mutant{
		Name: "snapshot-keeps-deleted-keys", File: "kv/install.go",
		Old: `_, err := s.db.IngestAndExcise(context.Background(), tables, nil, nil, allKeys)`,
		New: `err := s.db.Ingest(context.Background(), tables)`,
	}},
	{"HoldInVirtualTime/^connections_break$", contradiction, mutants.Mutant{
		Name: "lost-command-counts-as-unsent", File: "rpc/forward.go",
		Old: `	return nil, true, lostAfterSending(c.reason())`,
		New: `	return nil, false, lostAfterSending(c.reason())`,
	}},
	{"HoldInVirtualTime/^leader_cut_off_with_a_follower$", contradiction, mutants.Mutant{
		Name: "leader-reads-own-state", File: "api/text.go",
		Old: `	item, found, err := lookUp(ctx, r)`,
		New: `	if h.config.Leader != nil && h.config.Leader() == h.config.NodeID && r.URL.RawQuery == "" {
		r.URL.RawQuery = "consistency=stale"
	}
	item, found, err := lookUp(ctx, r)`,
	}},
	{"HoldInVirtualTime/^writes_share_a_batch$", contradiction, mutants.Mutant{
		Name: "transaction-in-batch-compares-nothing", File: "api/batch.go",
		Old: `		if w.Txn, err = txnOf(operation.Txn); err != nil {`,
		New: `		if operation.Txn.Else == nil {
			operation.Txn.If = nil
		}
		if w.Txn, err = txnOf(operation.Txn); err != nil {`,
	}},
	{"HoldInVirtualTime/^slow_node$", contradiction, mutants.Mutant{
		Name: "read-is-stale-by-default", File: "api/text.go",
		Old: `	item, found, err := lookUp(ctx, r)`,
		New: `	if r.URL.Path == "/api/read/"+r.key && r.URL.RawQuery == "" {
		r.URL.RawQuery = "consistency=stale"
	}
	item, found, err := lookUp(ctx, r)`,
	}},
}

// The nodes in virtual time run inside the test binary, so each bug needs a binary of its own.
func TestCommandFindsPlantedBugs(t *testing.T) {
	level.Night(t)
	for _, p := range slices.Concat(plantedInLayers, plantedForSearch) {
		t.Run(p.bug.Name, func(t *testing.T) {
			runner := &mutants.Runner{Root: moduleRoot(t), Dir: t.TempDir(), Timeout: mutants.CheckTimeout}
			overlay, err := runner.Overlay(p.bug)
			if err != nil {
				t.Fatal(err)
			}
			program, err := runner.BuildWith(overlay, p.bug.Name, "linearizability_test")
			if err != nil {
				t.Fatal(err)
			}
			const maxRuns = 30 // a missing sync shows in only about one run of four
			var log []byte
			for run := 1; run <= maxRuns; run++ {
				command := exec.CommandContext(t.Context(), program.Path(), "-test.timeout=5m", "-test.run="+p.test, fmt.Sprint("-fresh=", run > 1))
				// The test binary builds the real nodes, which need the overlay, too. It leaves a failed run's files in TMPDIR.
				command.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+overlay, "TMPDIR="+runner.Dir)
				if log, err = command.CombinedOutput(); err != nil && regexp.MustCompile(p.expected).Match(log) {
					t.Logf("found in run %d:\n%.2000s", run, log)
					return
				}
			}
			t.Errorf("none of %d runs shows %q; the last one:\n%s", maxRuns, p.expected, log)
		})
	}
}
