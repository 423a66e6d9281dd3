//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// commandIn returns the first command in backquotes that begins with the given words.
func commandIn(t *testing.T, message, begins string) string {
	t.Helper()
	found := regexp.MustCompile("`(" + begins + "[^`]*)`").FindStringSubmatch(message)
	if found == nil {
		t.Fatalf("there is no command %q in: %s", begins, message)
	}
	return found[1]
}

// inShell runs a command as an operator who has copied it would, in the directory above that of
// the node. It returns the output and the exit code.
func (n *node) inShell(t *testing.T, command string) (string, int) {
	t.Helper()
	cmd := exec.Command("sh", "-c", command)
	cmd.Dir = filepath.Dir(n.dir)
	p := startCommand(t, cmd)
	code := p.exitCode()
	return p.out.String(), code
}

// follow runs a command that must succeed.
func (n *node) follow(t *testing.T, command string) {
	t.Helper()
	if out, code := n.inShell(t, command); code != exitOK {
		t.Fatalf("%s: exit code %d: %s", command, code, out)
	}
}

// followEventually repeats a change of the members while the cluster is not ready for it.
func (n *node) followEventually(t *testing.T, command string) {
	t.Helper()
	testcluster.Eventually(t, command, func(context.Context) error {
		if out, code := n.inShell(t, command); code != exitOK && code != exitNotFound {
			return errors.New(out)
		}
		return nil
	})
}

// startEmpty starts a stopped node with an empty data directory, and waits until it is a voter.
func (n *node) startEmpty(t *testing.T, seed *node, voters int) {
	t.Helper()
	n.dir = filepath.Join(t.TempDir(), "empty")
	n.args = []string{"--seed-gossip-addrs", seed.gossip, "--stabilization-time", "600ms"}
	n.restart(t)
	seed.waitForVoters(t, voters)
	n.ready(t)
}

const filesMissing = "the data directory was deleted, moved or replaced"

func TestSingleNodeIsRescuedFromDeletedDirectory(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for what, command := range map[string]string{
		"deleted":  "rm -r n1",
		"replaced": "cp -R n1 copy && rm -r n1 && mv copy n1",
		"tables":   "rm n1/state/*.sst",
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			// Some keys are only in memory, and the others in files that the node has not read yet.
			n := aloneNode(t)
			writeKeys(t, 0, 10, n)
			large := strings.Repeat("large", 20_000)
			put(t, clientOf(t, n), "large", large)
			n.stopCleanly(t)
			n.restart(t)
			writeKeys(t, 10, 20, n)

			n.follow(t, command)
			n.wantNoAcknowledgement(t)
			n.out.Await(t, filesMissing)
			if out, code := runUntilResponse(t, "put", "key", "value", "--timeout", "500ms", "--endpoints", n.api); code != exitUnavailable || !strings.Contains(out, filesMissing) {
				t.Errorf("put: exit code %d: %s", code, out)
			}
			n.follow(t, commandIn(t, n.out.String(), "balsa backup"))
			n.signal(syscall.SIGTERM)
			if code := n.exitCode(); code != exitError {
				t.Errorf("the node has stopped with code %d", code)
			}
			n.follow(t, commandIn(t, n.out.String(), "balsa restore"))
			n.dir += "-restored"
			n.restart(t)
			wantKeys(t, 20, n)
			wantValue(t, clientOf(t, n), "large", large)
		})
	}
}

func TestLimitedClientLearnsThatDirectoryIsMissing(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := t.TempDir()
	tokens := filepath.Join(dir, "tokens")
	out, code := runBalsa(t, "token", "shop", "write", "--prefix", "shop/", "--token-file", tokens)
	if code != exitOK {
		t.Fatal(out)
	}
	words := strings.Fields(out)
	n := startNode(t, 1, filepath.Join(dir, "n1"), "--token-file", tokens)
	c, err := client.New(client.Config{Addresses: []string{n.api}, Token: words[len(words)-1], Timeout: time.Second})
	noErrors(t, err)
	defer c.Close()
	testcluster.Eventually(t, "the node accepts a write", func(ctx context.Context) error {
		_, err := c.Put(ctx, []byte("shop/a"), nil)
		return err
	})
	n.follow(t, "mv n1 moved")
	n.out.Await(t, filesMissing)
	testcluster.Eventually(t, "the node refuses a session", func(context.Context) error {
		_, err := c.OpenSession(t.Context(), time.Minute)
		if err == nil || !strings.Contains(err.Error(), filesMissing) {
			return fmt.Errorf("the error is %w", err)
		}
		return nil
	})
	_, err = c.GetStale(t.Context(), []byte("shop/a"))
	noErrors(t, err)
}

