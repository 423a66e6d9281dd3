package docs_test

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
	"testing/fstest"
	"time"

	"balsa/linearizability_test/level"
)

// Readers paste commands into bash, or into zsh, which is the shell of every Mac. At its prompt, zsh has no
// comments, rejects a pattern that matches no file, and does not split variables into words. These tests
// paste every command into both shells, with stubs for all programs, and compare the calls.

const commandStart = `(?:\w+=\S+ )*(?:\./|/usr/bin/)?(?:balsa(?:-\w+)?|bash|cd|chmod|cp|curl|docker|git|go|grep|jq|kill|kubectl|rm)\b`

var (
	fencedBlock    = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```$")
	promptedLine   = regexp.MustCompile(`(?m)^\$ ((?:.*\\\n)*.*)`)
	helpExamples   = regexp.MustCompile(`(?s)\nExamples:\n(.*)`)
	indentedLine   = regexp.MustCompile(`(?m)^(?:    |//\t)(` + commandStart + `(?:.*\\\n)*.*)`)
	codeInComment  = regexp.MustCompile(`(?m)^//\t.*\n`)
	secondColumn   = regexp.MustCompile(`(\S)  +[a-z].*`)
	inlineCommand  = regexp.MustCompile("`(" + commandStart + " [^`]+)`")
	programByPath  = regexp.MustCompile(`(?:\./|/usr/bin/|docs/deploy/)[\w.-]+`)
	shellComplains = regexp.MustCompile(`(?m)^(?:zsh|bash):.*`)
	lacksTerminal  = regexp.MustCompile(`job control|ioctl`)
	processID      = regexp.MustCompile(`(<kill> <-9> |<wait> )<\d+>`)
)

// pastedCommands returns the commands in a page, or in the comments of a Go file.
func pastedCommands(file, text string) (commands []string) {
	add := func(pattern *regexp.Regexp, text string) {
		for _, m := range pattern.FindAllStringSubmatch(text, -1) {
			commands = append(commands, m[1])
		}
	}
	if filepath.Ext(file) == ".go" {
		add(indentedLine, secondColumn.ReplaceAllString(strings.Join(codeInComment.FindAllString(text, -1), ""), "$1"))
		return commands
	}
	for _, block := range fencedBlock.FindAllStringSubmatch(text, -1) {
		switch block[1] {
		case "sh", "bash":
			commands = append(commands, block[2])
		case "console":
			add(promptedLine, block[2])
		case "text":
			add(helpExamples, block[2])
		}
	}
	text = fencedBlock.ReplaceAllString(text, "")
	add(indentedLine, text)
	add(inlineCommand, strings.NewReplacer("\n", " ", `\|`, "|").Replace(text))
	return commands
}

// stubs replaces all programs, and the builtins that have effects. Each call is recorded, and prints two lines.
const stubs = `PATH=/nonexistent
record() { builtin printf '%s\n' "$(builtin printf '<%s> ' "$@")" >>"$HOME/calls"; builtin printf 'one\ntwo\n'; }
command_not_found_handle() { record "$@"; }
command_not_found_handler() { record "$@"; }
`

// expectedFiles must exist for the glob patterns and redirections in the pages' commands to work.
var expectedFiles = strings.Fields(`balsa-1-linux-amd64.tar.gz balsa-kv_1_amd64.deb balsa-mini-data/n2/pebble/1.log both/ca.crt
	certs/gossip.key cmd/balsa-mini/shortcuts.sh
	config.json new/alice/a new/node1/node.crt new/node2/node.crt new/node3/node.crt new/ops/a page.html transaction.json`)

// paste returns the calls that an interactive shell makes for the commands, and its errors.
func paste(t *testing.T, commands []string, shell ...string) []string {
	t.Helper()
	dir, files := t.TempDir(), fstest.MapFS{"calls": {}}
	for _, name := range expectedFiles {
		files[name] = &fstest.MapFile{}
	}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	text, script := strings.Join(commands, "\n"), stubs
	for _, name := range append(programByPath.FindAllString(text, -1), "cd", "echo", "exit", "kill", "printf", "read", "wait") {
		script += fmt.Sprintf("function %s { record %[1]s \"$@\"; }\n", name)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, shell[0], shell[1:]...)
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "PS1=\n", "PS2=\n"}
	cmd.Stdin = strings.NewReader(script + text + "\nbuiltin wait; record end\n")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // or the shell would read from the terminal of the test
	out, err := cmd.CombinedOutput()
	complaints := slices.DeleteFunc(shellComplains.FindAllString(string(out), -1), lacksTerminal.MatchString)
	if err != nil {
		complaints = append(complaints, shell[0]+": "+err.Error())
	}
	calls := processID.ReplaceAllString(readText(t, filepath.Join(dir, "calls")), "$1<PID>")
	calls = strings.ReplaceAll(calls, dir, "/home/reader") // each shell has its own $HOME
	return append(strings.Split(calls, "\n"), complaints...)
}

// compareShells returns what only one of the shells does. It ignores the order, because the parts of a
// pipeline run at the same time.
func compareShells(t *testing.T, commands []string) (differences []string) {
	t.Helper()
	bash, zsh := paste(t, commands, "bash", "--norc", "--noediting", "-i"), paste(t, commands, "zsh", "-f", "-i")
	for name, pair := range map[string][2][]string{"bash": {bash, zsh}, "zsh": {zsh, bash}} {
		for _, line := range pair[0] {
			if !slices.Contains(pair[1], line) {
				differences = append(differences, "only "+name+": "+strings.TrimSpace(line))
			}
		}
	}
	return differences
}

func needShells(t *testing.T) {
	t.Helper()
	for _, shell := range []string{"bash", "zsh"} {
		if _, err := exec.LookPath(shell); err != nil {
			t.Skip("needs", shell)
		}
	}
}

func TestCommandsCanBePastedIntoZsh(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needShells(t)
	total := 0
	for _, file := range projectFiles(t, "..") {
		if ext := filepath.Ext(file); ext != ".md" && ext != ".go" {
			continue
		}
		commands := pastedCommands(file, readText(t, file))
		if total += len(commands); len(commands) == 0 {
			continue
		}
		if differences := compareShells(t, commands); len(differences) > 0 {
			t.Errorf("%s:\n%s", file, strings.Join(differences, "\n"))
		}
	}
	if total < 500 {
		t.Errorf("found only %d commands", total)
	}
}

// outputOfCommand matches the relative paths that a command visibly writes.
var outputOfCommand = regexp.MustCompile(`(?: >>? ?|go build \./\S+/|(?:balsa backup|mkdir(?: -p)?|` +
	` -(?:o|dir|copy|-dir|-data-dir|-certs-dir|-token-file|-out|-record|-visualize|-counterexample|-junit)) +)` +
	`(?:\./)?([a-z][\w./-]*)`)

// This covers the pages whose commands no test can run in full.
func TestOutputsOfCommandsAreIgnored(t *testing.T) {
	level.CI(t)
	t.Parallel()
	var outputs []string
	for _, file := range projectFiles(t, "..") {
		if filepath.Ext(file) != ".md" {
			continue
		}
		commands := strings.Join(pastedCommands(file, readText(t, file)), "\n")
		commands = strings.ReplaceAll(commands, " -o yaml", "") // kubectl's -o names a format
		for _, m := range outputOfCommand.FindAllStringSubmatch(commands, -1) {
			outputs = append(outputs, m[1]+"/") // it may be a folder
		}
	}
	if len(outputs) < 50 {
		t.Errorf("found only %d outputs", len(outputs))
	}
	checkIgnored(t, outputs)
}
