package kv

import (
	"bytes"
	"context"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/node"
)

func raiseTo(v StateVersion, configuration raft.Index) command {
	return command{kind: commandRaiseVersion, raising: raising{to: v, configuration: configuration}}
}

func wantVersion(t *testing.T, s *State, want StateVersion) {
	t.Helper()
	if got, err := s.Version(); err != nil || got != want {
		t.Errorf("state version %d, error %v; want %d", got, err, want)
	}
}

// A server that joins after the leader has asked all members may have an older program.
//
// Pitfall 77.
// Rules: version.members.
func TestVersionIsRaisedOnlyForSameMembers(t *testing.T) {
	for name, batch := range map[string]int{"one batch": 6, "several batches": 1} {
		t.Run(name, func(t *testing.T) {
			s := openMem(t)
			l := logBuilder{term: 1}
			l.configuration(2)
			l.configuration(3)
			l.command(raiseTo(2, 1)) // the leader has asked two nodes, but now there are three
			l.command(put("a", "1"))
			l.command(raiseTo(2, 2))
			l.command(raiseTo(1, 2)) // a leader with an older program never lowers the version
			var got []outcome
			for i := 0; i < len(l.entries); i += batch {
				got = append(got, mustApply(t, s, l.entries[i:i+batch])...)
				if i == 2 {
					wantVersion(t, s, 1)
				}
			}
			wantOutcomes(t, got, outcome{}, outcome{}, conflict(2), applied(4), applied(5), applied(6))
			wantVersion(t, s, 2)
		})
	}
}

// An operator starts a node with an older program than before. It must not continue with a state
// whose records it may misunderstand, whether it applies the log, receives the state or opens it.
//
// Rules: apply.known.
func TestOldProgramStopsAtNewerState(t *testing.T) {
	disk := vfs.NewMem()
	opts := testOptions(t, disk)
	opts.NewestVersion = 1
	l := logBuilder{term: 1}
	l.configuration(1)
	l.command(raiseTo(2, 1))
	s := mustOpen(t, opts)
	_, err := s.Apply(l.entries)
	wantError(t, err, errOldProgram)
	if got := appliedID(t, s); got != (raft.EntryID{}) {
		t.Errorf("applied is %s", got)
	}

	file := writeBackup(t, mustBackup(t, storeOf(leaderAt(t, l.entries))))
	contents := mustVerify(t, file)
	wantError(t, s.Restore(bytes.NewReader(file), contents), errOldProgram)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	_, err = OpenState("state", opts)
	wantError(t, err, errOldProgram)

	opts.NewestVersion = 0
	s = mustOpen(t, opts)
	defer s.Close()
	wantVersion(t, s, 2)
}

// In a new cluster, the first clients wait for a leader, which raises the version a moment later.
func TestCommandWaitsForStateVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storeWith(t, &fakeNode{readIndex: func(context.Context) (raft.Index, error) { return 0, nil }}, nil)
		waited := make(chan error)
		go func() { waited <- s.awaitVersion(t.Context(), 2) }()
		waits := func() bool {
			s.state.mu.Lock()
			defer s.state.mu.Unlock()
			return s.state.appliedChanged != nil
		}
		l := logBuilder{term: 1}
		l.configuration(1)
		l.command(put("a", "1"))
		l.command(raiseTo(2, 1))
		for i := range l.entries {
			for !waits() {
				runtime.Gosched()
			}
			mustApply(t, s.state, l.entries[i:i+1])
		}
		wantError(t, <-waited, nil)
		wantError(t, s.awaitVersion(t.Context(), 3), ErrUnknownCommand)
	})
}

// The time of a request can end between the election and the raise. That is no sign of an older
// program. But a client whose timeout is always short must learn of one, too.
func TestShortTimeoutIsNotMistakenForOldProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storeWith(t, &fakeNode{readIndex: func(context.Context) (raft.Index, error) { return 0, nil }}, nil)
		for _, want := range []error{raft.ErrNoLeader, raft.ErrNoLeader, ErrUnknownCommand} {
			ctx, cancel := context.WithTimeout(t.Context(), versionWait*2/5)
			wantError(t, s.awaitVersion(ctx, 2), want)
			cancel()
		}
	})
}

// On a slow disk, the entry that raises the version takes longer than a command waits for it.
func TestSlowRaiseIsNotMistakenForOldProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storeWith(t, &fakeNode{
			answers: []answer{func(ctx context.Context, _ []byte) (any, error) {
				<-ctx.Done()
				return nil, node.ErrOutcomeUnknown
			}},
			readIndex: func(context.Context) (raft.Index, error) { return 0, nil },
		}, nil)
		ctx, cancel := context.WithCancel(t.Context())
		raised := make(chan error)
		go func() { raised <- s.RaiseVersion(ctx, 2, 1) }()
		synctest.Wait()
		wantError(t, s.awaitVersion(t.Context(), 2), raft.ErrNoLeader)
		cancel()
		wantError(t, <-raised, node.ErrOutcomeUnknown)
		wantError(t, s.awaitVersion(t.Context(), 2), ErrUnknownCommand)
	})
}

// All nodes of a new cluster lose power. Their states are then older than their logs, and lack the
// version until there is a leader. Clients must wait for it: there is no older program to upgrade.
func TestOldStateIsNotMistakenForOldProgram(t *testing.T) {
	s := storeWith(t, &fakeNode{}, nil)
	current := false
	s.proposer = &fakeNode{
		answers: []answer{leads(t, s.state)},
		readIndex: func(ctx context.Context) (raft.Index, error) {
			if !current {
				current = true
				return 0, node.ErrNoQuorum
			}
			l := logBuilder{term: 1}
			l.configuration(1)
			l.command(raiseTo(2, 1))
			mustApply(t, s.state, l.entries)
			return 2, nil
		},
	}
	_, err := s.Write(inTime(t), Write{Txn: &Txn{Then: []Op{{Key: []byte("a")}}}})
	wantError(t, err, nil)
}
