package judge

import (
	"compress/flate"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	figure2 "balsa/cmd/internal/course/judge/testdata/figure2"
	"balsa/cmd/internal/course/judge/testdata/frugal"
	"balsa/cmd/internal/course/yourraft"
	onefile "balsa/cmd/internal/onefile"
	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/sim"
)

type constructor = func(*course.State, course.Host) course.Server

func check(create constructor, seeds uint64) Report {
	sim.CourseServer = create
	return Check(Exercise, Seeds{1, seeds}, func(int) {}, func(run func()) { run() })
}

// solution returns the server that has the code of the stages up to one, with a mistake or without.
func solution(stage int, mistake string) constructor {
	figure2.Stage, figure2.Mistake = stage, mistake
	return figure2.New
}

func show(r Report) string {
	text, _ := json.Marshal(r)
	return strings.ReplaceAll(string(text), `{"event"`, "\n"+`{"event"`)
}

func seedsForCorrect() uint64 {
	return level.Pick[uint64](5, 15, 1000)
}

// lax is a correct server whose NextIndex is 0 until the follower has accepted entries. It
// raises that to 1 before each use.
type lax struct {
	course.Server
	state *course.State
}

func (l *lax) Receive(m raft.Message) { l.call(func() { l.Server.Receive(m) }) }
func (l *lax) HeartbeatTimeout()      { l.call(l.Server.HeartbeatTimeout) }
func (l *lax) Propose(command []byte) { l.call(func() { l.Server.Propose(command) }) }
func (l *lax) Read(id uint64)         { l.call(func() { l.Server.Read(id) }) }

func (l *lax) call(method func()) {
	for id, next := range l.state.NextIndex {
		l.state.NextIndex[id] = max(next, 1)
	}
	method()
	for id := range l.state.NextIndex {
		if l.state.MatchIndex[id] == 0 {
			l.state.NextIndex[id] = 0
		}
	}
}

func TestCorrectServersPass(t *testing.T) {
	r := check(solution(5, ""), seedsForCorrect())
	if r.Passed != 5 || len(r.Advice) == 0 {
		t.Errorf("a server whose indexes can decrease: want all stages, and advice: %s", show(r))
	}
	for _, frugal.Eager = range []bool{false, true} {
		if r := check(frugal.New, seedsForCorrect()); r.Passed != 5 || len(r.Advice) != 1 || !strings.Contains(r.Advice[0], "election timer") {
			t.Errorf("eager=%t: want all stages, and advice only on the timer: %s", frugal.Eager, show(r))
		}
	}
	if r := check(func(s *course.State, h course.Host) course.Server { return &lax{onefile.New(s, h), s} }, min(seedsForCorrect(), 100)); r.Passed != 5 || len(r.Advice) > 0 {
		t.Errorf("want all stages, and no advice: %s", show(r))
	}
}

func TestOneFileRaftPasses(t *testing.T) {
	if r := check(onefile.New, seedsForCorrect()); r.Passed != 5 || len(r.Advice) > 0 {
		t.Errorf("want all stages, and no advice: %s", show(r))
	}
}

func TestSolutionOfEachStageFailsTheNext(t *testing.T) {
	for stage := 1; stage < len(Stages); stage++ {
		if r := check(solution(stage, ""), seedsForCorrect()); r.Passed != stage || r.Failure.Chapter != Stages[stage].Chapter {
			t.Errorf("the solution of stage %d: %s", stage, show(r))
		}
	}
}

func TestSkeletonGetsOneSentence(t *testing.T) {
	r := check(yourraft.New, 1)
	if f := r.Failure; r.Passed != 0 || !strings.HasPrefix(f.Summary, "Begin with ElectionTimeout") || f.Detail != "" || len(f.Steps) > 0 {
		t.Error(show(r))
	}
}

// noPropose is a server whose Propose is still empty.
type noPropose struct{ course.Server }

func (noPropose) Propose([]byte) {}

func TestEmptyProposeIsNoMistake(t *testing.T) {
	r := check(func(s *course.State, h course.Host) course.Server { return noPropose{solution(1, "")(s, h)} }, 1)
	if f := r.Failure; r.Passed != 1 || !strings.HasPrefix(f.Summary, "Stage 1 is done") || len(f.Steps) > 0 {
		t.Error(show(r))
	}
}

// deaf is a server that gets no messages.
type deaf struct{ course.Server }

func (deaf) Receive(raft.Message) {}

func TestEmptyReceiveIsToldToAdoptTerms(t *testing.T) {
	for _, stage := range []int{1, 5} {
		r := check(func(s *course.State, h course.Host) course.Server { return deaf{solution(stage, "")(s, h)} }, 1)
		if r.Passed != 0 || r.Failure.Rule != adoptsTerm.text {
			t.Errorf("with the ElectionTimeout of stage %d: %s", stage, show(r))
		}
	}
}

