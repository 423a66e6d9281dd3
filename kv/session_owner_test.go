package kv

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/raft"
)

func openFor(client string, lifetime milliseconds) command {
	return command{kind: commandOpenFor, client: client, lifetime: lifetime}
}

func TestSessionKeepsItsOwner(t *testing.T) {
	s := openMem(t)
	entries := logOf(openFor("shop", 0), openFor("blog", 5000), opening, expiringAfter(5000, put("a", "1")), openFor("gone", 0),
		closing(5), in(1, 1, put("b", "1")), ownedBy(2, put("c", "1")), renewing(2))
	mustApply(t, s, entries[:5])
	s.forgetSessions() // so that the records are decoded, and written again
	wantOutcomes(t, mustApply(t, s, entries[5:]), deleted(6), applied(7), applied(8), applied(9))
	for id, want := range map[raft.Index]*SessionOwner{1: {Client: "shop"}, 2: {Client: "blog"}, 3: {}, 4: {Key: []byte("a")}, 5: nil, 7: nil} {
		got, exists, err := s.sessionOwner(id)
		if err != nil || exists != (want != nil) || exists && !reflect.DeepEqual(got, *want) {
			t.Errorf("session %d: %+v, %v, %v; want %+v", id, got, exists, err, want)
		}
	}
}

func TestClientEvictsOnlyItsOwnSessions(t *testing.T) {
	s := openMem(t)
	commands := []command{opening, openFor("blog", 0)}
	commands = append(commands, slices.Repeat([]command{openFor("shop", 0)}, maxUnusedSessions+1)...)
	l := logBuilder{term: 1}
	for _, c := range append(commands, advancingClock(sessionLifetime)) {
		l.command(c)
	}
	mustApply(t, s, l.entries[:len(commands)])
	for id, want := range map[raft.Index]bool{1: true, 2: true, 3: false, 4: true} {
		if _, exists, err := s.sessionOwner(id); err != nil || exists != want {
			t.Errorf("session %d exists: %v, error %v", id, exists, err)
		}
	}
	mustApply(t, s, l.entries[len(commands):])
	if n, err := s.Sessions(); n != 0 || err != nil {
		t.Errorf("%d sessions after an hour, error %v", n, err)
	}
}

func TestRestoreEndsSessionsWithClients(t *testing.T) {
	p := newStepper(t, openMem(t), NewestVersion)
	p.do(openFor("shop", 0))
	p.do(openFor("blog", 5000))
	p.do(closing(p.session("large", 2*maxEnded, "")))
	p.do(put("kept", ""))
	file := writeBackup(t, mustBackup(t, storeOf(p.State)))
	restored := openMem(t)
	if err := restored.Restore(bytes.NewReader(file), mustVerify(t, file)); err != nil {
		t.Fatal(err)
	}
	if err := restored.BeginCluster(newIdentity.Cluster, restoreTime); err != nil {
		t.Fatal(err)
	}
	wantSessionCount(t, restored, 0)
	if version, err := restored.Version(); err != nil || version != NewestVersion || len(keyRecords(t, restored)) != 1 {
		t.Errorf("version %d, %d keys, error %v", version, len(keyRecords(t, restored)), err)
	}
}

func TestSessionsWithClientsNeedVersion3(t *testing.T) {
	for _, c := range []command{openFor("shop", 0), openFor("shop", 5000)} {
		if got := c.version(); got != 3 {
			t.Errorf("lifetime %d: version %d", c.lifetime, got)
		}
	}
}

// No node could decode most of these commands, but an upgrade would not help.
func TestInvalidArgumentsAreNoUnknownCommand(t *testing.T) {
	s, _, n := newTxnStore(t)
	for _, name := range []string{"", strings.Repeat("x", maxClientName+1)} {
		_, err := s.OpenSessionFor(inTime(t), name, 0)
		wantError(t, err, ErrInvalid)
	}
	k := []byte("k")
	for _, outcome := range s.WriteAll(inTime(t), []Write{
		{Key: k, Delete: true, Session: 1}, {Key: k, Delete: true, Lifetime: time.Minute}, {Key: k, Session: 1, Lifetime: time.Minute},
	}) {
		wantError(t, outcome.Err, ErrInvalid)
	}
	if n.proposals > 0 {
		t.Error("a command was proposed")
	}
}

func TestClientIsForgottenWithItsLastSession(t *testing.T) {
	entries := logOf(
		openFor("closes", 0), openFor("idles", 0), openFor("idles", 0), in(3, 1, put("a", "1")),
		advancingClock(sessionLifetime-1),
		openFor("used", 0), openFor("used", 0), in(6, 1, put("b", "1")), closing(7),
		openFor("unused", 0), openFor("unused", 0), in(10, 1, put("c", "1")), closing(10),
		openFor("returns", 0), closing(14), openFor("returns", 0), in(16, 1, put("d", "1")),
		closing(1), advancingClock(1),
	)
	running, restarting := openMem(t), openMem(t)
	for i := range entries {
		restarting.forgetSessions()
		wantOutcomes(t, mustApply(t, running, entries[i:i+1]), mustApply(t, restarting, entries[i:i+1])...)
	}
	if contentHash(t, running) != contentHash(t, restarting) {
		t.Error("the two states differ")
	}
	want := []string{"returns", "unused", "used"}
	if got := slices.Sorted(maps.Keys(running.sessions.byClient)); !slices.Equal(got, want) {
		t.Errorf("the clients are %q, want %q", got, want)
	}
}
