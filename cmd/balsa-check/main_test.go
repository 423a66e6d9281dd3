package main

import (
	"encoding/xml"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

const (
	header   = `{"format":"balsa-history","version":2,"model":"values"}` + "\n"
	put1     = `{"op":{"client":1,"call":1,"return":2,"input":{"kind":"put","key":"a","value":"1"},"output":{"outcome":"ok"}}}` + "\n"
	put2     = `{"op":{"client":1,"call":3,"return":4,"input":{"kind":"put","key":"a","value":"2"},"output":{"outcome":"ok"}}}` + "\n"
	readOf1  = `{"op":{"client":2,"call":5,"return":6,"input":{"kind":"get","key":"a"},"output":{"outcome":"ok","found":true,"value":"1"}}}` + "\n"
	silentDB = `while read -r _; do echo '{"outcome":"failed"}'; done`
)

func TestExitCodeIsResult(t *testing.T) {
	for name, c := range map[string]struct {
		args  []string
		input string
		code  int
		want  string
	}{
		"linearizable":      {[]string{"-"}, header + put1 + readOf1, 0, "linearizable: 2 operations"},
		"stale read":        {[]string{"-"}, header + put1 + put2 + readOf1, 1, `A correct response would have been "2"`},
		"invalid history":   {[]string{"-"}, "hello", 2, "no result"},
		"no file":           {nil, "", 2, "want the FILE of a history"},
		"no driver":         {[]string{"torture"}, "", 2, `"driver" not set`},
		"invalid workload":  {[]string{"torture", "--driver", "cat", "--workload", "locks"}, "", 2, `invalid --workload "locks": want one of registers, counters, lists, mixed`},
		"invalid number":    {[]string{"torture", "--nodes", "three"}, "", 2, "want a whole number"},
		"no time for fault": {[]string{"torture", "--driver", "cat", "--pause", "1", "--duration", "4s"}, "", 2, "too short for a fault"},
		"store is down":     {[]string{"torture", "--driver", silentDB, "--check-driver"}, "", 2, `answered "failed"`},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			if code := run(c.args, strings.NewReader(c.input), &out, &out); code != c.code || !strings.Contains(out.String(), c.want) {
				t.Errorf("exit code %d, want %d and %q:\n%s", code, c.code, c.want, &out)
			}
		})
	}
}

func TestCISeesResult(t *testing.T) {
	t.Setenv("GITHUB_ACTIONS", "true")
	for name, c := range map[string]struct{ input, element, annotation string }{
		"linearizable": {header + put1 + readOf1, "system-out", ""},
		"stale read":   {header + put1 + put2 + readOf1, "failure", "::error title=the history is not linearizable::not linearizable: key"},
		"invalid file": {"hello", "error", "::error title=no result%3A "},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "junit.xml")
			var out, errs strings.Builder
			run([]string{"-", "--junit", file}, strings.NewReader(c.input), &out, &errs)
			if got, _, _ := strings.Cut(errs.String(), "\n"); !strings.HasPrefix(got, c.annotation) {
				t.Errorf("annotation %q, want %q", got, c.annotation)
			}
			text, err := os.ReadFile(file)
			if err != nil || !strings.Contains(string(text), "<"+c.element) || xml.Unmarshal(text, new(struct{})) != nil {
				t.Errorf("%v\n%s", err, text)
			}
		})
	}
}

// The build of the server takes minutes on a small machine.
func TestProgramContainsNoServer(t *testing.T) {
	out, err := exec.Command("go", "list", "-buildvcs=false", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	dependencies := strings.Fields(string(out))
	for _, name := range []string{"github.com/cockroachdb/pebble/v2", "balsa/raft", "balsa/kv", "balsa/api"} {
		if slices.Contains(dependencies, name) {
			t.Errorf("the program contains %s", name)
		}
	}
	if !slices.Contains(dependencies, "balsa/kv/history") {
		t.Error("go list does not report package history")
	}
}

func TestViolationWithoutFaultPointsToDriver(t *testing.T) {
	const forgetful = `while read -r _; do echo '{"outcome":"ok","found":false}'; done`
	var errs strings.Builder
	t.Chdir(t.TempDir())
	code := run([]string{"torture", "--driver", forgetful, "--duration", "5m"}, nil, io.Discard, &errs)
	if code != 1 || !strings.Contains(errs.String(), "check the driver first") {
		t.Errorf("exit code %d: %s", code, &errs)
	}
}

func TestStderrOfDriverStaysText(t *testing.T) {
	var errs strings.Builder
	file := filepath.Join(t.TempDir(), "junit.xml")
	driver := `printf '::error::<\033[2J\n' >&2; read -r _; echo '{"outcome":"unsupported"}'`
	run([]string{"torture", "--driver", driver, "--check-driver", "--junit", file}, nil, io.Discard, &errs)
	junit, err := os.ReadFile(file)
	if err != nil || xml.Unmarshal(junit, new(struct{})) != nil {
		t.Errorf("%v\n%s", err, junit)
	}
	for _, text := range []string{errs.String(), string(junit)} {
		if !strings.Contains(text, `\u001b[2J`) || strings.Contains(text, "\x1b") || strings.Contains(text, "::error::<") {
			t.Errorf("%q", text)
		}
	}
}

func TestFlagsWorkAsInBalsa(t *testing.T) {
	home := t.TempDir()
	t.Chdir(t.TempDir())
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"-", "--output", "json"}, `"result": "not-linearizable"`},
		{[]string{"--output=JSON", "-"}, `"exit_code": 1`},
		{[]string{"-", "--output", "xml"}, "want one of text, json"},
		{[]string{"--no-such-flag", "--output", "json"}, `"exit_code": 2`},
		{[]string{"-", "--counterexample", "-"}, `"format":"balsa-history"`},
		{[]string{"-", "--visualize=~/a.html"}, "The timeline is in " + home},
		{[]string{"--output", "json", "torture", "--driver", "cat"}, `"error": "no result: `},
		{[]string{"torture", "--driver", silentDB, "--check_driver"}, `answered "failed"`},
		{[]string{"torture", "--driver", "cat", "--node", "sleep 600", "--faults", "kill, pause, flood"}, `"flood"`},
	} {
		var out strings.Builder
		if run(c.args, strings.NewReader(header+put1+put2+readOf1), &out, &out); !strings.Contains(out.String(), c.want) {
			t.Errorf("%q: want %q:\n%s", c.args, c.want, &out)
		}
	}
}

func TestPathThatLooksLikeVariableIsAccepted(t *testing.T) {
	var cmd cobra.Command
	path := cmd.Flags().String("visualize", "", "`file` for the timeline")
	if err := cmd.ParseFlags([]string{"--visualize", "$run.html"}); err != nil {
		t.Fatal(err)
	}
	if err := tidyValues(&cmd, nil); err != nil || *path != "$run.html" {
		t.Errorf("path %q, error %v", *path, err)
	}
}
