package checking

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// runCheck runs the command, and returns its exit code and all that the user sees.
func runCheck(ctx context.Context, format string, in io.Reader, out io.Writer, args ...string) (code int, shown string) {
	var all strings.Builder
	cmd := NewCheck("check", &format)
	cmd.SilenceUsage = true
	cmd.SetArgs(args)
	cmd.SetIn(in)
	cmd.SetOut(io.MultiWriter(&all, out))
	cmd.SetErr(&all)
	switch err := cmd.ExecuteContext(ctx); {
	case errors.Is(err, ErrNoResult):
		code = 2
	case err != nil:
		code = 1
	}
	return code, all.String()
}

func TestHistoriesAsPeopleWriteThem(t *testing.T) {
	for file, want := range map[string]struct {
		code int
		text string
	}{
		"bank-named-accounts.jsonl":      {0, "on 2 keys"},
		"infinite-number.edn":            {0, "^linearizable"},
		"call-logged-late.edn":           {0, "^linearizable"},
		"delete-missing-key.jsonl":       {0, "3 of 3 writes"},
		"release-after-timeout.edn":      {0, "^linearizable"},
		"client-names.jsonl":             {1, "The response to client worker-2 at"},
		"coarse-clock-legal.jsonl":       {0, "1 of 1 read and 2 of 2 writes succeeded, on 1 key"},
		"coarse-clock.jsonl":             {1, `would have been "y"`},
		"counter-reads-disagree.edn":     {1, `(?s)add\("counter", "10"\) -> done.*add\("counter", "20"\) -> done.*-> "10".*-> "20"`},
		"empty-list.edn":                 {0, "2 of 2 reads"},
		"error-field.jsonl":              {0, "the outcome of 1 write is unknown"},
		"flat-lines.jsonl":               {2, `line 1: .*{"format":"balsa-history".*{"op":{"client"`},
		"float-times.jsonl":              {1, "23.506 cannot be explained"},
		"get-of-nil.edn":                 {0, "2 of 2 reads"},
		"iso-times.jsonl":                {1, "T10:00:06.250Z cannot be explained"},
		"logs-concatenated.edn":          {2, "line 6: .*:time goes back"},
		"maelstrom-lost-key.edn":         {1, "-> absent"},
		"maelstrom-missing-key.edn":      {0, "2 of 3 reads"},
		"named-process.json":             {1, "The response to client final at"},
		"newline-in-event.jsonl":         {1, `n1: \\u001b\[31mpanic.*second line`},
		"no-read-succeeded.jsonl":        {2, "no read succeeded, of 1"},
		"no-times.jsonl":                 {2, `line 2: .*no "call"`},
		"no-write-succeeded.jsonl":       {2, "no write succeeded, of 1"},
		"no-written-key-read.jsonl":      {2, "a store that keeps nothing would pass"},
		"null-value.jsonl":               {0, "2 of 2 reads"},
		"number-values.jsonl":            {1, `would have been "2"`},
		"register-of-lists.edn":          {0, "1 of 1 read and 1 of 1 write"},
		"steps-under-read-and-write.edn": {0, "on 2 keys"},
		"txn-in-json.json":               {0, "1 of 1 read and 1 of 1 write"},
		"txn-without-f.edn":              {1, "cannot be explained"},
	} {
		code, shown := runCheck(t.Context(), outputText, nil, io.Discard, filepath.Join("testdata/histories", file))
		if code != want.code || !regexp.MustCompile(want.text).MatchString(shown) || (code != 0 && strings.HasPrefix(shown, "linearizable")) {
			t.Errorf("%s: exit code %d, want %d and %s:\n%s", file, code, want.code, want.text, shown)
		}
	}
}

func TestCoarseClockIsReservation(t *testing.T) {
	t.Setenv("GITHUB_ACTIONS", "true")
	reserved := regexp.MustCompile(`(?s)^linearizable: [^\n]*; the clock is coarse.*\n::warning [^\n]*::the clock is coarse`)
	for returned, want := range map[string]bool{"3": true, "4": false} {
		file := `{"format":"balsa-history","version":3,"model":"values"}
{"op":{"client":1,"call":1,"return":2,"input":{"kind":"put","key":"a","value":"x"},"output":{"outcome":"ok"}}}
{"op":{"client":2,"call":3,"return":` + returned + `,"input":{"kind":"get","key":"a"},"output":{"outcome":"ok","value":"x"}}}`
		code, shown := runCheck(t.Context(), outputText, strings.NewReader(file), io.Discard, "-")
		if code != 0 || reserved.MatchString(shown) != want || strings.Contains(shown, "::warning") != want {
			t.Errorf("%s: exit code %d, want a reservation: %v\n%s", file, code, want, shown)
		}
	}
}

