package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// exploration returns a cluster that is moved by hand, for [Explore].
func exploration(t *testing.T) Scenario {
	t.Helper()
	s, err := ParseScenario([]byte(scenarioMagic + "\nworld nodes=3 max-nodes=5 ticks=1000 clients=2 keys=2 by-hand\ncore election-ticks=10 heartbeat-ticks=3\n"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// explored performs actions in a cluster that continues after violations.
func explored(t *testing.T, lines string) *Hand {
	t.Helper()
	h, err := Explore(exploration(t))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(lines) {
		do(t, h, line)
	}
	return h
}

// expectFound checks which rules were violated, in which action and because of which one.
func expectFound(t *testing.T, h *Hand, want ...string) {
	t.Helper()
	var found []string
	for _, v := range h.Violations() {
		found = append(found, fmt.Sprintf("%d<%d %s", v.Action, v.CausedAt, v.Rule))
	}
	if !slices.Equal(found, want) {
		t.Errorf("found %q, want %q:", found, want)
		for _, v := range h.Violations() {
			t.Logf("%d %s: %s", v.Action, v.Rule, v.Detail)
		}
	}
}

// forgottenVote makes n3 vote for n1 and then, from an old copy of its disk, for n2.
const forgottenVote = `back-up n3
timeout n1
deliver n1>n3 PreVote
deliver n3>n1 PreVoteReply
deliver n1>n3 RequestVote
deliver n3>n1 RequestVoteReply
lose-all
restore-all n3 unsafe
start n3
timeout n2
deliver n2>n3 PreVote
deliver n3>n2 PreVoteReply
deliver n2>n3 RequestVote
deliver n3>n2 RequestVoteReply
`

func TestForgottenVoteLeadsToLostWrite(t *testing.T) {
	h := explored(t, forgottenVote)
	expectFound(t, h, "13<5 One Vote", "14<6 Election Safety")

	// Both leaders append an entry 3, and n3 stores that of n2.
	for _, line := range []string{"put n1 text=a", "put n2 text=b", "deliver-all n2>n3", "deliver-all n3>n2", "deliver-all n2>n3", "deliver-all n3>n2"} {
		do(t, h, line)
	}
	expectFound(t, h, "13<5 One Vote", "14<6 Election Safety", "16<0 Log Matching")

	// Then n3 hears from n1, too.
	do(t, h, "tick n1 times=3")
	if text := do(t, h, "deliver n1>n3 AppendEntries"); !strings.Contains(text, "stops itself") {
		t.Errorf("n3 hears from two leaders: %s", text)
	}
	if n3 := h.Servers()[2]; n3.Up || !strings.Contains(n3.Stopped, "both lead term 2") {
		t.Errorf("n3 is %+v", n3)
	}
	for _, line := range []string{"start n3", "tick n1 times=3", "deliver n1>n3 AppendEntries", "deliver-all n3>n1", "deliver-all n1>n3", "deliver-all n3>n1"} {
		do(t, h, line)
	}
	expectFound(t, h, "13<5 One Vote", "14<6 Election Safety", "16<0 Log Matching", "22<0 Assertion",
		"28<20 State Machine Safety", "28<20 Acknowledged Writes", "28<0 Match Index")
}

// lostEntry makes n3 lead without entry 3, which n1 and n2 had committed.
const lostEntry = `elect n1
put n1 client=1
deliver n1>n2 AppendEntries
deliver n2>n1 AppendEntriesReply
flush n1
lose-all
crash n1
lose-writes n2 entries=1 unsafe
start n2
elect n3
`

func TestReplacedEntryIsReportedOnce(t *testing.T) {
	h := explored(t, lostEntry)
	want := []string{"10<4 Leader Completeness", "10<4 State Machine Safety", "10<4 Acknowledged Writes"}
	expectFound(t, h, want...)

	// The others continue with the new entry 3, and so does the next leader.
	for _, line := range []string{"put n3 client=2", "stabilize", "read n2", "stabilize", "transfer n3 to=n2", "stabilize", "put n2", "stabilize"} {
		do(t, h, line)
	}
	if n2 := h.Servers()[1].Core; n2.Leader != 2 || n2.CommitIndex != n2.LastIndex || n2.LastIndex != 6 {
		t.Errorf("n2 is %+v", n2)
	}
	expectFound(t, h, want...)

	// n1 has applied the old one. Whenever it hears from the leader, it stops itself.
	for _, line := range []string{"start n1", "tick n2 times=3", "stabilize", "start n1", "tick n2 times=3", "stabilize"} {
		do(t, h, line)
	}
	if n1 := h.Servers()[0]; n1.Up || n1.Stopped == "" {
		t.Errorf("n1 is %+v", n1)
	}
	expectFound(t, h, append(want, "21<0 Assertion")...)

	// So the cluster does not recover completely.
	err := h.Recover()
	if v, ok := errors.AsType[*Violation](err); !ok || v.Rule != liveness || !strings.Contains(v.Detail, "n1") {
		t.Errorf("the recovery ends with %v", err)
	}
}

func TestClusterRecoversAfterViolation(t *testing.T) {
	h := explored(t, strings.Replace(lostEntry, "flush n1\n", "", 1))
	if err := h.Recover(); err != nil || len(h.Violations()) < 3 {
		t.Errorf("%d violations, then %v", len(h.Violations()), err)
	}
}

func TestOpenedWorldEndsAtFirstViolation(t *testing.T) {
	h, err := Open(exploration(t))
	for line := range strings.Lines(forgottenVote) {
		if err == nil {
			_, err = h.Do(line)
		}
	}
	if v, ok := errors.AsType[*Violation](err); !ok || v.Rule != "One Vote" || v.Action != 13 || v.CausedAt != 5 {
		t.Errorf("the run ends with %v", err)
	}
}

// Random actions cause no violation, unless disks forget what they have stored. Then the
// run must continue, and the oracle must not panic. With a mutant in the core, it tests
// the same for other violations:
//
//	go test -overlay ... ./raft/sim -run RandomExploration -seeds 1000 -v
func TestRandomExplorationContinues(t *testing.T) {
	level.CI(t)
	seeds := uint64(100)
	if *seedsFlag > 0 {
		seeds = uint64(*seedsFlag)
	}
	rules := map[string]int{}
	for seed := range seeds {
		forget := seed%2 == 1
		r := rand.New(rand.NewPCG(seed, 0))
		h := explored(t, "")
		for range 300 {
			do(t, h, randomLine(r, h, forget))
		}
		err := h.Recover()
		if v, ok := errors.AsType[*Violation](err); ok && v.Rule != liveness {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if !forget && (err != nil || len(h.Violations()) > 0) {
			t.Errorf("seed %d: %v, %v", seed, h.Violations(), err)
		}
		for _, v := range h.Violations() {
			rules[v.Rule]++
		}
	}
	if len(rules) < 5 {
		t.Errorf("too few rules are violated: %v", rules)
	}
	t.Log(rules)
}

// randomLine returns a random action. Most of them deliver a message.
func randomLine(r *rand.Rand, h *Hand, forget bool) string {
	if messages := h.Messages(); len(messages) > 0 && r.IntN(3) > 0 {
		m := messages[r.IntN(len(messages))]
		verbs := []Verb{Deliver, Deliver, Deliver, Deliver, Copy, Lose}
		return fmt.Sprintf("%s %s>%s %s", verbs[r.IntN(len(verbs))], m.From, m.To, messageKinds[messageKindOf(m)])
	}
	lines := []string{
		"timeout A", "timeout A", "elect A", "tick A times=3", "stabilize", "crash A", "start A", "start A", "start A",
		"put A client=1", "put A client=2 key=1", "put A", "read A client=1", "read A", "retry A client=1",
		"slow-disk A", "fast-disk A", "written A", "flush A", "compact-all A", "snapshot A>B",
		"change A set=B", "change A set=B:voter", "change A remove=B", "transfer A to=B",
	}
	if forget {
		lines = append(lines, "back-up A", "restore-all A unsafe", "lose-writes A entries=2 unsafe")
	}
	servers := 3
	if r.IntN(4) == 0 {
		servers = 5
	}
	a := r.IntN(servers)
	b := (a + 1 + r.IntN(servers-1)) % servers
	return strings.NewReplacer("A", fmt.Sprintf("n%d", a+1), "B", fmt.Sprintf("n%d", b+1)).Replace(lines[r.IntN(len(lines))])
}
