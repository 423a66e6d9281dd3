//go:build unix

package compat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"balsa/kv/backup"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// A cluster of the last release is upgraded node by node under load. While it is mixed, a node of each
// version leads once and sends a snapshot to one of the other version.
func TestRollingUpgrade(t *testing.T) {
	level.Night(t)
	t.Parallel()
	program := lastRelease().program(t)
	nodes := startCluster(t, program, 3, shortLog)
	var c contents
	c.write(t, nodes[0], "")
	load := startTorture(t, nodes)
	// restart keeps a node down until the leader has compacted the entries that it lacks.
	restart := func(n, leader *testcluster.Node, program string) {
		load.lead(leader)
		n.Terminate()
		last := statusOf(t, leader).LastIndex
		testcluster.Eventually(t, "the leader has compacted its log", func(context.Context) error {
			// A large write fills the memory table of the state, whose flush allows compaction.
			send(t, leader.API, "PUT /api/kv/filler", strings.Repeat("x", 1<<20))
			if first := statusOf(t, leader).FirstIndex; first <= last+1 {
				return fmt.Errorf("it begins at %d, and node %d may need entry %d", first, n.ID, last+1)
			}
			return nil
		})
		n.Program = program
		n.Start()
		testcluster.AwaitReady(nodes...)
		load.compareReplicas()
	}
	restart(nodes[0], nodes[2], "")
	restart(nodes[2], nodes[0], program)
	for _, n := range nodes[1:] {
		load.lead(n)
		restartWith(n, "")
		testcluster.AwaitReady(nodes...)
		load.compareReplicas()
	}
	load.finish()
	for _, n := range nodes {
		check(t, c.verify(t, n))
	}
}

// All nodes of a release have stopped, each in another state, and start with today's program.
func TestUpgradeOfStoppedCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachRelease(t, level.Pick(nil, append(releases[:3:3], lastRelease()), releases), func(t *testing.T, r release) {
		dir, c := r.unpack(t, clusterArchive)
		nodes := testcluster.New(t, 3)
		nodes[0].Seeds = []string{nodes[1].Gossip}
		for _, n := range nodes {
			n.Dir = filepath.Join(dir, fmt.Sprint("n", n.ID))
		}

		// The killed node and the one that is behind must have all data without the third.
		nodes[2].Start()
		nodes[1].Start()
		testcluster.AwaitReady(nodes[1:]...)
		check(t, c.verify(t, nodes[2]))
		nodes[0].Start()
		testcluster.AwaitReady(nodes...)
		waitForTransactions(t, nodes[0])

		load := startTorture(t, nodes)
		load.compareReplicas()
		load.finish()
		check(t, c.verify(t, nodes[0]))
	})
}

// torture is a run of balsa torture that lasts until the test ends it.
type torture struct {
	t       *testing.T
	nodes   []*testcluster.Node
	process *testcluster.Process
	report  bytes.Buffer
}

func startTorture(t *testing.T, nodes []*testcluster.Node) *torture {
	l := &torture{t: t, nodes: nodes}
	cmd := exec.Command(testcluster.Program(t), "torture", "--endpoints", endpoints(nodes...),
		"--duration", "1h", "--rate", "500", "--output", "json")
	cmd.Dir, cmd.Stdout = t.TempDir(), &l.report
	l.process = testcluster.Start(t, cmd)
	l.waitForWrites()
	return l
}

// waitForWrites waits until the load has added entries to the log.
func (l *torture) waitForWrites() {
	l.t.Helper()
	want := statusOf(l.t, l.nodes[0]).CommitIndex + 200
	testcluster.Eventually(l.t, "balsa torture has written", func(context.Context) error {
		select {
		case <-l.process.Exited():
			l.t.Fatalf("balsa torture has ended early: %s", &l.report)
		default:
		}
		if got := statusOf(l.t, l.nodes[0]).CommitIndex; got < want {
			return fmt.Errorf("the commit index is %d, want %d", got, want)
		}
		return nil
	})
}

// lead makes a node the leader, and lets it commit some of the load.
func (l *torture) lead(n *testcluster.Node) {
	l.t.Helper()
	makeLeader(l.t, n)
	l.waitForWrites()
}

// compareReplicas lets all nodes apply some of the load. Then it pauses the load, and compares
// their whole states at the same revision.
func (l *torture) compareReplicas() {
	t := l.t
	t.Helper()
	l.waitForWrites()
	l.process.Signal(syscall.SIGSTOP)
	defer l.process.Signal(syscall.SIGCONT)
	compareStates(t, l.nodes)
}

// compareStates compares the whole states of nodes, once they are at the same revision.
func compareStates(t *testing.T, nodes []*testcluster.Node) {
	t.Helper()
	testcluster.Eventually(t, "all nodes are at the same revision", func(context.Context) error {
		revision, want, err := stateOf(t, nodes[0])
		if err != nil {
			return err
		}
		for _, n := range nodes[1:] {
			other, got, err := stateOf(t, n)
			if err != nil || other != revision {
				return fmt.Errorf("node 1 is at %d, node %d at %d (error: %v)", revision, n.ID, other, err)
			}
			if !bytes.Equal(got, want) {
				// The last difference follows a key.
				for len(got) > 0 && len(want) > 0 && got[len(got)-1] == want[len(want)-1] {
					got, want = got[:len(got)-1], want[:len(want)-1]
				}
				t.Fatalf("the states differ at revision %d; up to their last difference:\nnode 1: %q\nnode %d: %q",
					revision, want[max(0, len(want)-80):], n.ID, got[max(0, len(got)-80):])
			}
		}
		return nil
	})
}

// stateOf returns the data of a backup of one node: its keys, sessions, replicated clock and state version.
func stateOf(t *testing.T, n *testcluster.Node) (revision uint64, state []byte, err error) {
	r, err := backup.NewReader(strings.NewReader(send(t, n.API, "GET /api/backup", "").body))
	if err != nil {
		return 0, nil, err
	}
	for {
		chunk, err := r.Next()
		if errors.Is(err, io.EOF) {
			return r.Header.Revision, state, nil
		} else if err != nil {
			return 0, nil, err
		}
		state = append(state, chunk...)
	}
}

// finish ends the run, and fails unless the history is linearizable and no write is lost.
func (l *torture) finish() {
	t := l.t
	t.Helper()
	l.process.Signal(os.Interrupt)
	l.process.Wait()
	report := decode[struct {
		Judged                   int
		Violations, Inconclusive []string
	}](t, l.report.String())
	// An interrupted run has all checks, and one remark.
	if report.Judged == 0 || len(report.Violations) > 0 || len(report.Inconclusive) != 1 || !strings.HasPrefix(report.Inconclusive[0], "interrupted after") {
		t.Fatalf("balsa torture: %s", &l.report)
	}
	t.Logf("balsa torture has checked %d operations", report.Judged)
}
