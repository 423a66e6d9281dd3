package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// truncateLog simulates a disk that loses the end of the log: it truncates the newest
// write-ahead log of a stopped node at the first occurrence of the text.
func (n *node) truncateLog(t *testing.T, text string) {
	t.Helper()
	logs, err := fs.Glob(os.DirFS(n.dir), "log/*.log")
	if err != nil || len(logs) == 0 {
		t.Fatalf("write-ahead logs of node %d: %v, %v", n.id, logs, err)
	}
	newest := filepath.Join(n.dir, slices.Max(logs))
	data, err := os.ReadFile(newest)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(data, []byte(text))
	if at < 0 {
		t.Fatalf("%s does not hold %q", newest, text)
	}
	if err := os.Truncate(newest, int64(at)); err != nil {
		t.Fatal(err)
	}
}

// valueOf returns the value of a key in these tests.
func valueOf(i int) string { return fmt.Sprintf("value-%d", i) }

// writeKeys writes the keys with the numbers from (included) to to (excluded).
func writeKeys(t *testing.T, from, to int, nodes ...*node) {
	t.Helper()
	c := clientOf(t, nodes...)
	for i := from; i < to; i++ {
		put(t, c, fmt.Sprintf("key-%d", i), valueOf(i))
	}
}

// wantKeys reads the first keys on each of the nodes.
func wantKeys(t *testing.T, to int, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		c := clientOf(t, n)
		for i := range to {
			wantValue(t, c, fmt.Sprintf("key-%d", i), valueOf(i))
		}
	}
}

// A node whose disk has lost the end of the log reports that, recovers the entries from the
// leader, and is a full voter again.
func TestNodeRecoversLostLogTail(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			nodes := startCluster(t)
			writeKeys(t, 0, 40, nodes...)
			for _, n := range nodes {
				wantValue(t, clientOf(t, n), "key-39", valueOf(39))
			}
			lost, others := splitByLeader(t, nodes)
			if role == "follower" {
				lost, others = others[0], []*node{lost, others[1]}
			}
			lost.kill()
			writeKeys(t, 40, 60, others...)
			lost.truncateLog(t, "value-20")
			lost.restart(t)
			lost.out.Await(t, "the disk has lost the end of the log; recovering it from the leader")
			lost.out.Await(t, "recovered the entries that the disk had lost")
			lost.ready(t)
			wantKeys(t, 60, lost)

			// The cluster needs its vote and its acknowledgements now.
			others[1].kill()
			writeKeys(t, 60, 70, lost, others[0])
			wantKeys(t, 70, lost, others[0])
		})
	}
}

// While no leader can resend the lost entries, the node reports that it is recovering: in its
// status, its metrics and its readiness check.
func TestRecoveringNodeReportsWhatItNeeds(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	writeKeys(t, 0, 40, nodes...)
	for _, n := range nodes {
		wantValue(t, clientOf(t, n), "key-39", valueOf(39))
	}
	for _, n := range nodes {
		n.kill()
	}
	lost := nodes[1]
	lost.truncateLog(t, "value-20")
	lost.restart(t)

	testcluster.Eventually(t, "the node is recovering", func(ctx context.Context) error {
		s, err := lost.status(ctx)
		if err == nil && (s.State != "recovering" || s.RecoveryTargetIndex <= s.LastIndex || !strings.Contains(s.Message, "until the next leader has resent")) {
			err = fmt.Errorf("it reports %q: %s; lost up to %d, has %d", s.State, s.Message, s.RecoveryTargetIndex, s.LastIndex)
		}
		return err
	})
	var problem wire.Problem
	if code, err := getJSON(t.Context(), "http://"+lost.api+"/readyz", &problem); err != nil || code != http.StatusServiceUnavailable ||
		!strings.Contains(problem.Detail, "recovering: the disk of this node has lost the end of the log") {
		t.Errorf("readyz: %d %q, %v", code, problem.Detail, err)
	}
	if out, _ := runBalsa(t, "status", "--endpoints", lost.api); !strings.Contains(out, "Node 2 is recovering log entries that its disk has lost.") {
		t.Errorf("balsa status:\n%s", out)
	}
	if !strings.Contains(metricsOf(t, lost), "balsa_raft_recovering 1\n") {
		t.Error("the metrics do not show it")
	}

	nodes[0].restart(t)
	nodes[2].restart(t)
	lost.ready(t)
	wantKeys(t, 40, nodes...)
	if !strings.Contains(metricsOf(t, lost), "balsa_raft_recovering 0\n") {
		t.Error("the metrics do not show the end of the recovery")
	}
}

func metricsOf(t *testing.T, n *node) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.api+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The only voter of a cluster cannot receive lost entries from another node. It reports that the
// operator has to decide, and how.
func TestOnlyVoterReportsHowToContinue(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startNode(t, 1, filepath.Join(t.TempDir(), "n1"))
	n.ready(t)
	writeKeys(t, 0, 40, n)
	n.kill()
	n.truncateLog(t, "value-20")
	n.restart(t)
	testcluster.Eventually(t, "the node reports a remedy", func(ctx context.Context) error {
		s, err := n.status(ctx)
		if err == nil && !strings.Contains(s.Message, "run balsa recover") {
			err = errors.New(s.Message)
		}
		return err
	})
	advice, _ := runBalsa(t, "status", "--endpoints", n.api)
	_, command, found := strings.Cut(advice, "balsa recover ")
	command, _, _ = strings.Cut(command, "\n")
	if !found {
		t.Fatalf("balsa status does not mention balsa recover:\n%s", advice)
	}
	n.kill()
	if out, code := runBalsa(t, append([]string{"recover"}, strings.Fields(command)...)...); code != exitOK {
		t.Fatalf("balsa recover %s: %d, %s", command, code, out)
	}
	n.restart(t)
	n.ready(t)
	wantKeys(t, 20, n)
}
