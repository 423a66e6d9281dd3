package checking

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"balsa/cmd/internal/english"
	"balsa/kv/history"
	"balsa/kv/history/timeline"
)

// checkSettings are the flags of balsa check.
type checkSettings struct {
	cmd            *cobra.Command
	path           string
	visualize      string
	counterexample string
	initial        *history.Text
	timeout        time.Duration
	output         *string
	ci             ciReport
}

// NewCheck returns the command that checks a recorded history. Program is its full name, and
// output the value of its flag --output: "text" or "json".
func NewCheck(program string, output *string) *cobra.Command {
	s := checkSettings{output: output}
	cmd := &cobra.Command{
		Use:   program[strings.LastIndex(program, " ")+1:] + " FILE",
		Short: "Check whether a recorded history is linearizable",
		Long: `Check whether the requests and responses that the clients of a key-value store recorded
are linearizable. If they are not, the command prints the few operations that contradict
each other. The store need not be balsa.

FILE is one of these, or - for standard input:
  - a history in balsa's format: lines of JSON, described in docs/check/histories.md
  - the history.edn, history.txt or log of a test by Jepsen or Maelstrom
It may be compressed with gzip.

Exit codes:
  0  linearizable; the command prints what the history covers
  1  not linearizable
  2  no result: timeout, a history that proves nothing, unreadable file or invalid usage`,
		Example: `  balsa check history.jsonl
  balsa check history.jsonl --visualize history.html
  balsa check store/latest/history.edn --counterexample core.jsonl`,
		RunE: func(cmd *cobra.Command, args []string) error {
			s.cmd, s.path = cmd, args[0]
			if err := s.protectHistory(); err != nil {
				return err
			}
			return s.ci.run(cmd, s.path, s.run, s.visualize, s.counterexample)
		},
	}
	cmd.Example = strings.ReplaceAll(cmd.Example, "balsa check", program)
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&s.visualize, "visualize", "", "write a timeline of the operations and faults to this `file`, as an HTML page; - means stdout")
	flags.StringVar(&s.counterexample, "counterexample", "", "write the operations that contradict each other to this `file`, as a history; - means stdout")
	flags.Func("initial", "the `value` that each key had at the start; default: no key existed", func(value string) error {
		initial := history.Text(value)
		s.initial = &initial
		return nil
	})
	flags.DurationVar(&s.timeout, "timeout", 5*time.Minute, "how long to read the file, search and explain; 0 means no limit")
	s.ci.addFlags(flags)
	return cmd
}

// The errors of the commands.
var (
	ErrNotLinearizable = errors.New("the history is not linearizable")
	ErrNoResult        = errors.New("no result")
	errInterrupted     = errors.New("interrupted")
)

// explainTimeout bounds the search for the few operations that contradict each other. The
// history is already known not to be linearizable.
const explainTimeout = time.Minute

func (s *checkSettings) run() error {
	if s.timeout < 0 {
		return fmt.Errorf("invalid --timeout %v: want 0 or more", s.timeout)
	}
	// A closed pipe, as that of "2>&1 | head -1", must not replace the exit code. This lasts until
	// the process ends, because the caller still prints the error.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	ctx, cancel := s.withTimeout()
	defer cancel()
	reading := ctx
	if !s.isRegularFile() {
		reading = s.cmd.Context()
	}
	collectAsUsual := collectSooner()
	defer collectAsUsual()
	h, err := s.read(reading)
	if reading.Err() != nil {
		return s.stopped("reading the file")
	} else if err != nil {
		return err
	}
	if reading != ctx {
		ctx, cancel = s.withTimeout() // the time that a test took to write the history does not count
		defer cancel()
	}
	if len(h.Operations) < largeHistory {
		collectAsUsual()
	}
	return s.check(ctx, h)
}

func (s *checkSettings) withTimeout() (context.Context, context.CancelFunc) {
	if s.timeout == 0 {
		return context.WithCancel(s.cmd.Context())
	}
	return context.WithTimeout(s.cmd.Context(), s.timeout)
}

