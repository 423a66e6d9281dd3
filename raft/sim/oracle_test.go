package sim

import (
	"errors"
	"strings"
	"testing"

	"balsa/raft"
)

// fixture is a cluster of three nodes that has run without faults for a while.
type fixture struct {
	*world
	leader, follower, third *node
}

func newFixture(t *testing.T) fixture {
	t.Helper()
	o, err := quiet(3, 1000).withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	s := fixture{world: newWorld(o)}
	s.begin()
	calm := func() bool {
		return s.now > ticks(500) && agreedLeader(s.nodes) != nil && s.converged(s.nodes) && s.oracle.history.Last() > 5
	}
	if !s.until(ticks(5000), calm) {
		t.Fatalf("the cluster does not become idle: %v", s.failure)
	}
	s.leader = s.world.leader()
	s.follower, s.third = s.nodes[s.leader.id%3], s.nodes[(s.leader.id+1)%3]
	return s
}

func (s fixture) term() raft.Term { return s.leader.core.Term() }

// appends makes the oracle believe that a node has appended an entry of the current term.
func (s fixture) appends(n *node, data string) raft.Index {
	i := n.view.log.Last() + 1
	e := raft.NewEntry(raft.EntryID{Term: s.term(), Index: i}, raft.EntryCommand, command{serial: uint64(len(data))}.encode(nil))
	s.oracle.checkSubmitted(n, &raft.Write{ID: n.view.lastWrite + 1, HardState: n.view.hardState, Entries: []raft.Entry{e}})
	return i
}

func (s fixture) message(from, to *node, term raft.Term, body raft.Body) raft.Message {
	return raft.Message{From: from.id, To: to.id, Term: term, Body: body}
}

// falseStep is an action of an incorrect core, and the rule that it violates.
type falseStep struct {
	what, rule string
	take       func(s fixture)
}

// expectViolations checks that the oracle reports each step as a violation of the right
// rule.
func expectViolations(t *testing.T, steps []falseStep) {
	for _, step := range steps {
		t.Run(step.what, func(t *testing.T) {
			s := newFixture(t)
			step.take(s)
			if s.failure == nil {
				t.Fatal("nothing is violated")
			}
			if s.failure.Rule != step.rule {
				t.Errorf("%s is violated, want %s: %s", s.failure.Rule, step.rule, s.failure.Detail)
			}
		})
	}
}

// A reader whose leader sends a heartbeat in every tick must understand the report.
func TestActionInQuietTickIsNamed(t *testing.T) {
	s := newFixture(t)
	s.leader.view.ticks, s.leader.view.began.quiet = 1, 1
	s.oracle.checkQuietTicks(s.leader, raft.Output{Send: []raft.Message{{}}})
	if s.failure == nil || !strings.HasSuffix(s.failure.Detail, " must only wait in this tick (see Core.QuietTicks), but it is leader and requests Send") {
		t.Fatalf("the report is %v", s.failure)
	}
}

