package judge

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	figure2 "balsa/cmd/internal/course/judge/testdata/figure2"
	"balsa/cmd/internal/course/judge/testdata/frugal"
	"balsa/linearizability_test/level"
	"balsa/raft/course"
	"balsa/raft/sim"
)

func useStore(create func(*course.State, course.StoreHost) course.Store) {
	sim.CourseServer = func(s *course.State, h course.Host) course.Server { return create(s, h.(course.StoreHost)) }
}

func checkStore(create func(*course.State, course.StoreHost) course.Store, seeds uint64) Report {
	useStore(create)
	return Check(StoreExercise, Seeds{1, seeds}, func(int) {}, func(run func()) { run() })
}

func storeSolution(stage int) func(*course.State, course.StoreHost) course.Store {
	solution(readStage, "")
	figure2.StoreStage = stage
	return figure2.NewStore
}

func TestCorrectStoresPass(t *testing.T) {
	seeds := level.Pick[uint64](2, 5, 150)
	if r := checkStore(storeSolution(snapshotStage), seeds); r.Passed != 2 || strings.Contains(show(r), "call Fail") {
		t.Errorf("the store of the book: %s", show(r))
	}
	create := storeSolution(snapshotStage)
	figure2.Mistake = "late-noop"
	if r := checkStore(create, 5); r.Passed != 2 {
		t.Errorf("a leader that appends its no-op only for a read: %s", show(r))
	}
	for _, frugal.Eager = range []bool{false, true} {
		if r := checkStore(frugal.NewStore, seeds); r.Passed != 2 || !strings.Contains(show(r), "call Fail") {
			t.Errorf("eager=%t: want both stages, and the advice to call Fail: %s", frugal.Eager, show(r))
		}
	}
}

// unwritten is a store in which a method and those after it are still empty.
type unwritten struct {
	course.Store
	method string
}

func (u unwritten) Request(id uint64, c course.Command) {
	if u.method != "Request" {
		u.Store.Request(id, c)
	}
}

func (u unwritten) Apply() {
	if u.method == "Compact" {
		u.Store.Apply()
	}
}

func TestUnwrittenMethodOfStoreGetsOneSentence(t *testing.T) {
	for method, passed := range map[string]int{"Request": 0, "Apply": 0, "Compact": 1} {
		create := storeSolution(clientStage)
		r := checkStore(func(s *course.State, h course.StoreHost) course.Store { return unwritten{create(s, h), method} }, 1)
		if f := r.Failure; r.Passed != passed || !strings.Contains(f.Summary, " "+method) || f.Detail != "" || len(f.Steps) > 0 {
			t.Errorf("%s: %s", method, show(r))
		}
	}
}

func TestPorcupineRejectsWhatClientsCanDisprove(t *testing.T) {
	useStore(storeSolution(snapshotStage))
	c := newCluster(clientStage, 3)
	c.elect(n1, n2)
	c.serve(n1, c.nodes, ann, bob)
	if c.recover(); c.failure != nil || !c.isLinearizable() {
		t.Fatalf("a correct run: %+v", c.failure)
	}
	w := c.store.find(bob)
	w.answers[len(w.answers)-1].result = ""
	if c.isLinearizable() {
		t.Error("two writes have both found the key empty, but the history is accepted")
	}
}

