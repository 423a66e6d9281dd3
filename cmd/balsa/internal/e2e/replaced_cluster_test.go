//go:build unix

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// restartWith replaces the data directory of a node.
func (n *node) restartWith(t *testing.T, dir string) {
	t.Helper()
	n.stopCleanly(t)
	n.dir = dir
	n.restart(t)
	n.ready(t)
}

// restoredDir returns a data directory with a restored backup of a node.
func (n *node) restoredDir(t *testing.T) string {
	t.Helper()
	file, dir := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	saveCluster(t, file, n)
	if out, code := runBalsa(t, "restore", file, "--id", "1", "--data-dir", dir); code != exitOK {
		t.Fatalf("restore ended with %d: %s", code, out)
	}
	return dir
}

func TestWatchFollowsOnlyRestoredCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n, dir := aloneNode(t), t.TempDir()
	n.write(t, "", "put", "config/a", "one")
	restored := n.restoredDir(t)
	example := startExampleOfWatch(t, n, dir, "true")
	patient := start(t, "watch", "config/", "--existing", "--endpoints", n.api, "--timeout", "1m")
	wantOutput(t, example, "keys: config/a\n")
	wantOutput(t, patient, "N full\nN put config/a one\n")
	n.write(t, "", "put", "config/b", "lost")
	const before = "keys: config/a\nkeys: config/a config/b\n"
	const printed = "N full\nN put config/a one\nN put config/b lost\n"
	wantOutput(t, example, before)
	wantOutput(t, patient, printed)

	n.restartWith(t, restored)
	wantOutput(t, example, before+"keys: config/a\n")
	wantOutput(t, patient, printed+"N full\nN put config/a one\n")

	n.restartWith(t, t.TempDir())
	for _, watch := range []*process{example, patient} {
		if code := watch.exitCode(); code != exitError || !strings.Contains(watch.out.String(), "belongs to cluster") {
			t.Errorf("exit code %d in an unrelated cluster: %s", code, watch.out)
		}
	}
	wantOutput(t, patient, printed+"N full\nN put config/a one\n")
	if file, err := os.ReadFile(filepath.Join(dir, "config.jsonl")); !strings.Contains(string(file), "config/a") {
		t.Errorf("the file has %q, %v", file, err)
	}
}

func TestServiceAndItsJobFollowOnlyRestoredCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n, other := aloneNode(t), aloneNode(t)
	n.write(t, "", "put", "key", "ours")
	other.write(t, "", "put", "key", "theirs")
	restored := n.restoredDir(t)
	service := start(t, "register", "web", "--address", "a:1", "--ttl", "2s", "--endpoints", n.api, "--",
		"sh", "-c", `echo "$BALSA_PARENT_CLUSTER"; exec sleep 1000`)
	service.out.Await(t, "@"+n.api+"\n")
	inherited, _, _ := strings.Cut(service.out.String(), "\n")
	wantInJob := func(command, want string) {
		t.Helper()
		job := startProgram(t, "env", "BALSA_PARENT_CLUSTER="+inherited, "BALSA_ENDPOINTS="+n.api, "sh", "-c", command)
		if job.exitCode(); !strings.Contains(job.out.String(), want) {
			t.Errorf("%s has printed %q, want %q", command, job.out, want)
		}
	}
	wantInJob("balsa get key", "ours")
	wantInJob("balsa get key --endpoints "+other.api, "theirs")
	wantInJob("BALSA_ENDPOINTS="+other.api+" balsa get key", "theirs")

	n.restartWith(t, t.TempDir())
	service.out.Await(t, "belongs to cluster")
	wantInJob("balsa put key wrong", "belongs to cluster")
	if out, errs, code := n.balsa(t, "", "list", ""); out != "" || code != exitOK {
		t.Errorf("the unrelated cluster lists %q, %q", out, errs)
	}

	n.restartWith(t, restored)
	wantInJob("balsa get key", "ours")
	wantInJob("balsa put key new", "ok, revision")
	testcluster.Eventually(t, "the service is registered again", func(context.Context) error {
		if out, _, _ := n.balsa(t, "", "services"); !strings.Contains(out, "a:1") {
			return errors.New(out)
		}
		return nil
	})
}