// Each step is one that an incorrect core could take. The oracle must report it.
func TestOracleDetectsViolations(t *testing.T) {
	granted := &raft.RequestVoteReply{Granted: true}
	expectViolations(t, []falseStep{
		{"a second leader in a term", "Election Safety", func(s fixture) {
			s.oracle.onEvent(s.follower, raft.Event{Kind: raft.EventRole, Role: raft.Leader, Term: s.term()})
		}},
		{"a leader elected again in its term, after a crash", "Election Safety", func(s fixture) {
			s.oracle.onEvent(s.leader, raft.Event{Kind: raft.EventRole, Role: raft.Leader, Term: s.term()})
		}},
		{"AppendEntries from a server that is not the leader", "Election Safety", func(s fixture) {
			s.oracle.checkSent(s.follower, s.message(s.follower, s.third, s.term(), &raft.AppendEntries{}))
		}},
		{"a second vote is sent in a term", "One Vote", func(s fixture) {
			s.follower.disk.hardState = raft.HardState{CurrentTerm: 9, VotedFor: s.leader.id}
			s.oracle.checkSent(s.follower, s.message(s.follower, s.leader, 9, granted))
			s.follower.disk.hardState.VotedFor = s.third.id
			s.oracle.checkSent(s.follower, s.message(s.follower, s.third, 9, granted))
		}},
		{"the vote on a disk changes within a term", "One Vote", func(s fixture) {
			d := &s.follower.disk
			d.hardState.VotedFor = s.leader.id
			s.oracle.checkWrite(s.follower, &raft.Write{
				ID: d.lastWrite + 1, HardState: raft.HardState{CurrentTerm: d.hardState.CurrentTerm, VotedFor: s.third.id},
			})
		}},
		{"a vote is sent before it is durable", "Vote Durability", func(s fixture) {
			s.follower.disk.hardState.VotedFor = raft.None
			s.oracle.checkSent(s.follower, s.message(s.follower, s.third, s.term(), granted))
		}},
		{"a candidate requests votes before its own is durable", "Vote Durability", func(s fixture) {
			s.follower.disk.hardState.VotedFor = raft.None
			s.oracle.checkSent(s.follower, s.message(s.follower, s.third, s.term(), &raft.RequestVote{}))
		}},
		{"a message of a term that is not durable", "Term Durability", func(s fixture) {
			s.oracle.checkSent(s.follower, s.message(s.follower, s.third, s.term()+1, &raft.RequestVote{}))
		}},
		{"the term on a disk decreases", "Term Durability", func(s fixture) {
			s.oracle.checkWrite(s.follower, &raft.Write{
				ID: s.follower.disk.lastWrite + 1, HardState: raft.HardState{CurrentTerm: 1},
			})
		}},
		{"an acknowledgement before the entry is durable", "Durability", func(s fixture) {
			s.oracle.checkSent(s.follower, s.message(s.follower, s.leader, s.term(),
				&raft.AppendEntriesReply{Success: true, MatchIndex: s.follower.disk.log.Last() + 1}))
		}},
		{"a core considers an entry durable that is not", "Durability", func(s fixture) {
			s.oracle.onEvent(s.follower, raft.Event{Kind: raft.EventDurable, Last: s.follower.disk.log.Last() + 1})
		}},
		{"a majority of the disks lacks a committed entry", "Durability", func(s fixture) {
			i := s.appends(s.leader, "new")
			s.oracle.checkCommit(s.leader, raft.Event{Role: raft.Leader, Term: s.term(), Last: i})
		}},
		{"a majority of the disks loses a committed entry", "Durability", func(s fixture) {
			i := s.oracle.history.Last()
			remove := func(n *node) {
				w := &raft.Write{ID: n.disk.lastWrite + 1, HardState: n.disk.hardState, TruncateFrom: i}
				s.oracle.checkWrite(n, w)
				if err := n.disk.log.Write(w, nil); err != nil {
					panic(err)
				}
				n.disk.marker = n.disk.log.LastID()
			}
			remove(s.follower)
			remove(s.third)
		}},
		{"a disk that differs from the log", "Durability", func(s fixture) {
			s.follower.disk.log.Records = s.follower.disk.log.Records[:1]
			s.oracle.checkWholeLog(s.follower)
		}},
		{"entries go to the state machine before the disk", "Durability", func(s fixture) {
			v := &s.follower.view
			s.follower.disk.log.Records = s.follower.disk.log.Records[:1]
			v.handed = 1
			s.oracle.checkApply(s.follower, raft.Apply{First: 2, Last: 2})
		}},
		{"a leader removes entries", "Leader Append-Only", func(s fixture) {
			last := s.leader.view.log.Last() + 1
			s.oracle.onEvent(s.leader, raft.Event{Kind: raft.EventTruncated, Role: raft.Leader, Term: s.term(), Entry: raft.EntryID{Index: last}})
		}},
		{"a leader's write truncates", "Leader Append-Only", func(s fixture) {
			v := &s.leader.view
			s.oracle.checkSubmitted(s.leader, &raft.Write{ID: v.lastWrite + 1, HardState: v.hardState, TruncateFrom: v.log.Last()})
		}},
		{"equal entries after different ones", "Log Matching", func(s fixture) {
			s.appends(s.follower, "one")
			s.appends(s.third, "other")
			s.appends(s.follower, "same")
			s.appends(s.third, "same")
		}},
		{"a server removes a committed entry", "State Machine Safety", func(s fixture) {
			s.oracle.onEvent(s.follower, raft.Event{Kind: raft.EventTruncated, Entry: raft.EntryID{Index: s.follower.view.commit}})
		}},
		{"a follower commits before the leader", "State Machine Safety", func(s fixture) {
			i := s.appends(s.follower, "new")
			s.oracle.checkCommit(s.follower, raft.Event{Role: raft.Follower, Term: s.term(), Last: i})
		}},
		{"another entry is committed at an index", "State Machine Safety", func(s fixture) {
			i := s.oracle.history.Last()
			s.follower.view.log.Records[i-1].Chain++
			s.oracle.checkCommit(s.follower, raft.Event{Role: raft.Follower, Term: s.term(), Last: i})
		}},
		{"another entry is applied at an index", "State Machine Safety", func(s fixture) {
			e := raft.NewEntry(raft.EntryID{Term: s.term(), Index: s.oracle.history.Last()}, raft.EntryNoop, nil)
			s.follower.machine.apply(e)
			s.oracle.checkApplied(s.follower, e)
		}},
		{"commitIndex decreases", "Commit Monotonic", func(s fixture) {
			s.oracle.onEvent(s.follower, raft.Event{Kind: raft.EventCommitted, Last: s.follower.view.commit - 1})
		}},
		{"a new leader lacks a committed entry", "Leader Completeness", func(s fixture) {
			v := &s.follower.view
			v.log.Records = v.log.Records[:v.log.Last()-1]
			s.oracle.onEvent(s.follower, raft.Event{Kind: raft.EventRole, Role: raft.Leader, Term: s.term() + 1})
			s.oracle.history.LeaderCompleteness(s.oracle.violated, s.follower.id, &v.log, s.term()+1)
		}},
		{"a later leader lacks an entry that is committed now", "Leader Completeness", func(s fixture) {
			i := s.appends(s.leader, "new")
			s.oracle.onEvent(s.third, raft.Event{Kind: raft.EventRole, Role: raft.Leader, Term: s.term() + 1})
			s.third.view.elected = false
			s.leader.disk.log.Records = s.leader.view.log.Records
			s.follower.disk.log.Records = s.leader.view.log.Records
			s.oracle.checkCommit(s.leader, raft.Event{Role: raft.Leader, Term: s.term(), Last: i})
		}},
		{"matchIndex is beyond the follower's disk", "Match Index", func(s fixture) {
			d := &s.follower.disk
			d.log.Records = d.log.Records[:d.log.Last()-1]
			d.marker = d.log.LastID()
			s.oracle.checkMatchIndexes(s.leader)
		}},
		{"matchIndex decreases", "Match Monotonic", func(s fixture) {
			s.leader.view.match[s.follower.id-1].index++
			s.oracle.checkMatchIndexes(s.leader)
		}},
		{"entries are applied with a gap", "Apply", func(s fixture) {
			v := &s.follower.view
			v.handed--
			s.oracle.checkApply(s.follower, raft.Apply{First: v.handed + 2, Last: v.handed + 2})
		}},
		{"entries are applied before they are committed", "Apply", func(s fixture) {
			v := &s.follower.view
			v.commit--
			v.handed--
			s.oracle.checkApply(s.follower, raft.Apply{First: v.handed + 1, Last: v.handed + 1})
		}},
		{"a read misses an entry that was committed before", "Linearizable Reads", func(s fixture) {
			floor := s.oracle.history.Last()
			s.oracle.checkReadAnswer(s.follower, raft.ReadResult{Index: floor - 1}, &read{floor: floor})
		}},
		{"a follower receives a read index that is not committed", "Linearizable Reads", func(s fixture) {
			s.oracle.checkRequested(s.leader, s.message(s.leader, s.follower, s.term(), &raft.ReadIndexReply{Index: s.oracle.history.Last() + 1}))
		}},
		{"a read is answered twice", "Reads", func(s fixture) {
			s.oracle.checkReadAnswer(s.follower, raft.ReadResult{ID: 1}, nil)
		}},
		{"a read is answered without a reply from a majority", "Confirmation", func(s fixture) {
			s.oracle.recordRead(s.leader, 1)
			s.oracle.checkReadAnswer(s.leader, raft.ReadResult{ID: 1, Index: s.oracle.history.Last()}, &read{asLeader: true})
		}},
		{"a reply to a round that has not begun", "Confirmation", func(s fixture) {
			s.oracle.checkSent(s.follower, s.message(s.follower, s.leader, s.term(),
				&raft.AppendEntriesReply{Round: s.oracle.rounds[s.term()] + 1}))
		}},
		{"a core whose log differs from its writes", "Core", func(s fixture) {
			s.follower.view.log.Records[1].Entry.Term++
			s.oracle.checkWholeLog(s.follower)
		}},
		{"an acknowledged write is lost", "Acknowledged Writes", func(s fixture) {
			s.history = append(s.history, Operation{Kind: Put, Key: "k0", Value: "nowhere", Outcome: Done})
			s.checkWrites()
		}},
		{"a failed write takes effect", "Acknowledged Writes", func(s fixture) {
			for i := range s.history {
				if s.history[i].Kind == Put && s.history[i].Outcome == Done {
					s.history[i].Outcome = Failed
				}
			}
			s.checkWrites()
		}},
		{"a cluster without connections", "Liveness", func(s fixture) {
			s.network.partition(func(_, _ raft.NodeID) bool { return false })
			s.checkProgress(s.noRemainingFaults())
		}},
		{"a campaign in a healthy cluster", "Liveness", func(s fixture) {
			s.hint(s.follower, s.leader.id)
			s.checkQuiet(s.nodes)
		}},
	})
}

