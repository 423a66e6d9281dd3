package main

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

// These tests take the loop's steps one by one, to reach moments that real processes rarely hit.

// stepped is n1 of the voters n1 to n3, with a disk in memory. Its messages are lost.
type stepped struct {
	*server
	t  *testing.T
	fs *vfs.MemFS
}

var threeMembers = raft.Configuration{Members: []raft.Member{{ID: 1, Voter: true}, {ID: 2, Voter: true}, {ID: 3, Voter: true}}}

func openStepped(t *testing.T, fs *vfs.MemFS) stepped {
	db, err := pebble.Open("data", &pebble.Options{FS: fs, Logger: onlyErrors{pebble.DefaultLogger}})
	check(err)
	t.Cleanup(func() { db.Close() })
	s := stepped{newServer(identity{ID: 1}, db), t, fs}
	s.outboxes[""] = make(chan Envelope)
	s.settle()
	return s
}

func newStepped(t *testing.T) stepped {
	s := openStepped(t, vfs.NewCrashableMem())
	first, err := raft.BootstrapEntry(threeMembers)
	check(err)
	s.disk.save(&raft.Write{HardState: raft.BootstrapHardState(), Entries: []raft.Entry{first}})
	return s.afterPowerFailure()
}

func (s stepped) afterPowerFailure() stepped {
	return openStepped(s.t, s.fs.CrashClone(vfs.CrashCloneCfg{}))
}

func (s stepped) settle() {
	for out := s.core.TakeOutput(); !isEmpty(out); out = s.core.TakeOutput() {
		s.carryOut(out)
	}
	s.finishWrites()
	s.finishReads()
	s.compact()
}

func (s stepped) deliver(from raft.NodeID, term raft.Term, body raft.Body) {
	s.core.Step(raft.Message{From: from, To: 1, Term: term, Body: body})
	s.settle()
}

// newLeader returns the leader of term 2, whose no-op is entry 2.
func newLeader(t *testing.T) stepped {
	s := newStepped(t)
	for s.core.Role() != raft.PreCandidate {
		s.core.Tick()
	}
	s.deliver(2, 2, &raft.RequestVoteReply{PreVote: true, Granted: true})
	s.deliver(2, 2, &raft.RequestVoteReply{Granted: true})
	return s
}

func (s stepped) startWrite(key string) chan error {
	entry, err := s.core.Propose(toJSON(command{Key: key, Value: "v"}))
	if err != nil {
		s.t.Fatal(err)
	}
	done := make(chan error, 1)
	s.writes[entry] = done
	s.settle()
	return done
}

func acknowledge(i raft.Index) raft.Body {
	return &raft.AppendEntriesReply{Success: true, MatchIndex: i}
}

var (
	laterNoop = raft.NewEntry(raft.EntryID{Term: 3, Index: 3}, raft.EntryNoop, nil)
	// replaceThird commits laterNoop.
	replaceThird  = &raft.AppendEntries{Prev: raft.EntryID{Term: 2, Index: 2}, Entries: []raft.Entry{laterNoop}, LeaderCommit: 3}
	laterSnapshot = raft.Snapshot{
		Last:          raft.EntryID{Term: 3, Index: 50},
		Configuration: raft.IndexedConfiguration{Index: 1, Configuration: threeMembers},
	}
)

func TestWriteLearnsItsOutcome(t *testing.T) {
	for _, next := range []struct {
		term raft.Term
		body raft.Body
		want error
	}{{2, acknowledge(3), nil}, {3, replaceThird, errReplaced}, {3, &raft.InstallSnapshot{Snapshot: laterSnapshot}, errUnknown}} {
		s := newLeader(t)
		done := s.startWrite("x")
		if len(done) > 0 {
			t.Fatal("the write was answered without a majority")
		}
		s.deliver(2, next.term, next.body)
		if len(done) == 0 || !errors.Is(<-done, next.want) {
			t.Errorf("after %s, the outcome is not %v", next.body, next.want)
		}
	}
}

func TestConflictingEntriesStayDeleted(t *testing.T) {
	s := newLeader(t)
	s.startWrite("x")
	s.startWrite("y")
	s.deliver(2, 3, replaceThird)
	if got := s.afterPowerFailure().core.Status(); got.LastIndex != 3 || got.CurrentTerm != 3 {
		t.Errorf("after the restart: %+v", got)
	}
}

func TestReadWaitsTwice(t *testing.T) {
	s := newLeader(t)
	s.deliver(2, 3, &raft.AppendEntries{Prev: replaceThird.Prev})
	done := make(chan error, 1)
	s.reads[7] = &pendingRead{done: done}
	s.core.ReadIndex(7)
	s.settle()
	s.deliver(2, 3, &raft.ReadIndexReply{ID: 7, Index: 3})
	if len(done) > 0 {
		t.Fatal("the read was answered before its index was applied")
	}
	s.deliver(2, 3, replaceThird)
	if len(done) == 0 || <-done != nil {
		t.Error("the read has not succeeded")
	}
}

