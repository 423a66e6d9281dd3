package simulation

import (
	"bytes"
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"balsa/kv"
	"balsa/raft"
)

func TestDifferentStatesAreExplained(t *testing.T) {
	o := simulate(t, 1, smallPlan, Bugs{}, func(w *world) {
		leader, followers := w.awaitLeader()
		behind := followers[0]
		behind.paused.Store(true)
		session, _ := leader.store.OpenSession(context.Background())
		request := kv.RequestID{Session: session, Serial: 1}
		leader.store.WriteAll(context.Background(), []kv.Write{
			{Key: []byte("a1"), Value: []byte("sent"), Lifetime: time.Hour},
			{Key: []byte("a2"), Value: []byte(strings.Repeat("x", 100) + "sent"), Request: request},
			{Key: []byte("a3-sent"), Value: []byte("v")},
		})
		w.compareStates("now", []*process{leader, behind})

		w.checker.mu.Lock()
		for i, e := range w.checker.entries { // as if the replay had a bug
			data := bytes.ReplaceAll(e.Data, []byte("sent"), []byte("seen"))
			w.checker.entries[i] = raft.NewEntry(e.ID(), e.Kind, data)
		}
		w.checker.mu.Unlock()
		leader.checkState()
	})
	failures := strings.Join(o.Failures, "\n")
	for _, pattern := range []string{
		`now, n. and n. have different states:\n  key "a1": n. has "sent" at revision \d+ .*; n. has nothing\n`,
		`and a replay of the log have different states, and either may be wrong:\n  key "a1"`,
		`key "a1": n. has "sent" at revision \d+ in session \d+; the replay has "seen" at revision`,
		`key "a2": n. has "x{18}sent" \(from byte 82 of 104\) .* has "x{18}seen"`,
		`key "a3-seen": n. has nothing; the replay has "v" at revision \d+\n`,
		`session \d+: n. has the bytes \[01 00 `,
	} {
		if !regexp.MustCompile(pattern).MatchString(failures) {
			t.Errorf("no match for %s in:\n%s", pattern, failures)
		}
	}
}