func TestCorePanicIsViolation(t *testing.T) {
	o, err := quiet(3, 1000).withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(o)
	w.at(ticks(100), func() { panic("raft: broken invariant") })
	w.run()
	if w.failure == nil || w.failure.Rule != "Assertion" || !strings.Contains(w.failure.Detail, "broken invariant") {
		t.Errorf("the run ends with %v", w.failure)
	}
}

func TestViolationIncludesReplayAndTrace(t *testing.T) {
	s := newFixture(t)
	s.repeat = Options{Seed: 3, Nodes: 5}.Repeat()
	s.violated("Some Rule", "some detail")
	s.violated("Another Rule", "which is only a consequence")
	var v *Violation
	if !errors.As(error(s.failure), &v) || v.Rule != "Some Rule" {
		t.Fatalf("the violation is %v", s.failure)
	}
	for _, want := range []string{"seed 3", "--seed 3 --nodes 5", "Some Rule", "some detail", "n1     n2     n3", "AppendEntries"} {
		if !strings.Contains(v.Error(), want) {
			t.Errorf("the error does not contain %q:\n%s", want, v)
		}
	}
	if lines := strings.Count(v.Trace, "\n"); lines > s.options.traceLength+1 {
		t.Errorf("the trace has %d lines, want at most %d and a heading", lines, s.options.traceLength)
	}
}
