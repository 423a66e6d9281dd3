package judge

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"balsa/cmd/internal/course/judge/testdata/checkquorum"
	figure2 "balsa/cmd/internal/course/judge/testdata/figure2"
	"balsa/cmd/internal/course/judge/testdata/frugal"
	onefile "balsa/cmd/internal/onefile"
	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/sim"
)

// soonest steps down as soon as it may.
var soonest = checkquorum.Design{Heartbeats: heartbeatsPerTimeout}

func checkQuorumDesigns() []checkquorum.Design {
	all := []checkquorum.Design{
		soonest, {Heartbeats: 4, Periodic: true}, {Heartbeats: 5}, {Heartbeats: 6}, {Heartbeats: 9},
	}
	return all[:level.Pick(1, 1, len(all))]
}

func TestCheckQuorumPasses(t *testing.T) {
	frugal.Eager = false // it sends one entry per heartbeat, so its leader waits longest for a majority
	seeds := level.Pick[uint64](2, 2, 30)
	for _, design := range checkQuorumDesigns() {
		for name, create := range map[string]constructor{"onefile": onefile.New, "frugal": frugal.New} {
			if r := check(design.Add(create), seeds); r.Passed != len(Stages) {
				t.Errorf("%s with %+v: %s", name, design, show(r))
			}
			if advice := TryFour(Exercise); advice != nil {
				t.Errorf("%s with %+v: %s", name, design, advice)
			}
		}
		useStore(frugal.NewStore)
		if r := checkStoreWith(design, seeds); r.Passed != len(StoreStages) {
			t.Errorf("a store with %+v: %s", design, show(r))
		}
	}
}

// checkStoreWith adds CheckQuorum to the store that is in use, and checks it.
func checkStoreWith(design checkquorum.Design, seeds uint64) Report {
	sim.CourseServer = design.Add(sim.CourseServer)
	return Check(StoreExercise, Seeds{1, seeds}, func(int) {}, func(run func()) { run() })
}

// touchy is a leader that takes a rejection for the end of its term.
type touchy struct {
	course.Server
	state *course.State
}

func (l touchy) Receive(m raft.Message) {
	l.Server.Receive(m)
	if reply, ok := m.Body.(*raft.AppendEntriesReply); ok && !reply.Success && l.state.Role == raft.Leader {
		l.state.Role = raft.Follower
	}
}

func TestEarlyStepDownIsNamed(t *testing.T) {
	for want, create := range map[string]constructor{
		"only 3 of 4 heartbeats": checkquorum.Design{Heartbeats: heartbeatsPerTimeout - 1}.Add(onefile.New),
		"only 0 of 4 heartbeats": func(s *course.State, h course.Host) course.Server {
			return touchy{onefile.New(s, h), s}
		},
	} {
		r := check(create, 0)
		f := r.Failure
		if f == nil || f.Rule != keepsLeading.text || !strings.Contains(f.Detail, want) || f.Cause != 0 {
			t.Errorf("want %q in the last step: %s", want, show(r))
		}
	}
	if want := fmt.Sprint(heartbeatsPerTimeout, " calls"); !strings.Contains(keepsLeading.text, want) {
		t.Errorf("the rule does not mention %s", want)
	}
}

// mute is a server that never replies to an AppendEntries.
type mute struct{ course.Host }

func (m mute) Send(to raft.NodeID, body raft.Body) {
	if _, ok := body.(*raft.AppendEntriesReply); !ok {
		m.Host.Send(to, body)
	}
}

// The leader is right to step down, but a new election must not hide the followers' mistake.
func TestStepDownDoesNotExcuseSilentFollowers(t *testing.T) {
	r := check(soonest.Add(func(s *course.State, h course.Host) course.Server { return onefile.New(s, mute{h}) }), 0)
	if r.Passed != 1 || !strings.Contains(r.Failure.Detail, "n1 gets no replies from a majority, and steps down") {
		t.Error(show(r))
	}
}

// The tests of the mistakes in Raft add CheckQuorum themselves.
func TestMistakesOfStoresAreFoundWithCheckQuorum(t *testing.T) {
	level.Night(t)
	all := maps.Clone(storeMistakes)
	maps.Copy(all, storeCaseMistakes)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		useStore(storeSolution(snapshotStage))
		figure2.Mistake = name
		r, want := checkStoreWith(soonest, 10), all[name]
		if r.Failure == nil || clientStage+r.Passed != want.stage || r.Failure.Rule != want.rule.text {
			t.Errorf("%s: want the rule %q in stage %d: %s", name, want.rule.text, want.stage, show(r))
		}
	}
}
