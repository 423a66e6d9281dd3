//go:build unix

// Package safeguards contains only tests. They run one table of faults against real processes of both
// programs that package gossip/cluster serves: the store, and the example counter, which is a
// cluster.Replica. A safeguard that only one of them has fails here.
//
//	safeguards_test.go  the table, and the faults
//	full_disk_test.go   the faults that need a disk of their own
//	settings_test.go    invalid settings and busy ports
//	programs_test.go    all that differs between the two programs
//	node_test.go        starting nodes, and their requests
//
// A second table has routine work, under steady writes. It must lose no write and set off no safeguard.
//
//	routine_test.go       the table, and the routines; at night, every pair runs at the same time
//	health_test.go        what must hold afterwards
//	busy_cluster_test.go  the members, and which routine may touch each
//	writers_test.go       the clients
//	commands_test.go      running commands
//	testdata/replica      the replica for these tests, which has the commands that the counter lacks
//
// With -older, the programs of the last release run on some nodes of each cluster. Package compat uses that.
package safeguards

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

var faults = []struct {
	name string
	test func(fixture)
	// mixed reports whether the fault is also tried if only node 1 is new, and if only node 1 is of the last release.
	mixed bool
}{
	{"nodes move, and have no seeds", nodesMove, true},
	{"follower needs a snapshot", followerNeedsSnapshot, true},
	{"leader is frozen", leaderIsFrozen, false},
	{"copy of a running node", copyOfRunningNode, true},
	{"old copy of a frozen node", oldCopyOfFrozenNode, false},
	{"diverged log", divergedLog, true},
	{"diverged log and a snapshot", divergedSnapshot, true},
	{"directory is moved, and moved back", directoryIsMovedBack, false},
	{"directory of the leader is deleted", leadersDirectoryIsDeleted, true},
	{"other users can read the data", otherUsersCanRead, false},
	{"disk is full", diskIsFull, false},
	{"disk is full after a copy", diskIsFullAfterCopy, false},
}

func TestSafeguards(t *testing.T) {
	level.CI(t)
	for _, p := range programs {
		path := p.build(t)
		for _, fault := range faults {
			run := func(name string, paths ...string) {
				t.Run(p.name+"/"+name, func(t *testing.T) {
					t.Parallel()
					fault.test(fixture{t, p, [3]string(paths)})
				})
			}
			if *older == "" {
				run(fault.name, path, path, path)
			} else if old := filepath.Join(*older, p.name); fault.mixed {
				run(fault.name+"/node 1 is new", path, old, old)
				run(fault.name+"/node 1 is old", old, path, path)
			}
		}
	}
}

// Two of three nodes return at new addresses, without seeds, and a node of another cluster uses the
// old address of one of them. Only the configuration of the cluster still has a valid address, that
// of the third node.
func nodesMove(f fixture) {
	nodes := f.cluster(3)
	for _, n := range nodes[:2] {
		n.Kill()
	}
	foreign := *nodes[0]
	foreign.dir, foreign.seeds = filepath.Join(f.TempDir(), "foreign"), nil
	// Create the cluster at another address. If the first cluster contacted the foreign node in its first run, the
	// node would conclude that it had created its cluster by mistake, and exit.
	foreign.move()
	foreign.start()
	foreign.write("foreign")
	foreign.Kill()
	foreign.http, foreign.rpc, foreign.gossip = nodes[0].http, nodes[0].rpc, nodes[0].gossip
	foreign.start()
	foreign.want("foreign")

	for _, n := range nodes[:2] {
		n.move()
		n.seeds = nil
		n.start()
	}
	for _, n := range nodes {
		n.want("first")
	}
}

// A snapshot that agrees with the follower's log must pass the checks.
func followerNeedsSnapshot(f fixture) {
	nodes := f.cluster(3)
	behind := nodes[0]
	behind.Kill()
	compactLogs(nodes[1:])
	behind.start()
	behind.want("last")
	behind.wantLog(receivingSnapshot)
}

