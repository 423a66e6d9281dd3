package docs_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// shown is a command in a page, with its output.
type shown struct {
	command string
	output  string
}

// consoleBlocks returns the commands in a section of a page, grouped by console block.
func consoleBlocks(t *testing.T, page, section string) [][]shown {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, ok := strings.Cut(string(text), "\n## "+section+"\n")
	if !ok {
		t.Fatalf("%s has no section %q", page, section)
	}
	rest, _, _ = strings.Cut(rest, "\n## ")
	var blocks [][]shown
	for _, part := range strings.Split(rest, "```console\n")[1:] {
		body, _, _ := strings.Cut(part, "```")
		var block []shown
		for line := range strings.Lines(body) {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				block = append(block, shown{command: strings.TrimSpace(command)})
			} else if n := len(block); n > 0 {
				block[n-1].output += line
			}
		}
		blocks = append(blocks, block)
	}
	return blocks
}

// numbers matches the parts of the output that differ from run to run.
var numbers = regexp.MustCompile(`[0-9]+`)

// run runs a command in dir, with the addresses replaced, and compares its output with that in
// the page.
func (s shown) run(t *testing.T, dir string, replace *strings.Replacer, env []string) {
	t.Helper()
	if err := s.try(t, dir, replace, env); err != nil {
		t.Error(err)
	}
}

// notYet matches the errors of try that a healthy cluster can cause: an election is in progress.
var notYet = regexp.MustCompile(`"status":50[34]|exit status [56]\n`)

// runOnCluster is like run, for several nodes. The command must be idempotent.
func (s shown) runOnCluster(t *testing.T, dir string, replace *strings.Replacer, env []string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		err := s.try(t, dir, replace, env)
		if err == nil {
			return
		}
		if !notYet.MatchString(err.Error()) || time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func (s shown) try(t *testing.T, dir string, replace *strings.Replacer, env []string) error {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	command := exec.CommandContext(ctx, "bash", "-c", replace.Replace(strings.ReplaceAll(s.command, "curl ", "curl -sS ")))
	command.Dir, command.Env = dir, append(os.Environ(), env...)
	out, err := command.CombinedOutput()
	if err != nil {
		return fmt.Errorf("$ %s\n%w\n%s", s.command, err, out)
	}
	normal := func(s string) string { return numbers.ReplaceAllString(strings.TrimSpace(s), "N") }
	if got := normal(string(out)); s.output != "" && got != normal(s.output) {
		return fmt.Errorf("$ %s\nprinted\n%s\nbut the page shows\n%s", s.command, out, s.output)
	}
	return nil
}

func needTools(t *testing.T) {
	t.Helper()
	for _, tool := range []string{"bash", "curl"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("the commands in the README need %s", tool)
		}
	}
}

// build returns a new directory with the program balsa, in which the commands of a page can run.
func build(t *testing.T) (dir string) {
	t.Helper()
	program, dir := testcluster.Program(t), t.TempDir()
	if err := os.Link(program, filepath.Join(dir, filepath.Base(program))); err != nil {
		t.Fatal(err)
	}
	return dir
}

// start runs balsa in dir until the test ends.
func start(t *testing.T, dir string, args ...string) *testcluster.Process {
	t.Helper()
	command := exec.Command(testcluster.Program(t), args...)
	command.Dir = dir
	return testcluster.Start(t, command)
}

// startNode runs a cluster of one node until the test ends, and returns its API address.
func startNode(t *testing.T, dir string) (api string) {
	t.Helper()
	n := testcluster.New(t, 1)[0]
	n.Start()
	waitForVoters(t, dir, []string{"BALSA_ENDPOINTS=" + n.API}, 1)
	return n.API
}

// waitForMatches waits until a process has printed n matches of a pattern, and returns them with
// their groups.
func waitForMatches(t *testing.T, p *testcluster.Process, pattern string, n int) [][]string {
	t.Helper()
	compiled, timeout := regexp.MustCompile(pattern), time.After(time.Minute)
	for ended := false; ; {
		if found := compiled.FindAllStringSubmatch(p.Output().String(), n); len(found) == n {
			return found
		}
		if ended {
			t.Fatalf("the process has not printed %q %d times", pattern, n)
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-p.Exited():
			ended = true
		case <-timeout:
			ended = true
		}
	}
}

// startDemo runs balsa demo until the test ends and returns the API addresses of its nodes.
func startDemo(t *testing.T, dir string) (endpoints []string) {
	t.Helper()
	demo := start(t, dir, "demo", "--base-api-port", "0", "--base-rpc-port", "0", "--base-gossip-port", "0")
	t.Cleanup(demo.Terminate) // so that it deletes its data
	for _, found := range waitForMatches(t, demo, `node [0-9]\s+http://(\S+)\s`, 3) {
		endpoints = append(endpoints, found[1])
	}
	return endpoints
}

func TestReadmeQuickStart(t *testing.T) {
	t.Parallel()
	needTools(t)
	blocks := consoleBlocks(t, "../README.md", "Run it")
	if len(blocks) != 3 {
		t.Fatalf("the quick start has %d blocks of commands, want 3; update this test", len(blocks))
	}
	if got := blocks[0][1].command; got != "./balsa demo" {
		t.Fatalf("the quick start runs %q, want ./balsa demo", got)
	}
	dir := build(t)
	endpoints := startDemo(t, dir)
	var replace []string
	for i, address := range endpoints {
		replace = append(replace, fmt.Sprintf("localhost:%d", 3001+i), address)
	}
	for _, s := range blocks[1] {
		s.runOnCluster(t, dir, strings.NewReplacer(replace...), []string{"BALSA_ENDPOINTS=" + strings.Join(endpoints, ",")})
	}
}