func TestPowerFailsBetweenTheStepsOfAnInstallation(t *testing.T) {
	s := newLeader(t)
	s.startWrite("old")
	s.deliver(2, 2, acknowledge(3))
	m := raft.Message{From: 2, To: 1, Term: 3, Body: &raft.InstallSnapshot{Snapshot: laterSnapshot}}
	s.receive(Envelope{Message: m.AppendTo(nil), Items: []item{{Key: "new"}}})
	s.carryOut(s.core.TakeOutput()) // the new term
	s.carryOut(s.core.TakeOutput()) // the store
	if s.store.lastApplied() != 50 || s.disk.describeLog().Last != 3 {
		t.Fatal("the server is not between the two steps")
	}
	s = s.afterPowerFailure()
	_, hasOld := s.store.lookUp("old")
	_, hasNew := s.store.lookUp("new")
	if log := s.disk.describeLog(); hasOld || !hasNew || log.Start != laterSnapshot.Last {
		t.Errorf("old key: %t, new key: %t, log: %+v", hasOld, hasNew, log)
	}
}

func TestCompactionWaitsOnlyForRunningFollowers(t *testing.T) {
	s := newLeader(t)
	for i := range 3 * keepEntries {
		s.startWrite(fmt.Sprint("k", i))
	}
	last := s.core.Status().LastIndex
	for tick := range 3 * downTicks {
		if s.disk.compacted.Last.Index != 0 {
			t.Fatalf("compacted in tick %d, although n3 needs the entries", tick)
		}
		if tick <= 2*downTicks {
			s.deliver(3, 2, acknowledge(2))
		}
		s.core.Tick()
		s.deliver(2, 2, acknowledge(last))
	}
	s = s.afterPowerFailure()
	_, found := s.store.lookUp("k0")
	if got := s.core.Status(); !found || got.FirstIndex != last-keepEntries+1 || len(got.Configuration.Voters()) != 3 {
		t.Errorf("first key found: %t, status: %+v", found, got)
	}
}

func TestForwardedWriteOfAnotherClusterIsRefused(t *testing.T) {
	var reply WriteReply
	err := Peer{newLeader(t).runningTasks()}.Write(WriteRequest{To: identity{ID: 1, Cluster: "other"}}, &reply)
	if err != nil || reply.Refusal != errWrongRecipient.Error() {
		t.Errorf("got %+v and %v", reply, err)
	}
}

// runningTasks stands in for the loop until the test ends, but lets no time pass in the core.
func (s stepped) runningTasks() *server {
	var loop sync.WaitGroup
	loop.Go(func() {
		for task := range s.tasks {
			task()
		}
	})
	s.t.Cleanup(func() { close(s.tasks); loop.Wait() })
	return s.server
}

func TestForwardedWriteWithoutMajorityIsUnknown(t *testing.T) {
	s := newLeader(t)
	synctest.Test(t, func(t *testing.T) {
		s.t, s.tasks = t, make(chan func())
		if err := (Peer{s.runningTasks()}).Write(WriteRequest{To: s.self}, &WriteReply{}); !errors.Is(err, errUnknown) {
			t.Errorf("got %v", err)
		}
	})
}

func TestForwardIsUnknownOnlyIfItHasConnected(t *testing.T) {
	leader, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	var crashing sync.WaitGroup
	defer crashing.Wait()
	defer leader.Close()
	crashing.Go(func() {
		for connection, err := leader.Accept(); err == nil; connection, err = leader.Accept() {
			connection.Read(make([]byte, 1))
			connection.Close()
		}
	})
	s := newStepped(t).runningTasks()
	s.senders[2] = identity{Address: leader.Addr().String()}
	for {
		_, err = s.forward(2, nil)
		if failure, ok := errors.AsType[*net.OpError](err); !ok || !failure.Timeout() { // the machine may be busy
			break
		}
	}
	if !errors.Is(err, errUnknown) {
		t.Errorf("with a leader that crashes: %v", err)
	}
	if _, err := s.forward(3, nil); err == nil || errors.Is(err, errUnknown) {
		t.Errorf("with a leader that cannot be reached: %v", err)
	}
}

func TestVoteLeavesOnlyAfterTheSync(t *testing.T) {
	outbox, sentAtSync := make(chan Envelope, 1), make(chan int, 100)
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) && strings.HasSuffix(op.Path, ".log") {
			sentAtSync <- len(outbox)
		}
		return nil
	}))
	db, err := pebble.Open("data", &pebble.Options{FS: fs})
	check(err)
	defer db.Close()
	s := stepped{server: newServer(identity{ID: 1}, db), t: t}
	s.outboxes[""] = outbox
	s.deliver(2, 2, &raft.RequestVote{})
	if len(sentAtSync) != 1 || <-sentAtSync != 0 || len(outbox) != 1 {
		t.Error("want one sync, and then one reply")
	}
}

func TestCompactionWaitsForAnInstallation(t *testing.T) {
	s := newLeader(t)
	compactsWithoutN3 := func() bool {
		before := s.disk.compacted.Last
		for range 2 * downTicks {
			s.startWrite("x")
			s.core.Tick()
			s.deliver(2, 2, acknowledge(s.core.Status().LastIndex))
		}
		return s.disk.compacted.Last != before
	}
	compactsWithoutN3()
	if s.lastSnapshot = time.Now().Add(time.Hour); compactsWithoutN3() {
		t.Error("compacted while n3 was installing a snapshot")
	}
	if s.lastSnapshot = time.Now().Add(-snapshotTimeout); !compactsWithoutN3() {
		t.Error("still waits for n3 after the timeout")
	}
}