const receivingSnapshot = "receiving a snapshot"

// compactLogs writes the key "last", and makes the nodes delete all entries that they had before.
func compactLogs(nodes []*node) {
	nodes[0].write("last")
	var writers sync.WaitGroup
	for range 20 {
		writers.Go(func() {
			for written, failed := 0, 0; written < nodes[0].f.program.logEntries/20 && failed < 100; {
				if nodes[0].tryWrite(nodes[0].f.Context(), "many") == nil {
					written++
				} else {
					failed++
				}
			}
		})
	}
	writers.Wait()
	for i, n := range nodes { // a clean stop writes the state to disk
		n.want("many")
		n.stop()
		n.flags, n.seeds = n.f.program.shortLog, []string{nodes[(i+1)%len(nodes)].gossip}
		n.start()
		n.want("last")
	}
}

// The connections of a frozen leader stay open. A write that was forwarded to it must not wait for them.
func leaderIsFrozen(f fixture) {
	leader, others := testcluster.AwaitLeader(f, f.cluster(3))
	others[0].write("before") // the other follower has no connection for requests yet
	leader.Signal(syscall.SIGSTOP)
	for _, n := range others {
		if err := n.tryWrite(f.Context(), "during"); err != nil && !errors.As(err, new(rejection)) {
			f.Fatalf("node %d does not respond: %v", n.id, err)
		}
		n.write("after")
	}
	leader.Signal(syscall.SIGCONT)
	leader.want("after")
}

// The lock of a data directory does not protect it from a process that uses a copy.
func copyOfRunningNode(f fixture) {
	nodes := f.cluster(3)
	original := nodes[2]
	original.Kill()
	other := *original
	other.dir = copyOf(original)
	other.move()
	for range 3 { // so that the copy has the lower restart counter
		original.Kill()
		original.start()
		original.want("first")
	}
	other.start()
	other.wantExit("runs twice from copies of one data directory")
	original.want("first")

	// It does not take the place of the original while that restarts.
	original.Kill()
	other.start()
	other.wantExit("is-copy")

	// The remedy if the original is lost.
	check(f, os.Remove(filepath.Join(other.dir, "is-copy")))
	other.start()
	other.want("first")
}

// An old copy takes the place of a frozen node. The latest writes are only on that node, and on two that are lost.
func oldCopyOfFrozenNode(f fixture) {
	nodes := f.cluster(5)
	original := nodes[2]
	original.Kill()
	old := *original
	old.dir, old.seeds = copyOf(original), []string{nodes[3].gossip}
	old.move()
	original.start()
	nodes[3].Kill()
	nodes[4].Kill()
	nodes[0].write("latest")
	original.want("latest")
	original.Signal(syscall.SIGSTOP)
	nodes[0].Kill()
	nodes[1].Kill()

	nodes[3].start()
	old.start()
	<-time.After(8 * time.Second) // after a shorter silence, the original continues in any case
	original.Signal(syscall.SIGCONT)
	old.wantExit("set it aside")
	nodes[4].start()
	nodes[4].want("latest")
}

func copyOf(n *node) string {
	dir := filepath.Join(n.f.TempDir(), "copy")
	check(n.f, os.CopyFS(dir, os.DirFS(n.dir)))
	return dir
}

// fork replaces a follower's directory by an older copy while a third node is down. These two continue
// without the last writes of node 1. That node has crashed before its state reached the disk.
func fork(f fixture) (lost *node, others []*node) {
	nodes := f.cluster(3)
	lost, others = nodes[0], nodes[1:]
	copied, down := others[0], others[1]
	down.Kill()
	copied.Kill()
	oldCopy := copyOf(copied)
	copied.start()
	for i := range 10 {
		lost.write(fmt.Sprint("lost", i))
	}
	lost.want("lost9")
	lost.Kill()
	copied.Kill()

	// With the highest term, node 1 could win, and the other two would be the ones to stop.
	copied.dir = oldCopy
	for {
		copied.start()
		down.start()
		copied.write("new")
		leader, _ := testcluster.AwaitLeader(f, others)
		if leader.Output().HighestTerm(testcluster.IsLeader) > lost.Output().HighestTerm("raft: ") {
			break
		}
		copied.Kill()
		down.Kill()
	}
	lost.seeds = []string{copied.gossip}
	return lost, others
}