func TestNodesStartByHand(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needTools(t)
	commands := consoleBlocks(t, "../README.md", "Run it")[2]
	dir := build(t)

	// Replace each address on the page by a free one.
	address := regexp.MustCompile(`127\.0\.0\.1:[0-9]+`)
	var replace []string
	seen := map[string]bool{}
	var api []string
	for _, s := range commands {
		for _, a := range address.FindAllString(s.command, -1) {
			if seen[a] {
				continue
			}
			seen[a] = true
			free := testcluster.FreeAddresses(t, 1)[0]
			replace = append(replace, a, free)
			if strings.Contains(s.command, "--api-addr "+a) {
				api = append(api, free)
			}
		}
	}
	for _, s := range commands[:3] {
		args := strings.Fields(strings.NewReplacer(replace...).Replace(s.command))
		start(t, dir, args[1:]...)
	}
	env := []string{"BALSA_ENDPOINTS=" + strings.Join(api, ",")}
	commands[3].runOnCluster(t, dir, strings.NewReplacer(), env)
	shown{command: "./balsa put --timeout 20s key value"}.runOnCluster(t, dir, strings.NewReplacer(), env)
	shown{command: "./balsa get key", output: "value"}.runOnCluster(t, dir, strings.NewReplacer(), env)
	waitForVoters(t, dir, env, 3)
	checkAllIgnored(t, dir)
}

func TestAPIPageBatchAndWatch(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needTools(t)
	dir := build(t)
	api := startNode(t, dir)
	for _, s := range slices.Concat(consoleBlocks(t, "use/api.md", "Many operations in one request")[0], consoleBlocks(t, "use/api.md", "Follow changes")[0]) {
		if arguments, ok := strings.CutPrefix(s.command, "./balsa watch "); ok {
			// The watch does not end by itself.
			watch := start(t, dir, append([]string{"watch", "--endpoints", api}, strings.Fields(arguments)...)...)
			want := strings.Split(strings.TrimSpace(s.output), "\n")
			for i, line := range waitForMatches(t, watch, `(.*)\n`, len(want)) {
				if numbers.ReplaceAllString(line[1], "N") != numbers.ReplaceAllString(strings.TrimSpace(want[i]), "N") {
					t.Errorf("$ %s\nprinted %q, but the page shows %q", s.command, line[1], want[i])
				}
			}
			continue
		}
		s.run(t, dir, strings.NewReplacer("localhost:3001", api), []string{"BALSA_ENDPOINTS=" + api})
	}
}

func TestAPIPageReadAndWrite(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needTools(t)
	dir := build(t)
	api := startNode(t, dir)
	for _, s := range consoleBlocks(t, "use/api.md", "Read and write")[0] {
		s.run(t, dir, strings.NewReplacer("localhost:3001", api), nil)
	}
}

func TestPagesAboutLocks(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needTools(t)
	dir := build(t)
	api := startNode(t, dir)
	env := []string{"BALSA_ENDPOINTS=" + api}
	for _, section := range []string{"Run a job under a lock", "Elect a leader", "Register services"} {
		for _, s := range consoleBlocks(t, "use/locks.md", section)[0] {
			s.run(t, dir, strings.NewReplacer(), env)
		}
	}
}

func TestDailyJobRunsOnce(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needTools(t)
	dir := build(t)
	noon := fmt.Sprint("TZ=NOON", time.Now().UTC().Hour()-12) // so that the date does not change
	env := []string{"BALSA_ENDPOINTS=" + startNode(t, dir), "PATH=" + dir + ":" + os.Getenv("PATH"), noon}
	_, section, _ := strings.Cut(readText(t, "use/locks.md"), "\n## Run a job once a day\n")
	_, script, _ := strings.Cut(section, "```sh\n")
	script, _, _ = strings.Cut(script, "```")
	if err := os.WriteFile(filepath.Join(dir, "nightly.sh"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	const job = "balsa lock locks/nightly --wait 0s -- sh nightly.sh"
	twice := shown{command: job + " >out 2>&1 && " + job + " >>out 2>&1 && grep -x working out", output: "working"}
	twice.run(t, dir, strings.NewReplacer(), env)
}

func TestServiceWaitsForClusterAtBoot(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needTools(t)
	dir, n := build(t), testcluster.New(t, 1)[0]
	_, section, _ := strings.Cut(readText(t, "use/locks.md"), "\n## Start at boot\n")
	_, script, _ := strings.Cut(section, "```sh\n")
	script, _, _ = strings.Cut(script, "```")
	command := exec.Command("bash", "-c", strings.Replace(script, "./web", "balsa services", 1))
	command.Env = append(os.Environ(), "BALSA_ENDPOINTS="+n.API, "BALSA_TIMEOUT=2s", "PATH="+dir+":"+os.Getenv("PATH"))
	boot := testcluster.Start(t, command)
	waitForMatches(t, boot, "connection refused", 1)
	n.Start()
	waitForMatches(t, boot, `web +10\.0\.0\.5:8080`, 1)
}

// waitForVoters waits until the autopilot has promoted nodes so that the cluster has the wanted
// number of voters.
func waitForVoters(t *testing.T, dir string, env []string, want int) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("there are %d voters", want), func(ctx context.Context) error {
		command := exec.CommandContext(ctx, "./balsa", "members", "--output", "json")
		command.Dir, command.Env = dir, append(os.Environ(), env...)
		out, err := command.Output()
		var members struct{ Voters []uint64 }
		if err != nil || json.Unmarshal(out, &members) != nil || len(members.Voters) != want {
			return fmt.Errorf("%v\n%s", err, out)
		}
		return nil
	})
}
