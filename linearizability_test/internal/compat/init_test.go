package compat

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

// Today's node joins only the cluster of its seeds, so it must recognize a seed of the last release.
func TestNodeJoinsClusterOfOtherVersion(t *testing.T) {
	level.Night(t)
	t.Parallel()
	old := lastRelease().program(t)
	for name, programs := range map[string][]string{"new node": {old, old, old, ""}, "old node": {old, "", "", old}} {
		for _, secure := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", TLS ", secure), func(t *testing.T) {
				nodes := testcluster.New(t, len(programs))
				for i, n := range nodes {
					n.Program = programs[i]
				}
				var flags []string
				if secure {
					flags = []string{"--certs-dir", giveCertificates(t, nodes)}
				}
				balsa := func(n *testcluster.Node, words ...string) string {
					words = slices.Concat(words, flags, []string{"--endpoints", n.API, "--timeout", "1m"})
					return mustRun(t, "", testcluster.Program(t), words...)
				}
				testcluster.Bootstrap(nodes[:3], flags...)
				balsa(nodes[0], "put", "key", "value")

				nodes[3].Seeds = []string{nodes[2].Gossip}
				nodes[3].Start()
				// Only a leader of the last release adds a node that knows no newer state version.
				testcluster.Eventually(t, "node 4 has joined", func(context.Context) error {
					try := func(n *testcluster.Node, words ...string) result {
						words = slices.Concat(words, flags, []string{"--endpoints", n.API})
						return run(t, "", testcluster.Program(t), words...)
					}
					try(nodes[0], "transfer", "1")
					if r := try(nodes[3], "get", "key"); r.code != 0 {
						return errors.New(r.stderr)
					}
					return nil
				})
				if got := balsa(nodes[3], "get", "key"); strings.TrimSpace(got) != "value" {
					t.Errorf("node 4 reads %q", got)
				}
			})
		}
	}
}

// giveCertificates makes nodes use TLS and a gossip key. It returns the directory of their CA.
func giveCertificates(t *testing.T, nodes []*testcluster.Node) (ca string) {
	ca = t.TempDir()
	check(t, certs.CreateCA(ca))
	for _, n := range nodes {
		host, _, _ := net.SplitHostPort(n.API)
		dir, err := certs.CreateNode(ca, uint64(n.ID), []string{host})
		check(t, err)
		n.Flags = append(n.Flags, "--certs-dir", dir)
	}
	return ca
}

func TestInitChangesNothingDuringUpgrade(t *testing.T) {
	level.Night(t)
	t.Parallel()
	nodes := startCluster(t, lastRelease().program(t), 3)
	id := statusOf(t, nodes[0]).ClusterID
	var c contents
	c.write(t, nodes[0], "")
	for _, n := range nodes {
		restartWith(n, "")
		testcluster.AwaitReady(nodes...)
		r := run(t, "", testcluster.Program(t), "init", "1", "2", "3", "--endpoints", n.API, "--timeout", "10s")
		if r.code != 0 || !strings.Contains(r.stdout, id+" exists already") {
			t.Errorf("with %d of 3 nodes upgraded: %+v, want success with cluster %s", n.ID, r, id)
		}
	}
	for _, n := range nodes {
		if got := statusOf(t, n).ClusterID; got != id {
			t.Errorf("node %d belongs to cluster %s, want %s", n.ID, got, id)
		}
		check(t, c.verify(t, n))
	}
}

// The last release must neither add today's restored node, nor take it for an empty one.
func TestRestoredNodeWaitsBesideLastRelease(t *testing.T) {
	level.Night(t)
	t.Parallel()
	old, nodes := lastRelease().program(t), testcluster.New(t, 3)
	member, restored, empty := nodes[0], nodes[1], nodes[2]
	member.Program = old
	member.Start()
	testcluster.AwaitReady(member)
	var c contents
	c.write(t, member, "")
	file := filepath.Join(t.TempDir(), "backup")
	mustRun(t, "", old, "backup", file, "--endpoints", member.API)
	mustRun(t, "", old, "restore", file, "--id", "2", "--data-dir", restored.Dir)
	restored.Start()
	member.Output().Await(t, "none of its seeds belongs to this cluster")
	if s := statusOf(t, restored); s.State != "waiting" || !strings.Contains(s.Message, "replace node 2 instead") {
		t.Errorf("the restored node is %s: %s", s.State, s.Message)
	}
	if s := statusOf(t, member); len(s.Voters)+len(s.Learners) != 1 {
		t.Errorf("the old cluster has the voters %v and the learners %v", s.Voters, s.Learners)
	}

	member.Kill()
	restored.Kill()
	restored.Start()
	empty.Program = old
	empty.Start()
	r := run(t, "", old, "init", "2", "3", "--endpoints", empty.API, "--timeout", "1m")
	if r.code != 1 || statusOf(t, empty).ClusterID != "" {
		t.Errorf("init of the last release: %+v", r)
	}
	restartWith(empty, "") // today's leader adds no node with an older state version
	testcluster.Init(nodes[1:])
	testcluster.AwaitReady(empty)
	check(t, c.withoutSessions().verifyKeys(t, empty))
}
