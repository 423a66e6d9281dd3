package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// These tests do what a reader of chapter 11 does: they change a copy, and run the repairs' tests on it.

// repairs has the names of the tests, in the order of the chapter's solutions.
var repairs = []string{"GroupCommit", "Overload", "Retries"}

const groupCommit, overload, retries = 0, 1, 2

// solvedCopy returns the folder of a copy to which some of the chapter's diffs have been applied.
func solvedCopy(t *testing.T, solutions ...int) string {
	need(t, "patch")
	dir := t.TempDir()
	for _, file := range sourceFiles(t, ".") {
		check(os.WriteFile(filepath.Join(dir, file), []byte(readText(t, file)), 0o644))
	}
	diffs := regexp.MustCompile("(?ms)^```diff\n(.*?)^```").FindAllStringSubmatch(readText(t, root+"/docs/book/11-one-write.md"), -1)
	if len(diffs) != len(repairs) {
		t.Fatalf("the chapter has %d diffs", len(diffs))
	}
	for _, i := range solutions {
		patch := exec.Command("patch", "-F0", "-d", dir)
		patch.Stdin = strings.NewReader(diffs[i][1])
		if out, err := patch.CombinedOutput(); err != nil {
			t.Fatalf("update the diff for %s in chapter 11: %v\n%s", repairs[i], err, out)
		}
	}
	return dir
}

// judge runs a repair's test on a copy. The test must pass if complaint is empty, and otherwise fail with it.
func judge(t *testing.T, repair int, dir, complaint string) {
	t.Helper()
	want := []string{"--- FAIL", complaint}
	if complaint == "" {
		want[0] = "--- PASS"
	}
	p := testcluster.Start(t, exec.Command(os.Args[0], "-test.v", "-test.run", "^TestRepair"+repairs[repair], "-copy", dir))
	<-p.Exited()
	for _, text := range want {
		if !strings.Contains(p.Output().String(), text) {
			t.Errorf("the output lacks %q", text)
		}
	}
}

func TestSolutionsPassTogether(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := solvedCopy(t, groupCommit, overload, retries)
	for i, name := range repairs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			judge(t, i, dir, "")
		})
	}
}

func TestEachProblemNeedsOnlyItsOwnSolution(t *testing.T) {
	level.Night(t)
	for i, complaint := range []string{"They should need at most 4", "0 of them got a 429", "executed her write again"} {
		t.Run(repairs[i], func(t *testing.T) {
			judge(t, i, solvedCopy(t, i), "")
			judge(t, i, solvedCopy(t), complaint)
			judge(t, i, solvedCopy(t, (i+1)%3, (i+2)%3), complaint)
		})
	}
}

type edit struct{ file, old, new string }

// attempts are changes to a solution: tempting mistakes, and other correct repairs, which get no complaint.
var attempts = map[string]struct {
	repair    int
	complaint string
	edits     []edit
}{
	"syncs-in-background": {groupCommit, "holding all syncs", []edit{
		{"disk.go", "check(batch.Commit(pebble.Sync))", "check(batch.Commit(pebble.NoSync)); go d.db.LogData(nil, pebble.Sync)"},
	}},
	"answers-before-shared-sync": {groupCommit, "before their shared sync", []edit{
		{"disk.go", "pebble.Sync", "&pebble.WriteOptions{Sync: len(w.Entries) < 2}"},
		{"loop.go", "s.finishReads()", "if waited > 1 { s.disk.db.LogData(nil, pebble.Sync) }; s.finishReads()"},
		{"loop.go", "s.runWaitingTasks()", "s.runWaitingTasks(); waited := len(s.writes)"},
	}},
	"syncs-before-saving": {groupCommit, "a power failure has lost it", []edit{
		{"disk.go", "check(batch.Commit(pebble.Sync))", "d.db.LogData(nil, pebble.Sync); check(batch.Commit(pebble.NoSync))"},
	}},
	"follower-speaks-first": {groupCommit, "both followers' syncs", []edit{
		{"loop.go", "if out.Write != nil {", "if s.core.Role() == raft.Follower { s.send(out.SendAfterWrite) }; if out.Write != nil {"},
	}},
	"small-groups-sent-early": {groupCommit, "", []edit{
		{"loop.go", "range 100", "range 5"},
		{"loop.go", "s.send(out.Send)\n", "\n"},
		{"loop.go", "if out.Write != nil {", "s.send(out.Send); if out.Write != nil {"},
	}},

	"rejects-and-goes-on": {overload, "has happened anyway", []edit{
		{"http.go", "fail(w, busy,", "c, _ := parseWrite(w, r); go s.write(c); fail(w, busy,"},
		{"http.go", "func limit(", "func (s *server) limit("},
		{"http.go", "limit(30", "s.limit(30"},
	}},
	"rejects-after-timeout": {overload, "has happened anyway", []edit{{"http.go", "fail(w, outcomeUnknown,", "fail(w, busy,"}}},
	"keeps-slots":           {overload, "must stop counting", []edit{{"http.go", "defer func() { <-slots }()", ""}}},
	"lowest-limit":          {overload, "", []edit{{"http.go", "limit(30", "limit(20"}}},
	"throttle-of-chi": {overload, "", []edit{
		{"http.go", `Post("/api/write", limit(30, s.handleWrite))`, `With(middleware.Throttle(100)).Post("/api/write", s.handleWrite)`},
		{"http.go", "import (", `import ("github.com/go-chi/chi/v5/middleware"`},
	}},

	"restart-forgets": {retries, "Then the server restarted", []edit{
		{"store.go", "s := &store{db: db}", `s := &store{db: db}; db.DeleteRange([]byte("session/"), []byte("session0"), nil)`},
	}},
	"record-in-own-batch": {retries, "Put both in one batch", []edit{
		{"session.go", "set(batch, sessionKey(", "batch = s.db.NewBatch(); defer batch.Commit(pebble.Sync); set(batch, sessionKey("},
	}},
	"snapshot-forgets": {retries, "a snapshot must carry them", []edit{{"snapshot.go", "envelope.Sessions = allSessions(view)", ""}}},
	"checks-on-arrival": {retries, "Check when its entry is applied", []edit{
		{"session.go", "c.Serial <= last.Serial", "c.Serial < last.Serial"},
		{"session.go", "if index, err := s.write(c); err != nil || c.Session == 0 {\n\t\treturn index, err", "if c.Session == 0 { return s.write(c)"},
		{"session.go", "if last.Serial != c.Serial {", "if last.Serial < c.Serial { return s.write(c) } else if last.Serial > c.Serial {"},
	}},
}

func TestAttemptsGetTheRightVerdict(t *testing.T) {
	level.CI(t)
	for name, attempt := range attempts {
		t.Run(name, func(t *testing.T) {
			dir := solvedCopy(t, attempt.repair)
			for _, e := range attempt.edits { // for every change, to notice at once that an edit is out of date
				file := filepath.Join(dir, e.file)
				text := readText(t, file)
				if strings.Count(text, e.old) != 1 {
					t.Fatalf("%s must contain %q once", e.file, e.old)
				}
				check(os.WriteFile(file, []byte(strings.Replace(text, e.old, e.new, 1)), 0o644))
			}
			level.Night(t)
			judge(t, attempt.repair, dir, attempt.complaint)
		})
	}
}