// stopped returns the error for a step that a signal or the timeout has ended.
func (s *checkSettings) stopped(step string) error {
	if s.cmd.Context().Err() != nil {
		return errInterrupted
	}
	return fmt.Errorf("%s timed out; increase --timeout, or record fewer operations per key", step)
}

// check checks the history and reports the result. Errors of the report come after the result, so
// that they do not change the exit code of a violation.
func (s *checkSettings) check(ctx context.Context, h history.History) error {
	if err := checkRevisions(h); err != nil {
		return err
	}
	verdict := history.Check(ctx, h, 0)
	if verdict.Err != nil {
		return verdict.Err
	}
	report := checkReport{Recorded: len(h.Operations), Checked: verdict.Checked, counts: countOperations(h), headline: verdict.String()}
	var result error
	switch verdict.Result {
	case history.Linearizable:
		if result = report.cover(h); result != nil {
			verdict.Result, report.headline = history.Undecided, fmt.Sprintf("%s: %v", history.Undecided, result)
		} else {
			report.headline, s.ci.reservations = strings.Join(append([]string{report.headline}, report.reservations...), "; "), report.reservations
		}
	case history.NotLinearizable:
		result, report.Key, report.AtKey = ErrNotLinearizable, &verdict.Key, verdict.AtKey
	default:
		report.Key, report.AtKey = &verdict.Key, verdict.AtKey
		result = s.stopped("the search through " + english.Count(verdict.AtKey, "operation"))
		if errors.Is(result, errInterrupted) {
			return result
		}
	}
	report.Result = strings.ReplaceAll(verdict.Result.String(), " ", "-") // one word, for scripts
	failures := []error{result, s.printText(report.headline + "\n")}

	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	c, found := verdict.ContradictionContext(ctx)
	if found {
		report.Contradiction, report.events, report.hint = &c, h.Events, hint(h, c)
		failures = append(failures, s.writeCore(h, c))
	} else if verdict.Result == history.NotLinearizable {
		report.hint = "The search for the operations that contradict each other was interrupted or timed out."
	}
	if s.visualize != "" && s.cmd.Context().Err() == nil {
		err := s.ci.write(s.visualize, func(w io.Writer) error { return timeline.Write(w, report.headline, h, c) })
		failures, report.hasTimeline = append(failures, err), err == nil
	}
	if *s.output == outputJSON {
		failures = append(failures, PrintJSON(s.cmd.OutOrStdout(), report))
	}
	return errors.Join(append(failures, s.printText(report.details(s)))...)
}

func (s *checkSettings) printText(text string) error {
	if *s.output == outputJSON {
		return nil
	}
	if _, err := io.WriteString(s.cmd.OutOrStdout(), text); !errors.Is(err, syscall.EPIPE) {
		return err
	}
	return nil // the reader has seen enough
}

// hint explains a read of a value that no operation had written: the recording is probably
// wrong, not the store.
func hint(h history.History, c history.Contradiction) string {
	if leavesOutKey(h, c.Last) {
		return `In a store with revisions, a deletion without "found" and a conflict without "revision" mean that the key did not exist.`
	}
	value, ok := c.ReadOfUnwritten()
	if !ok || c.Reason != "" || h.Initial != nil {
		return ""
	}
	shown := history.Output{Outcome: history.OK, Found: true, Value: value} // as in the lines above the hint
	argument := "'" + strings.ReplaceAll(string(value), "'", `'\''`) + "'"
	if history.Printable(argument) != argument {
		argument = "VALUE"
	}
	return fmt.Sprintf("No operation had written %s. If the keys had this value at the start, use: --initial %s", shown, argument)
}

// writeCore writes the contradicting operations to the --counterexample file.
func (s *checkSettings) writeCore(h history.History, c history.Contradiction) error {
	if s.counterexample == "" {
		return nil
	}
	return s.ci.write(s.counterexample, func(w io.Writer) error {
		var core strings.Builder
		err := history.Write(&core, history.History{Model: h.Model, Initial: h.Initial, Operations: c.Core, Events: c.During(h.Events)})
		if err == nil {
			_, err = io.WriteString(w, printable(core.String())) // w may be a terminal; JSON keeps its meaning
		}
		return err
	})
}
