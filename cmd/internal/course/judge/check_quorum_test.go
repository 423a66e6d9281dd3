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
		soonest, {Heartbeats: 4, Campaigns: true}, {Heartbeats: 50, Periodic: true}, {Heartbeats: 4, Periodic: true},
		{Heartbeats: 5}, {Heartbeats: 6}, {Heartbeats: 9}, {Heartbeats: 50, Campaigns: true}, {Heartbeats: 100},
	}
	return all[:level.Pick(1, 3, len(all))]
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

// touchy is a leader that takes some messages of its own term for the end of that term.
type touchy struct {
	course.Server
	state  *course.State
	yields func(raft.Message) bool
}

func (l touchy) Receive(m raft.Message) {
	leads := l.state.Role == raft.Leader && m.Term == l.state.CurrentTerm
	if l.Server.Receive(m); leads && l.yields(m) {
		l.state.Role = raft.Follower
	}
}

func TestEarlyStepDownIsNamed(t *testing.T) {
	expect := func(create constructor, heartbeats int, event string) {
		r := check(create, 5)
		f, want := r.Failure, fmt.Sprint("only ", heartbeats, " heartbeat(s) ago")
		if f == nil || f.Rule != keepsLeading.text || !strings.Contains(f.Detail, want) || f.Cause != 0 ||
			!strings.Contains(f.Steps[len(f.Steps)-1].Event, event) {
			t.Errorf("want %q after %q: %s", want, event, show(r))
		}
	}
	expect(checkquorum.Design{Heartbeats: heartbeatsPerTimeout - 1}.Add(onefile.New), 3, "HeartbeatTimeout")
	for _, event := range []string{"Success=false", "RequestVote Term", "RequestVoteReply"} {
		yields := func(m raft.Message) bool { return strings.Contains(describeMessage(m), event) }
		expect(func(s *course.State, h course.Host) course.Server {
			return touchy{onefile.New(s, h), s, yields}
		}, 0, event)
	}
	if want := fmt.Sprint(heartbeatsPerTimeout, " calls"); !strings.Contains(keepsLeading.text, want) {
		t.Errorf("the rule does not mention %s", want)
	}
}

// resigning is a server that does something else, too, when it steps down in HeartbeatTimeout.
type resigning struct {
	course.Server
	*course.State
	course.Host
	also  func(*resigning)
	reads []uint64
}

func (r *resigning) Read(id uint64) {
	r.reads = append(r.reads, id)
	r.Server.Read(id)
}

func (r *resigning) HeartbeatTimeout() {
	if r.Server.HeartbeatTimeout(); r.Role != raft.Leader {
		r.also(r)
		r.Save()
	}
}

// forgetful is a leader that counts its heartbeats, and begins again only for one kind of message.
type forgetful struct {
	course.Server
	state            *course.State
	resetBy          string
	timeout, silence int
}

func (f *forgetful) Receive(m raft.Message) {
	if f.Server.Receive(m); kindOf(m) == f.resetBy {
		f.silence = 0
	}
}

func (f *forgetful) HeartbeatTimeout() {
	f.Server.HeartbeatTimeout()
	if f.silence++; f.silence >= f.timeout {
		f.state.Role = raft.Follower
	}
}

// A student may choose any timeout from that of the check to the longest one of the real store.
var timeouts = []int{heartbeatsPerTimeout, 8, 50, 100}

func TestMistakesInCheckQuorumAreFoundWithAnyTimeout(t *testing.T) {
	mistakes := map[*rule]func(*resigning){
		oneVote:   func(r *resigning) { r.VotedFor = raft.None },
		keepsLog:  func(r *resigning) { r.Log = r.Log[:max(1, r.CommitIndex)+1] },
		leadsOnce: func(r *resigning) { r.Role = raft.Candidate },
		freshReads: func(r *resigning) {
			for _, id := range r.reads {
				r.AnswerRead(id, r.CommitIndex)
			}
		},
	}
	for _, timeout := range timeouts {
		want := func(broken *rule, create constructor) {
			if r := check(create, 0); r.Failure == nil || r.Failure.Rule != broken.text || r.Failure.Link == "" {
				t.Errorf("after %d heartbeats: want the rule %q: %s", timeout, broken.text, show(r))
			}
		}
		for broken, also := range mistakes {
			want(broken, func(s *course.State, h course.Host) course.Server {
				server := checkquorum.Design{Heartbeats: timeout}.Add(onefile.New)(s, h)
				return &resigning{Server: server, State: s, Host: h, also: also}
			})
		}
		for _, kind := range []string{voteReply, appendReply} {
			want(keepsLeading, func(s *course.State, h course.Host) course.Server {
				return &forgetful{Server: onefile.New(s, h), state: s, resetBy: kind, timeout: timeout}
			})
		}
	}
}

// failing is a store that fails its latest request when it steps down in HeartbeatTimeout.
type failing struct {
	course.Store
	state *course.State
	host  course.StoreHost
	open  uint64
}

func (f *failing) Request(id uint64, c course.Command) {
	f.open = id
	f.Store.Request(id, c)
}

func (f *failing) HeartbeatTimeout() {
	if f.Store.HeartbeatTimeout(); f.state.Role != raft.Leader && f.open != 0 {
		f.host.Fail(f.open)
	}
}

func TestStepDownMustNotFailRequests(t *testing.T) {
	for _, timeout := range timeouts {
		useStore(frugal.NewStore)
		create := checkquorum.Design{Heartbeats: timeout}.Add(sim.CourseServer)
		sim.CourseServer = func(s *course.State, h course.Host) course.Server {
			return &failing{Store: create(s, h).(course.Store), state: s, host: h.(course.StoreHost)}
		}
		r := Check(StoreExercise, Seeds{1, 0}, func(int) {}, func(run func()) { run() })
		if r.Failure == nil || r.Failure.Rule != failsSurely.text {
			t.Errorf("after %d heartbeats: %s", timeout, show(r))
		}
	}
}

// loyal is a server that ignores requests for votes while it leads, or while it follows a leader.
type loyal struct {
	course.Server
	state *course.State
	role  raft.Role
	heard bool
}

func (l *loyal) Receive(m raft.Message) {
	l.heard = l.heard || kindOf(m) == appendEntries || l.state.Role == raft.Leader
	if kindOf(m) != requestVote || l.state.Role != l.role || !l.heard {
		l.Server.Receive(m)
	}
}

func TestStickingToLeaderIsExcludedButNotCalledUnsafe(t *testing.T) {
	for _, role := range []raft.Role{raft.Leader, raft.Follower} {
		r := check(soonest.Add(func(s *course.State, h course.Host) course.Server {
			return &loyal{Server: onefile.New(s, h), state: s, role: role}
		}), 5)
		if f := r.Failure; f == nil || f.Rule != heedsCandidates.text || f.Guarantee != "" {
			t.Errorf("as a %s: %s", role, show(r))
		}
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