// Without probes, this runs in the short tests, too.
func TestFigure8IsFoundInTheSameWayEachTime(t *testing.T) {
	first, second := check(solution(4, "figure-8"), 1), check(solution(4, "figure-8"), 1)
	if f := first.Failure; first.Passed != 3 || f.Guarantee != "Leader Completeness" || f.Cause == 0 || !strings.Contains(f.Steps[f.Cause-1].Result, "commits") {
		t.Errorf("want the lost entry, and the step that commits it: %s", show(first))
	}
	if !reflect.DeepEqual(first, second) {
		t.Errorf("the reports differ:\n%s\n%s", show(first), show(second))
	}
}

// misused is a correct server that does something else after each ElectionTimeout.
type misused struct {
	course.Server
	also func()
}

func (m misused) ElectionTimeout() {
	m.Server.ElectionTimeout()
	m.also()
}

func TestMisuseIsExplained(t *testing.T) {
	calls := uint64(0)
	for want, misuse := range map[string]func(*course.State, course.Host){
		"not one of its Peers":   func(s *course.State, h course.Host) { h.Send(s.ID, &raft.RequestVote{}) },
		"only RequestVote":       func(s *course.State, h course.Host) { h.Send(s.Peers[0], nil) },
		"Entries[0] must have":   func(s *course.State, h course.Host) { h.Send(s.Peers[0], &raft.AppendEntries{Entries: s.Log}) },
		"Read was not called":    func(_ *course.State, h course.Host) { h.AnswerRead(7, 1) },
		"Log[0] or Log[1]":       func(s *course.State, _ course.Host) { s.Log = nil },
		"position of its index":  func(s *course.State, _ course.Host) { s.Log = append(s.Log, raft.Entry{Term: 2}) },
		"its Role is pre-candid": func(s *course.State, _ course.Host) { s.Role = raft.PreCandidate },
		"its log ends at 1":      func(s *course.State, _ course.Host) { s.CommitIndex = 9 },
		"different results": func(s *course.State, h course.Host) {
			calls++
			h.Send(s.Peers[0], &raft.RequestVote{LastLog: raft.EntryID{Index: raft.Index(calls), Term: 1}})
		},
	} {
		create := solution(5, "")
		r := check(func(s *course.State, h course.Host) course.Server {
			return misused{create(s, h), func() { misuse(s, h) }}
		}, 5)
		if r.Failure == nil || !strings.Contains(r.Failure.Detail, want) {
			t.Errorf("want %q: %s", want, show(r))
		}
	}
	r := check(func(s *course.State, h course.Host) course.Server {
		s.CurrentTerm = 0
		return solution(5, "")(s, h)
	}, 1)
	if r.Failure == nil || !strings.Contains(r.Failure.Detail, "New must not change") {
		t.Error(show(r))
	}
}

