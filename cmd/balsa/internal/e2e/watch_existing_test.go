//go:build unix

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// diagnostics matches what balsa prints to stderr, as text or as JSON.
var diagnostics = regexp.MustCompile(`(?m)^balsa: .*\n|^\{\n  "error":(?s:.*?)^\}\n`)

func wantOutput(t *testing.T, p *process, want string) {
	t.Helper()
	testcluster.Eventually(t, "the watch prints its updates", func(context.Context) error {
		got := diagnostics.ReplaceAllString(p.out.String(), "")
		if got = revisions.ReplaceAllString(got, "N"); got != want {
			return fmt.Errorf("it has printed %q, want %q", p.out, want)
		}
		return nil
	})
}

// wantNotices waits until a process has printed a text at least n times.
func wantNotices(t *testing.T, p *process, text string, n int) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("the watch prints %q %d times", text, n), func(context.Context) error {
		if strings.Count(p.out.String(), text) < n {
			return fmt.Errorf("it has printed %q", p.out)
		}
		return nil
	})
}

func TestWatchDeliversExistingKeys(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	job := start(t, "watch", "app/", "--existing", "--endpoints", n.api, "--", "cat")
	const empty = `{"revision":N,"full":true,"changes":[]}` + "\n"
	wantOutput(t, job, empty)
	n.write(t, "", "put", "app/a", "one")
	wantOutput(t, job, empty+`{"revision":N,"changes":[{"key":"app/a","value":"one"}]}`+"\n")

	// With the long timeout, Follow outlasts the outage, and rereads the keys itself. With the short one,
	// Follow fails, and the command must notice that changes were lost.
	for _, timeout := range []string{"1m", "1s"} {
		n.write(t, "", "put", "app/gone", "soon")
		watch := start(t, "watch", "app/", "--existing", "--endpoints", n.api, "--timeout", timeout)
		const first = "N full\nN put app/a one\nN put app/gone soon\n"
		wantOutput(t, watch, first)
		n.stopCleanly(t)
		if timeout == "1s" {
			wantNotices(t, watch, "waiting for the cluster", 1)
		}
		watch.signal(syscall.SIGSTOP)
		n.restart(t)
		n.ready(t)
		n.write(t, "", "del", "app/gone")
		n.stopCleanly(t) // the node forgets its recent changes
		n.restart(t)
		n.ready(t)
		watch.signal(syscall.SIGCONT)
		wantOutput(t, watch, first+"N full\nN put app/a one\n")
	}
}

// startExampleOfWatch runs the example in the help. Instead of calling systemctl, it prints the keys in the
// file, and then runs a script.
func startExampleOfWatch(t *testing.T, n *node, dir, script string, env ...string) *process {
	t.Helper()
	help, _ := runBalsa(t, "watch", "--help")
	example := regexp.MustCompile(`balsa watch config/[^']*'[^']*'`).FindString(help)
	noErrors(t, os.WriteFile(filepath.Join(dir, "reload"), []byte(`echo keys: $(cut -d'"' -f4 config.jsonl); `+script), 0o600))
	cmd := exec.Command("sh", "-c", "exec "+strings.Replace(example, "systemctl reload app", "sh reload", 1))
	cmd.Dir, cmd.Env = dir, slices.Concat(os.Environ(), env, []string{"BALSA_ENDPOINTS=" + n.api})
	return startCommand(t, cmd)
}

func TestExampleOfWatchSurvivesOutageDuringBacklog(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n, dir := aloneNode(t), t.TempDir()
	allowReload := func() { noErrors(t, os.WriteFile(filepath.Join(dir, "done"), nil, 0o600)) }
	watch := startExampleOfWatch(t, n, dir, "until rm done 2>/dev/null; do sleep 0.05; done", "BALSA_TIMEOUT=2s")
	wantOutput(t, watch, "keys:\n")
	for _, key := range []string{"config/a", "config/b", "config/c"} {
		n.write(t, "", "put", key, "value")
	}
	allowReload()
	const burst = "keys:\nkeys: config/a config/b config/c\n"
	wantOutput(t, watch, burst)

	n.stopCleanly(t) // the command has yet to run for two revisions
	allowReload()
	wantNotices(t, watch, "Start these nodes", 1)
	n.restart(t)
	n.ready(t)
	n.write(t, "", "del", "config/a")
	wantOutput(t, watch, burst+"keys: config/b config/c\n")
}

func TestExampleOfWatchReloadsUntilFileIsLoaded(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n, dir := aloneNode(t), t.TempDir()
	awaitFile := func(name string) {
		t.Helper()
		testcluster.Eventually(t, "the example writes "+name, func(context.Context) error {
			if text, err := os.ReadFile(filepath.Join(dir, name)); len(text) == 0 {
				return fmt.Errorf("it has no content (error %v)", err)
			}
			return nil
		})
	}
	n.write(t, "", "put", "config/a", "value")
	if code := startExampleOfWatch(t, n, dir, "false").exitCode(); code != exitError {
		t.Errorf("exit code %d after a failed reload", code)
	}
	watch := startExampleOfWatch(t, n, dir, "true")
	wantOutput(t, watch, "keys: config/a\n")
	awaitFile("config.loaded")
	watch.kill()

	// The program has loaded these keys, so the next watch writes the file without a reload.
	noErrors(t, os.Remove(filepath.Join(dir, "config.jsonl")))
	watch = startExampleOfWatch(t, n, dir, "true")
	awaitFile("config.jsonl")
	n.write(t, "", "del", "config/a")
	wantOutput(t, watch, "keys:\n")
}

func TestWatchAfterZeroMissesNoChange(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	n.write(t, "", "put", "first", "v")
	start(t, "watch", "", "--after", "0", "--endpoints", n.api).out.Await(t, "put first v")

	n.restartWith(t, n.restoredDir(t))
	wantBalsa(t, exitError, "use --existing", "watch", "", "--after", "0", "--endpoints", n.api)
}