func TestTextOfHistoryIsNoCommand(t *testing.T) {
	t.Setenv("GITHUB_ACTIONS", "true")
	const header = `{"format":"balsa-history","version":3,"model":"values"}` + "\n"
	const read = `{"op":{"client":@,"node":@,"call":1,"return":2,"input":{"kind":"get","key":@},"output":{"outcome":"ok","value":@}}}` + "\n"
	command := regexp.MustCompile(`(?m)^\s*::|##\w*\[|[\x00-\x08\x0b-\x1f\x7f-\x9f\x{202e}]`)
	for _, text := range []string{`\u001b[2J`, `\u009b2J`, `a\n::stop-commands::x`, `a\r::warning::x`, "##[error]x", "##vso[task.x]", `\u202e`} {
		for _, file := range []string{
			header + read + `{"event":{"source":@,"start":1,"end":2,"text":@}}`,
			header + `{"op":{@:1}}`,
			header + `{"op":{"call":@}}`,
			`{"format":"balsa-history","version":3,"model":"sets"}{"op":{"call":1,"return":2,"input":{"kind":"get","key":"k"},"output":{"outcome":"ok","values":[@]}}}`,
			`{"process":@,"type":"ok","f":@}`,
			`{"process":0,"type":@,"f":"read"}`,
		} {
			for _, format := range []string{outputText, outputJSON} {
				var out strings.Builder
				junit := filepath.Join(t.TempDir(), "result.xml")
				code, shown := runCheck(t.Context(), format, strings.NewReader(strings.ReplaceAll(file, "@", `"`+text+`"`)), &out, "-", "--junit", junit)
				report, err := os.ReadFile(junit)
				if shown = strings.Replace(shown, "::error title=", "", 1); code == 0 || err != nil || command.MatchString(shown+string(report)) {
					t.Errorf("%s in %s: exit code %d, %v:\n%q\n%q", text, file, code, err, shown, report)
				}
				if format == outputJSON && code == 1 && !json.Valid([]byte(out.String())) {
					t.Errorf("%s in %s: invalid JSON: %s", text, file, &out)
				}
			}
		}
	}
}

func TestCounterexampleOnStdoutIsNoCommand(t *testing.T) {
	const file = `{"format":"balsa-history","version":3,"model":"values"}
{"op":{"client":1,"call":1,"return":2,"input":{"kind":"get","key":"##[error]\u009b"},"output":{"outcome":"ok","value":"x"}}}`
	var core strings.Builder
	_, first := runCheck(t.Context(), outputText, strings.NewReader(file), &core, "-", "--counterexample", "-")
	_, again := runCheck(t.Context(), outputText, strings.NewReader(core.String()), io.Discard, "-")
	verdict, _, _ := strings.Cut(again, "\n")
	if strings.Contains(first, "##[") || strings.Contains(first, "\u009b") || !strings.HasPrefix(first, verdict) {
		t.Errorf("%q, and the counterexample gives %q", first, verdict)
	}
}

// writerFunc is a function that is called for each write.
type writerFunc func()

func (f writerFunc) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestVerdictComesBeforeExplanation(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	code, shown := runCheck(ctx, outputText, nil, writerFunc(interrupt), "testdata/histories/number-values.jsonl")
	if code != 1 || !strings.HasPrefix(shown, "not linearizable") || !strings.Contains(shown, "was interrupted") {
		t.Errorf("exit code %d:\n%s", code, shown)
	}
}

func TestInterruptEndsWaitForInput(t *testing.T) {
	in, test := io.Pipe()
	defer test.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if code, shown := runCheck(ctx, outputText, in, io.Discard, "-"); code != 2 || !strings.Contains(shown, "interrupted") {
		t.Errorf("exit code %d:\n%s", code, shown)
	}
}

func TestStoppedClockProvesNothing(t *testing.T) {
	const file = `{"format":"balsa-history","version":3,"model":"values"}
{"op":{"client":1,"call":0,"return":0,"input":{"kind":"put","key":"a","value":"1"},"output":{"outcome":"ok"}}}
{"op":{"client":2,"call":0,"return":0,"input":{"kind":"get","key":"a"},"output":{"outcome":"ok"}}}`
	withoutClients := regexp.MustCompile(`"client":.,`).ReplaceAllString(file, "")
	for _, file := range []string{file, withoutClients} {
		if code, shown := runCheck(t.Context(), outputText, strings.NewReader(file), io.Discard, "-"); code != 2 || !strings.Contains(shown, "finer clock") {
			t.Errorf("exit code %d:\n%s", code, shown)
		}
	}
}

func TestReportDoesNotOverwriteHistory(t *testing.T) {
	const file = "0 :invoke :read nil\n0 :ok :read 1\n"
	path := filepath.Join(t.TempDir(), "history.txt")
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, flag := range []string{"--visualize", "--counterexample", "--junit"} {
		code, shown := runCheck(t.Context(), outputText, nil, io.Discard, path, flag, path)
		if after, _ := os.ReadFile(path); code != 2 || string(after) != file {
			t.Fatalf("%s: exit code %d:\n%s", flag, code, shown)
		}
	}
}

func TestClosedPipeKeepsExitCode(t *testing.T) {
	const isChild = "CHECK_INTO_CLOSED_PIPE"
	if os.Getenv(isChild) != "" {
		code, shown := runCheck(t.Context(), outputText, nil, os.Stdout, "testdata/histories/number-values.jsonl")
		_, _ = os.Stderr.WriteString(shown) // as main prints the error
		os.Exit(code)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), isChild+"=1"), w, w
	if err := child.Run(); child.ProcessState.ExitCode() != 1 {
		t.Errorf("%v, want exit code 1", err)
	}
}

func TestInterruptEndsCheck(t *testing.T) {
	output := outputText
	cmd := NewCheck("check", &output)
	cmd.SetArgs([]string{"-"})
	cmd.SetIn(strings.NewReader(`{"format":"balsa-history","version":2,"model":"values"}
{"op":{"client":1,"call":1,"return":2,"input":{"kind":"put","key":"a","value":"1"},"output":{"outcome":"ok"}}}
`))
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if err := cmd.ExecuteContext(ctx); !errors.Is(err, ErrNoResult) || !errors.Is(err, errInterrupted) {
		t.Errorf("got %v", err)
	}
}
