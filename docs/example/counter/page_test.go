package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

func readText(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "\r\n", "\n")
}

// blocks returns the code blocks of the page that have a language.
func blocks(t *testing.T, language string) (all []string) {
	for _, m := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```").FindAllStringSubmatch(readText(t, "../../use/embedding.md"), -1) {
		all = append(all, m[1])
	}
	return all
}

func TestPageShowsTheSource(t *testing.T) {
	code := blocks(t, "go")
	if len(code) == 0 {
		t.Fatal("docs/use/embedding.md shows no Go code")
	}
	tested := readText(t, "main.go") + readText(t, "../../../cmd/balsa/balsatest/balsatest_test.go")
	for _, block := range code {
		if !strings.Contains(tested, "\n\n"+block) {
			t.Errorf("this block of docs/use/embedding.md is neither in main.go nor in balsatest_test.go:\n%s", block)
		}
	}
}

// torture runs the last two commands of the page, each with additional arguments.
func torture(t *testing.T, buildFlags, tortureFlags string) (output string, exitCode int) {
	if runtime.GOOS == "windows" {
		t.Skip("needs a Unix system")
	}
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("needs curl")
	}
	console, dir := blocks(t, "console"), t.TempDir()
	commands := strings.Split(console[len(console)-1], "$ ")
	if len(commands) != 3 {
		t.Fatalf("want a build and a run at the end of the page, not %q", commands)
	}
	build := exec.Command("sh", "-c", strings.Replace(commands[1], "-o .", `-o "$0" `+buildFlags, 1), dir)
	build.Dir = "../../.."
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", commands[1], err, out)
	}
	run := exec.CommandContext(t.Context(), "sh", "-c", "exec "+strings.TrimSpace(commands[2])+" "+tortureFlags)
	run.Dir = dir
	out, _ := run.CombinedOutput()
	t.Logf("%s", out)
	return string(out), run.ProcessState.ExitCode()
}

func TestCounterPassesTorture(t *testing.T) {
	level.CI(t)
	t.Parallel()
	shorter := level.Pick("", "--duration 5s --fault-interval 1s --faults kill --clients 6", "")
	if out, code := torture(t, "", shorter); code != 0 || !strings.Contains(out, "linearizable") {
		t.Errorf("the exit code is %d, want 0", code)
	}
}

func TestTortureFindsLocalReads(t *testing.T) {
	level.Night(t)
	replacement := regexp.MustCompile("replace `(.*?)`\\swith `(.*?)`").FindStringSubmatch(readText(t, "../../use/embedding.md"))
	if replacement == nil {
		t.Fatal("the page does not show how to read locally")
	}
	source, err := filepath.Abs("main.go")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"main.go":      strings.Replace(readText(t, source), replacement[1], replacement[2], 1),
		"overlay.json": fmt.Sprintf(`{"Replace": {%q: %q}}`, source, filepath.Join(dir, "main.go")),
	} {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, code := torture(t, "-overlay "+filepath.Join(dir, "overlay.json"), ""); code != 1 || !strings.Contains(out, "not linearizable") {
		t.Errorf("the exit code is %d, want 1", code)
	}
}