func TestSeedsAreParsed(t *testing.T) {
	for text, want := range map[string]Seeds{"7": {7, 7}, "5000-5999": {5000, 5999}, "": {}, "9-1": {}, "-3": {}, "1-": {}, "x": {}, "0-100000": {}} {
		var got Seeds
		if err := got.Set(text); got != want || (err == nil) == (want == Seeds{}) {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
}

// foreign is a server whose panics have the text of another language.
type foreign struct {
	course.Server
	text string
}

func (f foreign) Receive(m raft.Message) {
	defer func() {
		if recover() != nil {
			panic(f.text)
		}
	}()
	f.Server.Receive(m)
}

func TestNextIndexIsBlamedInAnyLanguage(t *testing.T) {
	create := solution(readStage, "next-below-one")
	for _, text := range []string{"TypeError: Cannot read properties of undefined (reading 'Term')", "java.lang.IndexOutOfBoundsException: -1"} {
		r := check(func(s *course.State, h course.Host) course.Server { return foreign{create(s, h), text} }, 1)
		if r.Failure == nil || r.Failure.Rule != nextInRange.text {
			t.Errorf("%s: %s", text, show(r))
		}
	}
}

// The simulator finds only a consequence in the same step, which the lab shows below the heading.
func TestLabGetsCauseAsHeading(t *testing.T) {
	create := solution(readStage, "")
	f := check(func(s *course.State, h course.Host) course.Server { return create(s, boasting{h}) }, 1).Failure
	_, encoded, _ := strings.Cut(f.Link, "#s=")
	encoded, _, _ = strings.Cut(encoded, "/")
	text, err := io.ReadAll(flate.NewReader(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(encoded))))
	if err != nil || f.Rule != reportsMatch.text || !strings.Contains(string(text), "\n# "+f.Detail+"\n") {
		t.Errorf("%v: want the heading %q:\n%s", err, f.Detail, text)
	}
}

// boasting acknowledges one entry too many.
type boasting struct{ course.Host }

func (b boasting) Send(to raft.NodeID, body raft.Body) {
	if reply, ok := body.(*raft.AppendEntriesReply); ok && reply.Success {
		reply.MatchIndex++
	}
	b.Host.Send(to, body)
}

// hasty is a leader that commits up to the length of its log, and may then use that index.
type hasty struct {
	course.Server
	*course.State
	panics bool
}

func (h hasty) Receive(m raft.Message) {
	if h.Server.Receive(m); h.Role == raft.Leader && h.CommitIndex > 0 {
		if h.CommitIndex = raft.Index(len(h.Log)); h.panics {
			_ = h.Log[h.CommitIndex]
		}
	}
}

func TestCommitPastLogGetsRuleOfLeader(t *testing.T) {
	create := solution(readStage, "")
	for _, panics := range []bool{false, true} {
		r := check(func(s *course.State, h course.Host) course.Server { return hasty{create(s, h), s, panics} }, 1)
		if r.Passed != 1 || r.Failure.Rule != commitsStored.text {
			t.Errorf("panics=%t: %s", panics, show(r))
		}
	}
}

func grade(exercise string) (passed, all int) {
	for _, c := range Cases(exercise, 0) {
		if c.Grade(); c.Passed {
			passed++
		}
		all++
	}
	return passed, all
}

func TestCasesGivePartialCredit(t *testing.T) {
	sim.CourseServer = yourraft.New
	before, all := grade(Exercise)
	if before != 0 {
		t.Errorf("the skeleton passes %d cases", before)
	}
	for stage := 1; stage <= len(Stages); stage++ {
		sim.CourseServer = solution(stage, "")
		passed, _ := grade(Exercise)
		if passed <= before || (passed == all) != (stage == len(Stages)) {
			t.Errorf("the solution of stage %d passes %d of %d cases, and the one before it %d", stage, passed, all, before)
		}
		before = passed
	}
	sim.CourseServer = solution(readStage, "timer-any-vote")
	if passed, _ := grade(Exercise); passed == all || passed < all-len(electionCases) {
		t.Errorf("with one needless reset of the timer, %d of %d cases pass", passed, all)
	}
	useStore(storeSolution(snapshotStage))
	if passed, all := grade(StoreExercise); passed != all {
		t.Errorf("a correct store passes %d of %d cases", passed, all)
	}
}

func TestScriptRepeatsFailedRun(t *testing.T) {
	r := check(solution(4, "figure-8"), 1)
	var steps, faulty []string
	err := Replay(strings.ReplaceAll(r.Script, "\n", "\r\n"), func(step string, isFaulty bool) {
		if steps = append(steps, step); isFaulty {
			faulty = append(faulty, step)
		}
	})
	want := fmt.Sprintf("%d. %s", r.Failure.Cause, r.Failure.Steps[r.Failure.Cause-1].Event)
	if err != nil || len(steps) != len(r.Failure.Steps) || len(faulty) != 1 || faulty[0] != want {
		t.Errorf("%v, with the faulty steps %q, want %q:\n%s", err, faulty, want, r.Script)
	}
	for _, damaged := range []string{"", "hello", r.Script + "explode n1\n"} {
		if err := Replay(damaged, func(string, bool) {}); !errors.Is(err, errScript) {
			t.Errorf("%q: %v", damaged, err)
		}
	}
}

// careless spoils the term of Prev: in the messages that it sends, or else in those that it receives.
type careless struct {
	course.Server
	course.Host
	sender bool
}

func spoil(body raft.Body) {
	if m, ok := body.(*raft.AppendEntries); ok {
		m.Prev.Term = min(m.Prev.Term, 1)
	}
}

func (c *careless) Send(to raft.NodeID, body raft.Body) {
	if c.sender {
		spoil(body)
	}
	c.Host.Send(to, body)
}

func (c *careless) Receive(m raft.Message) {
	if !c.sender {
		spoil(m.Body)
	}
	c.Server.Receive(m)
}

func TestNeedlessRejectionsGetAdvice(t *testing.T) {
	create := solution(readStage, "")
	for sender, want := range map[bool]string{true: "a Prev that is not in its log", false: "although it has Prev"} {
		r := check(func(s *course.State, h course.Host) course.Server {
			c := &careless{Host: h, sender: sender}
			c.Server = create(s, c)
			return c
		}, 1)
		if !strings.Contains(strings.Join(r.Advice, " "), want) {
			t.Errorf("want %q: %s", want, show(r))
		}
	}
}
