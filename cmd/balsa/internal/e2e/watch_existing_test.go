//go:build unix

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
)

func wantOutput(t *testing.T, p *process, want string) {
	t.Helper()
	eventually(t, "the watch prints its updates", func(context.Context) error {
		got := regexp.MustCompile(`(?m)^balsa: .*\n`).ReplaceAllString(p.out.String(), "")
		if got = revisions.ReplaceAllString(got, "N"); got != want {
			return fmt.Errorf("it has printed %q, want %q", p.out, want)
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
			eventually(t, "the watch reports the outage", func(context.Context) error {
				if !strings.Contains(watch.out.String(), "waiting for the cluster") {
					return fmt.Errorf("it has printed %q", watch.out)
				}
				return nil
			})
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

func TestExampleOfWatchWritesWholeConfiguration(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n, dir := aloneNode(t), t.TempDir()
	help, _ := runBalsa(t, "watch", "--help")
	example := regexp.MustCompile(`balsa watch config/.*\\\n.*`).FindString(help)
	n.write(t, "", "put", "config/a", "one")
	n.write(t, "", "put", "config/b", "two")
	cmd := exec.Command("sh", "-c", "exec "+strings.Replace(example, "systemctl reload app", "cut -d, -f1 config.jsonl", 1))
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "BALSA_ENDPOINTS="+n.api)
	watch := startCommand(t, cmd)
	const a, b = `{"key":"config/a"` + "\n", `{"key":"config/b"` + "\n"
	wantOutput(t, watch, a+b)
	n.write(t, "", "del", "config/a")
	wantOutput(t, watch, a+b+b)
}