func TestClusterIsRescuedFromDeletedDirectories(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t, "--stabilization-time", "600ms")
	writeKeys(t, 0, 10, nodes...)

	// The others continue without the leader, which is replaced.
	leader, others := splitByLeader(t, nodes)
	noErrors(t, os.RemoveAll(leader.dir))
	leader.out.Await(t, filesMissing)
	writeKeys(t, 10, 20, nodes...)
	leader.follow(t, commandIn(t, leader.out.String(), "balsa backup"))
	out, _ := leader.inShell(t, commandIn(t, leader.out.String(), "balsa status"))
	if want := fmt.Sprintf("files of node %d are missing", leader.id); !strings.Contains(out, want) {
		t.Errorf("balsa status lacks %q:\n%s", want, out)
	}
	if code, err := getJSON(t.Context(), "http://"+leader.api+"/readyz", new(any)); code != http.StatusServiceUnavailable {
		t.Errorf("readyz: %d, %v", code, err)
	}
	leader.followEventually(t, leader.advice(t, fmt.Sprintf("Otherwise remove node %d", leader.id)).Command)
	leader.exitCode()
	noErrors(t, os.Remove(filepath.Join(filepath.Dir(leader.dir), fmt.Sprintf("node-%d.backup", leader.id))))
	leader.startEmpty(t, others[0], 3)

	// All lose their directories. The backup needs no leader.
	writeKeys(t, 20, 30, nodes...)
	for _, n := range nodes {
		noErrors(t, os.RemoveAll(n.dir))
	}
	for _, n := range nodes {
		n.wantNoAcknowledgement(t)
		n.out.Await(t, filesMissing)
	}
	operator := others[0]
	testcluster.Eventually(t, "balsa status shows all nodes", func(ctx context.Context) error {
		o, err := operator.overview(ctx)
		if err == nil && !strings.Contains(o.Heading, "files of node 1, node 2 and node 3") {
			err = errors.New(o.Heading)
		}
		return err
	})
	save, restore := operator.advice(t, "Otherwise save the data").Command, operator.advice(t, "Create a new cluster from it").Command
	first := nodes[slices.IndexFunc(nodes, func(n *node) bool { return strings.Contains(save, n.api) })]
	for _, n := range nodes {
		if n != first {
			n.kill()
		}
	}
	first.follow(t, save)
	first.kill()
	first.follow(t, restore)
	first.dir, first.args = first.dir+"-restored", nil
	first.restart(t)
	wantKeys(t, 30, first)
}

// The nodes find an empty directory, which is then replaced, as by a volume that is mounted late.
func TestRestartIsAdvisedIfVolumeIsMountedLate(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for name, waits := range map[string]bool{"a node that waits": true, "a single founder": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := aloneNode(t)
			put(t, clientOf(t, n), "key", "value")
			n.stopCleanly(t)
			if waits {
				n.args = []string{"--seed-gossip-addrs", n.gossip}
			}
			n.follow(t, "mv n1 volume")
			if n.restart(t); waits {
				n.waitUntilExplains(t, "mount its volume and restart it")
			} else {
				n.ready(t)
			}

			n.follow(t, "mv n1 hidden && mv volume n1")
			n.waitUntilExplains(t, "is nothing to rescue")
			status, _ := runBalsa(t, "status", "--endpoints", n.api)
			for _, wrong := range []string{"o not stop", "balsa backup", "balsa init"} {
				if strings.Contains(status, wrong) || !strings.Contains(status, "1. Restart node 1.") {
					t.Errorf("the status contains %q, or does not advise a restart: %s", wrong, status)
				}
			}
			if strings.Contains(n.out.String(), "Do not stop") {
				t.Errorf("the log advises against the restart: %s", n.out)
			}
			n.signal(syscall.SIGTERM)
			n.exitCode()
			n.restart(t)
			wantValue(t, clientOf(t, n), "key", "value")
		})
	}
}
