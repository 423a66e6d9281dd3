package checking

import (
	"context"
	"errors"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/torture"
	"balsa/kv/history"
)

// A run in which nothing succeeded says nothing about linearizability, but the store has a
// problem that another command explains.
func TestRunWithoutSuccessEndsWithRemedy(t *testing.T) {
	output := outputText
	run := Torture{Output: &output, Remedy: "run balsa status", cmd: &cobra.Command{}}
	run.cmd.SetOut(io.Discard)
	if err := run.report(torture.Report{}); !errors.Is(err, torture.ErrInconclusive) || !strings.HasSuffix(err.Error(), "; run balsa status") {
		t.Errorf("got %v", err)
	}
}

func TestViolationOutranksFailedOutput(t *testing.T) {
	output := outputJSON
	run := Torture{Output: &output, cmd: &cobra.Command{}}
	_, closed := io.Pipe()
	closed.Close()
	run.cmd.SetOut(closed)
	if err := run.report(torture.Report{Violations: []string{"a lost write"}}); !errors.Is(err, torture.ErrViolated) || !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v", err)
	}
}

// fileDriver is a driver for a directory with a file for each key. It splits the requests at
// their quotation marks.
const fileDriver = `while IFS='"' read -r _ _ _ kind _ _ _ key _ _ _ value _; do
	case $kind in
	get) if [ -e "$key" ]; then printf '{"outcome":"ok","found":true,"value":"%s"}\n' "$(cat "$key")"; else echo '{"outcome":"ok"}'; fi ;;
	put) echo "$value" >"$key"; echo '{"outcome":"ok"}' ;;
	*) echo '{"outcome":"unsupported"}' ;;
	esac
done`

// A CI job that is stopped early must not look like a success.
func TestInterruptedRunHasNoResult(t *testing.T) {
	t.Chdir(t.TempDir())
	ctx, interrupt := context.WithCancel(t.Context())
	output, printed := outputText, strings.Builder{}
	run := Torture{Output: &output, Progress: func(context.Context, func() string) { interrupt() }}
	cmd := &cobra.Command{}
	run.AddFlags(cmd.Flags())
	run.Config, run.Duration = torture.Config{Driver: fileDriver, Workload: "registers", Clients: 1, Timeout: time.Minute}, time.Hour
	cmd.SetContext(ctx)
	cmd.SetOut(&printed)
	if err := run.Run(cmd); !errors.Is(err, ErrNoResult) || !strings.Contains(printed.String(), "s of 1h0m0s\n") {
		t.Errorf("%v:\n%s", err, &printed)
	}
}

func TestRunWithoutResultLeavesHistory(t *testing.T) {
	t.Chdir(t.TempDir())
	output := outputText
	run := Torture{Output: &output, cmd: &cobra.Command{}}
	run.cmd.SetOut(io.Discard)
	get := history.Operation{Call: 1, Input: history.Input{Kind: history.Get, Key: "a"}, Output: history.Output{Outcome: history.Unknown}}
	report := torture.Report{Inconclusive: []string{"no answer"}, History: history.History{Operations: []history.Operation{get}}}
	if err := run.report(report); !errors.Is(err, torture.ErrInconclusive) {
		t.Error(err)
	}
	for _, file := range []string{"balsa-torture.jsonl", "balsa-torture.html"} {
		if _, err := os.Stat(file); err != nil {
			t.Error(err)
		}
	}
}

func TestLogsGoWhereFilesCanBeCreated(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("has the paths of Unix")
	}
	for report, want := range map[string]string{
		"out/run.jsonl": "out/run", "/devel/run.html": "/devel/run", "/dev/shm/run.jsonl": "/dev/shm/run",
		"": defaultReport, "-": defaultReport, "/dev/null": defaultReport, "//dev/stdout": defaultReport,
		"/dev/fd/63": defaultReport, "/proc/self/fd/1": defaultReport,
	} {
		if got := logPrefix(report); got != want {
			t.Errorf("for %q, the logs begin with %q, want %q", report, got, want)
		}
	}
}

func TestEveryOutputNamesFailedWrite(t *testing.T) {
	t.Chdir(t.TempDir())
	h := history.History{Model: history.Values, Operations: []history.Operation{
		{Client: 7, Call: 1, Return: 2, Input: history.Input{Kind: history.Put, Key: "a", Value: "1"}, Output: history.Output{Outcome: history.Failed}},
		{Call: 3, Return: 4, Input: history.Input{Kind: history.Get, Key: "a"}, Output: history.Output{Outcome: history.OK, Found: true, Value: "1"}},
	}}
	for _, output := range []string{outputText, outputJSON} {
		var printed strings.Builder
		run := Torture{Output: &output, cmd: &cobra.Command{}}
		run.cmd.SetOut(&printed)
		err := run.report(torture.Report{Violations: []string{"wrong"}, History: h, Verdict: history.Check(t.Context(), h, 0)})
		page, _ := os.ReadFile(defaultReport + ".html")
		if want := "client 7 wrote"; !strings.Contains(printed.String(), want) || !strings.Contains(string(page), want) {
			t.Errorf("%v; want %q here and in the timeline:\n%s", err, want, &printed)
		}
	}
}

func TestSeedFromVariableIsUsed(t *testing.T) {
	output, cmd := outputJSON, &cobra.Command{}
	run := Torture{Output: &output}
	run.AddFlags(cmd.Flags())
	_ = cmd.Flags().Lookup("seed").Value.Set("7") // like an environment variable, this leaves Changed false
	if _ = run.Run(cmd); run.Config.Seed != 7 {
		t.Errorf("the seed is %d", run.Config.Seed)
	}
}