// wantDiverged starts the node, which must report a conflict with the leader, and remember it.
func wantDiverged(n *node, others []*node) {
	n.f.Helper()
	const conflict = "the log of this node conflicts"
	n.start()
	n.wantLog(conflict)
	var marks []string
	n.eventually("records the conflict", func() error {
		if marks, _ = fs.Glob(os.DirFS(n.dir), "diverged-*"); len(marks) != 1 {
			return fmt.Errorf("there are the files %q", marks)
		}
		return nil
	})
	if response, err := n.tryRead(n.f.Context(), "first"); err == nil || n.hasLogged(receivingSnapshot) {
		n.f.Fatalf("the node continues, and reads %q", response)
	}
	others[0].write("afterwards")

	// It remembers without a leader, and with a damaged file.
	for _, running := range append(others, n) {
		running.Kill()
	}
	check(n.f, os.Truncate(filepath.Join(n.dir, marks[0]), 0))
	n.start()
	n.wantLog(conflict)
}

func divergedLog(f fixture) { wantDiverged(fork(f)) }

func divergedSnapshot(f fixture) {
	lost, others := fork(f)
	compactLogs(others)
	wantDiverged(lost, others)
}

const filesMissing = "the data directory was deleted, moved or replaced"

func directoryIsMovedBack(f fixture) {
	n := f.cluster(1)[0]
	check(f, os.Rename(n.dir, n.dir+"-moved"))
	ctx, cancel := context.WithTimeout(f.Context(), 300*time.Millisecond) // more than a sync takes
	defer cancel()
	if n.tryWrite(ctx, "lost") == nil {
		f.Fatal("the node acknowledges a write that a restart would not find")
	}
	n.wantLog("move them back")
	n.wantRejection(filesMissing)

	check(f, os.Rename(n.dir+"-moved", n.dir))
	n.write("back")
	n.Kill()
	n.start()
	n.want("first")
	n.want("back")
}

func leadersDirectoryIsDeleted(f fixture) {
	leader, others := testcluster.AwaitLeader(f, f.cluster(3))
	check(f, os.RemoveAll(leader.dir))
	leader.wantLog(filesMissing)
	others[0].eventually("has another leader", func() error { // without a write, which would show a stalled disk
		if next, _ := testcluster.AwaitLeader(f, append(others, leader)); next == leader {
			return errors.New("it is the same")
		}
		return nil
	})
	others[0].write("afterwards")
	others[1].want("afterwards")
	leader.Signal(syscall.SIGTERM) // it cannot close its log, and must not wait for that
	leader.wantExit("stopped without closing the data directory")
	if _, err := os.Stat(leader.dir); err == nil {
		f.Error("the node has created its directory again")
	}
}

// An earlier version, or a copy, has left the data with the usual permissions.
func otherUsersCanRead(f fixture) {
	n := f.cluster(1)[0]
	n.stop()
	paths, err := fs.Glob(os.DirFS(n.dir), "[ls]*") // the log and the state
	check(f, err)
	for _, path := range paths {
		check(f, os.Chmod(filepath.Join(n.dir, path), 0o755))
	}
	n.start()
	n.want("first")
	n.wantLog("other users could read the data of this node")
	for _, path := range append(paths, ".") {
		if info, err := os.Stat(filepath.Join(n.dir, path)); err != nil || info.Mode().Perm()&0o077 != 0 {
			f.Errorf("other users can read %s: %v", path, err)
		}
	}
}
