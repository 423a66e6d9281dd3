package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// workflowCommands returns the commands of the workflow in checking.md.
func workflowCommands(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("check/checking.md")
	if err != nil {
		t.Fatal(err)
	}
	_, workflow, _ := strings.Cut(string(page), "```yaml\n")
	workflow, _, _ = strings.Cut(workflow, "```")
	commands := regexp.MustCompile(`(?m)^      - run: (?:\|\n)?((?:.+\n)(?:          .+\n)*)`).FindAllStringSubmatch(workflow, -1)
	if len(commands) != 3 {
		t.Fatalf("the workflow has %d steps with commands, want 3; update this test", len(commands))
	}
	return commands[0][1] + commands[1][1] + commands[2][1]
}

func TestWorkflowFindsStaleCache(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, tool := range []string{"bash", "python3"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("the workflow needs %s", tool)
		}
	}
	dir := t.TempDir()
	driver, err := os.ReadFile("drivers/http_driver.py")
	if err != nil {
		t.Fatal(err)
	}
	balsa, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{
		os.WriteFile(filepath.Join(dir, "driver.py"), driver, 0o644),
		os.CopyFS(dir, os.DirFS("internal/testdata/cachingstore")),
		os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module store\n"), 0o644),
		os.Symlink(balsa, filepath.Join(dir, "balsa")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}

	steps := exec.Command("bash", "-e", "-c", workflowCommands(t))
	steps.Dir, steps.Env = dir, append(os.Environ(), "RUNNER_TEMP="+dir, "GITHUB_ACTIONS=true")
	out, err := steps.CombinedOutput()
	if steps.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), "A correct response would have been") {
		t.Errorf("%v, want exit code 1 and an explanation:\n%s", err, out)
	}
	if !strings.Contains(string(out), "\n::error title=the store violated its guarantees") {
		t.Errorf("no annotation:\n%s", out)
	}
	for _, file := range []string{"result.xml", "balsa-torture.jsonl", "balsa-torture.html", "balsa-torture.node1.log"} {
		if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
			t.Error(err)
		}
	}
	checkAllIgnored(t, dir, "go.mod", "main.go")
}

// The commands in the shell blocks of the page test real stores under all faults.
func TestCommandsTestRealStores(t *testing.T) {
	page, err := os.ReadFile("check/checking.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(commands) != 3 {
		t.Fatalf("the page has %d shell blocks, want 3; update this test", len(commands))
	}
	level.Night(t)
	// The links make the directory look like the repository, and keep the logs out of it.
	const inClone = `cp "$0"/go.* . && for d in api cmd docs gossip kv raft rpc; do ln -s "$0/$d" .; done; `
	const withBalsa = `go -C "$0" build -o "$PWD/" ./cmd/balsa; PATH=$PWD:$PATH; `
	for _, c := range []struct {
		name, script string
		needs        []string
		code         int
		want         string
	}{
		{"nats", inClone + commands[0][1], []string{"nats-server", "python3"}, 1, `These operations contradict each other`},
		{"nats without compare-and-set", inClone + "NO_CAS=1 " + commands[0][1], []string{"nats-server", "python3"}, 1, `These operations contradict each other`},
		{"etcd", inClone + commands[1][1], []string{"etcd", "python3"}, 0, `(?s)kill, \d+ kill-all, \d+ partition, \d+ pause, \d+ pause-all.*writes resumed after`},
		{"balsa", withBalsa + commands[2][1], nil, 0, `(?s)cut-link, .* one-way, \d+ partition, .* slow-link.*another node took over`},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, tool := range c.needs {
				if _, err := exec.LookPath(tool); err != nil {
					t.Skipf("this test needs %s", tool)
				}
			}
			if slices.Contains(c.needs, "nats-server") {
				if version, _ := exec.Command("nats-server", "--version").Output(); !strings.Contains(string(version), "v2.9.10") {
					t.Skipf("this test needs the bugs of NATS 2.9.10, from Debian 12: found %s", version)
				}
			}
			repository, err := filepath.Abs("..")
			if err != nil {
				t.Fatal(err)
			}
			// Without compare-and-set, the bug of NATS shows only if the random faults hit the right node in time.
			maxRuns := 1
			if strings.Contains(c.script, "NO_CAS") {
				maxRuns = 3
			}
			var command *exec.Cmd
			var out []byte
			for range maxRuns {
				command = exec.Command("sh", "-e", "-c", c.script, repository)
				command.Dir = t.TempDir()
				out, err = command.CombinedOutput()
				t.Logf("%s", out)
				if err != nil {
					break
				}
			}
			// go run exits with 1 after any failure, and prints the code of the program.
			if command.ProcessState.ExitCode() != c.code || strings.Contains(string(out), "\nexit status 2\n") || !regexp.MustCompile(c.want).Match(out) {
				t.Errorf("%v, want exit code %d and %q", command.ProcessState, c.code, c.want)
			}
		})
	}
}