func TestStoreAcceptsWritesOfLab(t *testing.T) {
	useStore(storeSolution(snapshotStage))
	c := newCluster(clientStage, 3)
	c.elect(n1, n2)
	for _, line := range []string{"put n1 text=x=1", "put n1 text=x=2", "stabilize", "apply n1"} {
		if _, err := c.hand.Do(line); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.store.machines[n1].Values["x"]; got != "12" {
		t.Errorf("x is %q, want both writes appended", got)
	}
}

type storeVerdict struct {
	stage int
	rule  *rule
}

// storeMistakes are planted in testdata/figure2/store.go, where a comment with its name marks the
// line of the faulty step. Without such a comment, no line is certain.
var storeMistakes = map[string]storeVerdict{
	// Others have made these mistakes. The guide is thesquareplanet.com/blog/students-guide-to-raft.
	"no-sessions":          {6, executesOnce},   // etcd-io/etcd#18424
	"sessions-expire":      {6, executesOnce},   // apache/ratis#915
	"sessions-on-leader":   {6, executesOnce},   // the guide, "Duplicate detection"
	"retry-unanswered":     {6, answersClients}, // atomix/atomix#466
	"reply-before-commit":  {6, matchesEntry},   // redpanda-data/redpanda#3003
	"index-only":           {6, matchesEntry},   // the guide, "Re-appearing indices"
	"one-waiter-per-index": {6, stops},          // scylladb/scylladb#9549
	"fail-on-same-index":   {6, failsSurely},    // the guide, "Re-appearing indices"
	"fail-on-step-down":    {6, failsSurely},    // canonical/dqlite#46
	"fail-on-overwrite":    {6, failsSurely},    // allengeorge/libraft#5

	"stale-snapshot-restored":   {7, restores},      // databendlabs/openraft#543
	"restore-merges":            {7, keepsValues},   // jgroups-extras/jgroups-raft#301
	"state-not-restored":        {7, keepsValues},   // NodeDB-Lab/nodedb#162
	"older-snapshot-saved":      {7, snapshotGrows}, // hashicorp/raft#248
	"labeled-with-current-term": {7, compacts},      // microsoft/CCF#2648
	"labeled-with-commit":       {7, compacts},      // docs/course/pitfalls.md, 58
	"sessions-not-in-snapshot":  {7, keepsSessions}, // atomix/atomix#417; docs/course/pitfalls.md, 72
	"conflicting-log-kept":      {7, discardsLog},   // docs/course/pitfalls.md, 55
	"matching-log-discarded":    {7, keepsSuffix},   // docs/course/pitfalls.md, 55
	"stale-snapshot-unanswered": {7, sendsSnapshot}, // docs/course/pitfalls.md, 56 and 57

	// The book and the skeleton warn of these.
	"checked-at-request":         {6, executesOnce},
	"late-copy-executed":         {6, executesOnce},
	"retry-gets-current-value":   {6, repeatsResult},
	"covered-request-failed":     {7, coveredUnknown},
	"serial-must-follow":         {6, executes},
	"values-not-in-snapshot":     {7, keepsValues},
	"compacted-entry-sent":       {7, stops},
	"snapshot-unsaved":           {7, savesSnapshot},
	"snapshot-keeps-timer":       {7, hearsSnapshot},
	"snapshot-reports-log-end":   {7, installs},
	"candidate-refuses-snapshot": {7, hearsSnapshot},
}

// faultyLines are the mistakes whose line is also that of the failure. The other lines may be correct.
var faultyLines = strings.Fields(`index-only late-copy-executed one-waiter-per-index fail-on-same-index fail-on-step-down
	fail-on-overwrite labeled-with-current-term labeled-with-commit compacted-entry-sent`)

// Only the fixed cases run. In random runs, some of these mistakes are rare.
func TestMistakesOfRaftAreFoundInStore(t *testing.T) {
	level.CI(t)
	for name, want := range switchedMistakes {
		useStore(storeSolution(snapshotStage))
		figure2.Mistake = name
		seeds := Seeds{First: 1}
		if name == "term-unsaved" { // it has no case
			seeds = DefaultSeeds
		}
		if r := Check(StoreExercise, seeds, func(int) {}, func(run func()) { run() }); r.Failure == nil || name == "figure-8" && r.Failure.Rule != want.rule.text {
			t.Errorf("%s: %s", name, show(r))
		}
	}
}

// storeCaseMistakes need several open requests, or a lost or late message.
var storeCaseMistakes = map[string]storeVerdict{
	"latest-request-only":        {6, answersClients},
	"one-waiter-per-session":     {6, answersClients},
	"replies-after-loop":         {6, answersClients},
	"open-retry-ignored":         {6, answersClients},
	"compact-forgets-requests":   {7, answersClients},
	"snapshot-sent-once":         {7, sendsSnapshot},
	"snapshot-confirms-read":     {7, freshReads},
	"snapshot-matches-whole-log": {7, tracksMatch},
}

func TestVerdictNamesOnlyGuaranteeThatRunBreaks(t *testing.T) {
	for name, want := range map[string]string{
		"no-sessions":         sim.ExactlyOnce.Name, // all servers agree, on the wrong value
		"labeled-with-commit": "",
	} {
		create := storeSolution(snapshotStage)
		figure2.Mistake = name
		r := checkStore(create, 0)
		if f := r.Failure; f == nil || f.Guarantee != want || strings.Contains(f.Summary, "guarantee") != (want != "") {
			t.Errorf("%s: want the guarantee %q: %s", name, want, show(r))
		}
	}
}

func TestCasesFindMistakesOfStores(t *testing.T) {
	level.CI(t)
	for name, want := range storeCaseMistakes {
		create := storeSolution(snapshotStage)
		figure2.Mistake = name
		if r := checkStore(create, 0); clientStage+r.Passed != want.stage || r.Failure.Rule != want.rule.text {
			t.Errorf("%s: want the rule %q in stage %d: %s", name, want.rule.text, want.stage, show(r))
		}
	}
}

func TestMistakesOfStoresAreFoundAtTheirLine(t *testing.T) {
	level.CI(t)
	source, err := os.ReadFile("testdata/figure2/store.go")
	if err != nil {
		t.Fatal(err)
	}
	names := slices.Sorted(maps.Keys(storeMistakes))
	reports := checkWithProbes(t, "testdata/figure2", "storemistakes", names)
	for _, name := range names {
		want, line := storeMistakes[name], ""
		for i, text := range strings.Split(string(source), "\n") {
			if _, comment, _ := strings.Cut(text, " // "); slices.Contains(strings.Fields(comment), name) {
				line = "store.go:" + strconv.Itoa(i+1)
			}
		}
		r := reports[name]
		f := r.Failure
		if f == nil || clientStage+r.Passed != want.stage || f.Rule != want.rule.text || len(f.Steps) > 50 || f.Link == "" {
			t.Errorf("%s: want the rule %q in stage %d, at the line %q: %s", name, want.rule.text, want.stage, line, show(r))
			continue
		}
		if got := f.Steps[f.faultyStep()-1].Line; got != line || (f.Line != "") != slices.Contains(faultyLines, name) {
			t.Errorf("%s: the step has the line %q and the failure %q, want %q: %s", name, got, f.Line, line, show(r))
		}
		t.Logf("%s: %d steps of %s: %s (%s)", name, len(f.Steps), f.Run, f.Detail, f.Line)
	}
}
