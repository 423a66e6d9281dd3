package modelcheck

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/internal/check"
)

// The reductions make exhaustive exploration possible. A wrong reduction could hide
// violations, so these tests compare explorations with and without them.

// explored explores a scope exhaustively and calls seen for each state.
func explored(t *testing.T, scope scope, seen func(*checker, *world)) result {
	t.Helper()
	c, err := newChecker(scope)
	if err != nil {
		t.Fatal(err)
	}
	s, err := newSearch(c)
	if err != nil {
		t.Fatal(err)
	}
	s.seen = func(w *world) { seen(c, w) }
	r := s.run(nil)
	if !r.exhausted {
		t.Fatalf("scope %s: %s", scope.name, r.counterexample)
	}
	return r
}

// TestReductionsPreserveStates checks that the reductions hide no combination of server
// states: every combination that occurs without them also occurs with them, up to
// renaming.
func TestReductionsPreserveStates(t *testing.T) {
	for _, s := range []scope{
		{name: "elections", voters: 3, terms: 2, window: 1},
		{name: "answers", voters: 3, terms: 1, window: 1, staleAnswers: true, refusals: true, stepsDown: true},
		{name: "log", voters: 3, terms: 1, commands: 1, window: 1},
		{name: "heartbeats", voters: 3, terms: 1, heartbeats: 1, window: 1},
		{name: "copies", voters: 3, terms: 1, duplicates: 1, window: 2},
		{name: "snapshots", voters: 3, terms: 1, compactions: 1, window: 1},
		{name: "reads", voters: 3, terms: 1, reads: 1, window: 1},
		{name: "disks", voters: 3, terms: 1, writes: 1, window: 1},
		{name: "pre-votes", voters: 3, terms: 1, preVotes: true, window: 1},
		{name: "members", voters: 2, learners: 1, terms: 1, window: 1,
			changes: []changeKind{changePromote}, maxChanges: 1},
	} {
		t.Run(s.name, func(t *testing.T) {
			switch s.name {
			case "disks":
			case "answers", "copies", "snapshots":
				level.CI(t)
			default:
				level.Night(t)
			}
			t.Parallel()
			tuples := func(scope scope) (map[uint64]bool, result) {
				set := map[uint64]bool{}
				// An old acknowledgement lets a leader that has decreased nextIndex send
				// ahead sooner. That is the only possible effect of a dead message, and
				// only while the log grows by itself.
				flow := scope.maxChanges == 0
				r := explored(t, scope, func(c *checker, w *world) { set[c.tuple(w, flow)] = true })
				return set, r
			}
			reduced, few := tuples(s)
			s.unreduced = reductions{symmetry: true, deadMessages: true}
			full, many := tuples(s)
			t.Logf("%d states represent %d; %d combinations of servers", few.states, many.states, len(full))
			if !maps.Equal(reduced, full) {
				t.Errorf("with reductions: %d combinations of servers; without: %d", len(reduced), len(full))
			}
			if many.states <= few.states {
				t.Errorf("the reductions change %d states to %d", many.states, few.states)
			}
		})
	}
}

// tuple returns a hash of the servers in a state, up to renaming. It ignores the rest of
// the state. If flow is false, it also ignores what the leader will send next.
func (c *checker) tuple(w *world, flow bool) uint64 {
	least := ^uint64(0)
	for _, r := range renamings(c.scope.voters, c.scope.learners, c.scope.nonMembers) {
		sum := uint64(0)
		for _, ref := range w.servers[:c.scope.servers()] {
			s, v := c.servers.things[ref], &c.views[ref]
			if flow {
				sum += check.Mix(hashOf(s.encode(nil, r.of)), 1)
				continue
			}
			b := putNumbers(nil, uint64(r.of(s.id)), uint64(v.term), uint64(v.role), uint64(r.of(v.leader)), uint64(v.commit), uint64(v.durable), uint64(r.of(v.vote)))
			var match [maxServers]raft.Index
			for i, m := range v.match[:c.scope.servers()] {
				match[r.of(raft.NodeID(i+1))-1] = m
			}
			b = fmt.Append(encodeRecords(b, s.disk.log.Records, r.of), match)
			sum += check.Mix(hashOf(b), 1)
		}
		least = min(least, sum)
	}
	return least
}

// TestEqualEncodingsMeanEqualServers checks that an encoding includes everything that
// determines a server's behavior. Servers that differ internally but have the same
// encoding must react in the same way to every action that occurs.
func TestEqualEncodingsMeanEqualServers(t *testing.T) {
	for _, scope := range []scope{
		{name: "log", voters: 3, terms: 1, commands: 1, heartbeats: 1, crashes: 1, window: 2},
		{name: "elections", voters: 3, terms: 2, crashes: 1, window: 1, stepsDown: true},
		{name: "reads", voters: 3, terms: 2, reads: 1, window: 1},
		{name: "snapshots", voters: 3, terms: 1, commands: 1, compactions: 2, crashes: 1, window: 1},
		{name: "disks", voters: 3, terms: 1, commands: 1, writes: 2, crashes: 1, window: 1},
		{name: "members", voters: 3, terms: 1, changes: []changeKind{changeDemote, changeRemove}, maxChanges: 1, transfers: 1, window: 1},
	} {
		t.Run(scope.name, func(t *testing.T) {
			if scope.name != "snapshots" {
				level.CI(t)
			}
			t.Parallel()
			c, err := newChecker(scope)
			if err != nil {
				t.Fatal(err)
			}
			twins := map[serverRef][]*server{}
			c.onDuplicate = func(ref serverRef, s *server) {
				if len(twins[ref]) < 8 {
					twins[ref] = append(twins[ref], s)
				}
			}
			if r, err := c.explore(nil); err != nil || !r.exhausted {
				t.Fatal(err, r.counterexample)
			}
			c.onDuplicate = nil
			compared := 0
			for key, o := range c.steps {
				for _, twin := range twins[key.server] {
					compared++
					other := c.runCore(twin, choice{key.kind, uint8(twin.id - 1), key.crash, key.argument})
					if !sameOutcome(o, other) {
						t.Fatalf("%v has different results on servers with equal encodings:\n%s\n%s", c.action(choice{key.kind, uint8(twin.id - 1), key.crash, key.argument}),
							c.describe(o), c.describe(other))
					}
				}
			}
			t.Logf("compared %d steps of servers with equal encodings", compared)
			if compared == 0 {
				t.Error("no two servers had equal encodings")
			}
		})
	}
}

// sameOutcome compares the results of two steps. The number of batches in which entries
// are applied depends on which entries are in memory. An encoding does not include that,
// so only the last batch counts.
func sameOutcome(a, b *outcome) bool {
	essence := func(o *outcome) (facts []fact) {
		for i, f := range o.facts {
			if f.log = nil; f.kind != factApplied || i+1 == len(o.facts) || o.facts[i+1].kind != factApplied {
				facts = append(facts, f)
			}
		}
		return facts
	}
	if !slices.Equal(essence(a), essence(b)) {
		return false
	}
	slices.Sort(a.sent)
	slices.Sort(b.sent)
	return a.possible == b.possible && a.after == b.after && slices.Equal(a.sent, b.sent) && reflect.DeepEqual(a.violation, b.violation)
}

func (c *checker) describe(o *outcome) string {
	s := fmt.Sprintf("possible %v, server %d, facts %+v, violation %v", o.possible, o.after, o.facts, o.violation)
	for _, m := range o.sent {
		s += "\n  " + c.messages.things[m].String()
	}
	return s
}
