package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"balsa/raft"
)

func TestRulesProtectOneGuarantee(t *testing.T) {
	mapped := map[string]int{}
	for _, g := range Guarantees {
		for _, rule := range g.rules {
			mapped[rule]++
		}
	}
	for _, rule := range availabilityRules {
		mapped[rule]++
	}
	reported := map[string]bool{liveness: true}
	for _, rule := range reportedRules(t) {
		reported[rule] = true
		if mapped[rule] != 1 {
			t.Errorf("%s has %d places in the table, want 1", rule, mapped[rule])
		}
	}
	for rule := range mapped {
		if !reported[rule] {
			t.Errorf("no check reports %s", rule)
		}
	}
}

func TestConsequenceUsesTitlesOfGuarantees(t *testing.T) {
	for _, test := range []struct {
		rule string
		harm bool
		want string
	}{
		{"Election Safety", true, `breaks the guarantee "At most one leader per term"`},
		{"Election Safety", false, `puts the guarantee "At most one leader per term" at risk`},
		{"One Vote", false, `puts the guarantee "At most one leader per term" at risk`},
		{liveness, false, "harms no data, but the cluster does not work normally"},
	} {
		if got := Consequence(test.rule, test.harm); got != test.want {
			t.Errorf("a violation of %s %s, want: %s", test.rule, got, test.want)
		}
	}
}

// reportedRules returns the names of all rules in calls that report a violation, such as
// o.violated("Core", ...) and o.about(...)("Core", ...).
func reportedRules(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("[^.]*.go")
	shared, err2 := filepath.Glob("../internal/check/[^.]*.go")
	if err != nil || err2 != nil || len(shared) == 0 {
		t.Fatal(err, err2, len(shared))
	}
	call := regexp.MustCompile(`(?:violated|refuse|report|\))\("([A-Z][A-Za-z -]+)",|Rule: "([A-Z][A-Za-z -]+)"`)
	var rules []string
	for _, file := range append(files, shared...) {
		if matched, _ := filepath.Match("*_test.go", filepath.Base(file)); matched {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range call.FindAllStringSubmatch(string(text), -1) {
			rules = append(rules, match[1]+match[2])
		}
	}
	return rules
}

// A learner is told that a guarantee is broken only if the run shows it. The lab's tests check the other cases
// against its pictures.
func TestOnlyHarmBreaksGuarantee(t *testing.T) {
	elect := func(s fixture, n *node) {
		s.oracle.onEvent(n, raft.Event{Kind: raft.EventRole, Role: raft.Leader, Term: s.term()})
	}
	send := func(s fixture, body raft.Body) {
		s.oracle.checkSent(s.follower, s.message(s.follower, s.third, s.term(), body))
	}
	forget := func(s fixture) { s.follower.disk.hardState.VotedFor = raft.None }
	for what, test := range map[string]struct {
		harm bool
		take func(fixture)
	}{
		"a second leader":                {true, func(s fixture) { elect(s, s.follower) }},
		"the same leader again":          {false, func(s fixture) { elect(s, s.leader) }},
		"a follower sends AppendEntries": {false, func(s fixture) { send(s, &raft.AppendEntries{}) }},
		"a vote that is not on disk": {true, func(s fixture) {
			forget(s)
			send(s, &raft.RequestVoteReply{Granted: true})
		}},
		"a request for votes before a write": {false, func(s fixture) { forget(s); send(s, &raft.RequestVote{}) }},
		"a follower commits first": {false, func(s fixture) {
			s.oracle.checkCommit(s.follower, raft.Event{Role: raft.Follower, Last: s.appends(s.follower, "new")})
		}},
		"two logs differ at an entry": {true, func(s fixture) {
			s.appends(s.follower, "one")
			s.appends(s.third, "other")
		}},
		"a log differs from one that is gone": {false, func(s fixture) {
			s.follower.view.log.Truncate(s.appends(s.follower, "one") - 1)
			s.appends(s.third, "other")
		}},
	} {
		s := newFixture(t)
		if test.take(s); s.failure == nil || (s.failure.Harm != "") != test.harm {
			t.Errorf("%s: the violation is %#v, want harm: %t", what, s.failure, test.harm)
		}
	}
}
