package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/mutants"
)

// stepDown adds CheckQuorum to tickLeader. Its gaps are the condition and the new leader.
const stepDown = `heard := 0
	for _, p := range c.peers {
		if c.now-p.lastReply < uint64(2*c.cfg.ElectionTicks) {
			heard++
		}
	}
	if %s {
		c.becomeFollower(c.currentTerm, %s)
		return
	}
	c.tickTransfer()`

// Readers rarely write the original code. want is a part of the result for their solution.
func TestOtherSolutionsGetTheRightVerdict(t *testing.T) {
	level.Night(t)
	const (
		leads  = "c.tickTransfer()"
		silent = "c.now-c.lastContact() >= uint64(c.cfg.ElectionTicks)"
		polls  = "c.votedFor, c.hardStateDirty = m.From, true\n\tc.sendInTerm("
		atOnce = "c.out.Send = append(c.out.Send, Message{From: c.id, To: to, Term: term, Body: body})"
	)
	for _, test := range []struct{ name, rule, old, new, want string }{
		{"one election timeout", "elect.check-quorum", leads, fmt.Sprintf(stepDown, silent, "None"), "Solved!"},
		{"nobody replies", "elect.check-quorum", leads, fmt.Sprintf(stepDown, "heard == 0 && len(c.peers) > 0", "None"),
			"breaks a rule. What happened: n1 still leads"},
		{"names itself", "elect.check-quorum", leads, fmt.Sprintf(stepDown, silent, "c.id"),
			"only a leader names itself"},
		{"counts old entries", "commit.ownterm", "n <= c.commitIndex", "n <= c.commitIndex || n > c.log.last",
			"breaks the guarantee"},
		{"PreVote waits for the disk", "prevote.term", polls, "c.sendAfterWrite(", "Solved!"},
		{"every message waits for the disk", "term.persist", atOnce, "c.sendAfterWrite(to, term, body)", "Solved!"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			f := openInTempDir(t, test.rule)
			if _, err := output(f, start); err != nil {
				t.Fatal(err)
			}
			broken, err := os.ReadFile(f.path(f.Mutant.File))
			if err != nil || strings.Count(string(broken), test.old) != 1 {
				t.Fatalf("%v, want %q once in the copy", err, test.old)
			}
			writeFile(t, f.path(f.Mutant.File), strings.Replace(string(broken), test.old, test.new, 1))
			if out, err := output(f, check); !strings.Contains(words([]byte(out)), test.want) {
				t.Errorf("%v, want %q:\n%s", err, test.want, out)
			}
		})
	}
}

func TestPanicIsShownWithoutStackTrace(t *testing.T) {
	const trace = `=== RUN   TestPreVoteChangesNothing
--- FAIL: TestPreVoteChangesNothing (0.00s)
panic: runtime error: index out of range [9] with length 2 [recovered, repanicked]

goroutine 4 [running]:
balsa/raft.(*Core).answerPreVote(...)
	/balsa/raft/pre_vote.go:53 +0x4b0
balsa/raft.(*Core).stepPreVote(...)
	/balsa/raft/pre_vote.go:32 +0x4b0
balsa/raft.TestPreVoteChangesNothing(0x35619a9f0488)
	/balsa/raft/pitfalls_test.go:156 +0x4b0
`
	f := openInTempDir(t, "prevote.term")
	var out strings.Builder
	r := f.newResult(&out, f.Source())
	r.Failure = f.explain(mutants.Check{Package: "raft"}, mutants.Outcome{Output: trace})
	err, got := r.finish(""), words([]byte(out.String()))
	const want = "index out of range [9] with length 2 (pre_vote.go:53)."
	if !errors.Is(err, errUnsolved) || !strings.Contains(got, want) || strings.Contains(got, "goroutine") {
		t.Errorf("%v, want %q and no stack trace:\n%s", err, want, &out)
	}
}
