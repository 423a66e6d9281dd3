package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

var (
	prompted = regexp.MustCompile(`(?m)^\$ (.*)\n`)
	// varying matches the parts of a transcript that differ between runs, once it is quoted as a pattern:
	// "...", times, the counts of flood, and positions in the log.
	varying = regexp.MustCompile(`(?m)\\\.\\\.\\\.|^[\d:]{8}|^ +\d+|"(revision|applied_index)":\d+|\d+/t\d+`)
)

// checkTranscript runs the commands of a transcript, and expects exactly its other lines as their output.
func checkTranscript(t *testing.T, shell, transcript string) {
	t.Helper()
	need(t, shell, "curl")
	dir := t.TempDir()
	checkout, err := filepath.Abs(root)
	check(err)
	for _, name := range []string{"go.sum", "cmd", "raft"} {
		check(os.Symlink(filepath.Join(checkout, name), filepath.Join(dir, name)))
	}
	// With swiss at another path, Go would compile Pebble again.
	const swiss = "./cmd/internal/swiss"
	module := strings.Replace(readText(t, root+"/go.mod"), swiss, strconv.Quote(filepath.Join(checkout, swiss)), 1)
	check(os.WriteFile(filepath.Join(dir, "go.mod"), []byte(module), 0o644))
	// With its output in a file, the shell reaches its trap and stops the servers even if this test is killed.
	script := "exec >output 2>&1; ulimit -n 256; source cmd/balsa-mini/shortcuts.sh; trap crash EXIT\n"
	for _, m := range prompted.FindAllStringSubmatch(transcript, -1) {
		script += strings.ReplaceAll(m[1], "time (", "(") + "\n"
	}
	cmd := exec.Command(shell, "-c", script+"true")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "mini_host="+testcluster.Loopback(), "ZDOTDIR="+dir)
	err = cmd.Run()
	want := varying.ReplaceAllString(regexp.QuoteMeta(prompted.ReplaceAllString(transcript, "")), ".*")
	want = strings.Replace(want, ".* 504\n", "(.* 503\n)?.* 504\n", 1) // chapter 13 says that overload can depose the leader
	if got := readText(t, filepath.Join(dir, "output")); err != nil || !regexp.MustCompile("^"+want+"$").MatchString(got) {
		t.Errorf("want:\n%s\ngot (%v):\n%s", transcript, err, got)
	}
}

func TestShortcutsSayWhenTheyFail(t *testing.T) {
	level.CI(t)
	t.Parallel()
	// One server is always its own leader, so no line depends on the machine's speed.
	const transcript = `$ start 1
there is no program yet...
$ fresh 20 cmd/balsa-mini
20 is neither a delay...
$ $0 cmd/balsa-mini/shortcuts.sh
load the shortcuts into your own shell...
$ copy exercises/mini; copy exercises/mini
exercises/mini already exists...
$ build 1ms exercises/mini; create 1; put 1 'a "b?' 'c\d'
{"key":"a \"b?","revision":3}
$ start 2 1
n1 is already running...
$ crash 2
n2 is not running...
$ flood 300
usage: flood...
$ fresh | cat
servers cannot be started or crashed in a pipe...
$ $0 -c 'source cmd/balsa-mini/shortcuts.sh; put 1 x 1; fresh'
n1 is not running, or was not started in this terminal...
port 3001 is in use...
If that terminal is gone...
$ crash 1; get 1 x
n1 is not running...
$ start 1; get 1 'a "b?'
{"key":"a \"b?","value":"c\\d",...
$ crash; rm balsa-mini.log; mv balsa-mini-data/n1 balsa-mini-data/n2; start 2
n2 has exited...
...belongs to --id 1...
`
	for _, shell := range []string{"bash", "zsh"} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			checkTranscript(t, shell, transcript)
		})
	}
}

func TestExperimentsMatchTheirTranscripts(t *testing.T) {
	level.Night(t)
	level.Alone(t)
	for _, page := range []string{"12-small-server.md", "13-real-server.md"} {
		experiments := regexp.MustCompile("(?ms)^```console\n(\\$ fresh.*?)^```").FindAllStringSubmatch(readText(t, root+"/docs/book/"+page), -1)
		if len(experiments) < 6 {
			t.Errorf("%s has only %d experiments that begin with fresh", page, len(experiments))
		}
		for _, m := range experiments {
			t.Run(page, func(t *testing.T) { checkTranscript(t, "zsh", m[1]) })
		}
	}
}
