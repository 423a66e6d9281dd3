package checking

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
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
  - a history in balsa's format: lines of JSON, described by go doc balsa/kv/history
  - the history.edn, history.txt or log of a test by Jepsen or Maelstrom
It may be compressed with gzip.

Exit codes:
  0  linearizable
  1  not linearizable
  2  no result: timeout, no request with a response, unreadable file or invalid usage`,
		Example: `  balsa check history.jsonl
  balsa check history.jsonl --visualize history.html
  balsa check store/latest/history.edn --counterexample core.jsonl`,
		RunE: func(cmd *cobra.Command, args []string) error {
			s.cmd, s.path = cmd, args[0]
			return s.ci.run(cmd, s.path, s.run)
		},
	}
	cmd.Example = strings.ReplaceAll(cmd.Example, "balsa check", program)
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&s.visualize, "visualize", "", "write a timeline of the operations and faults to this `file`, as an HTML page")
	flags.StringVar(&s.counterexample, "counterexample", "", "write the operations that contradict each other to this `file`, as a history")
	flags.Func("initial", "the `value` that each key had at the start; default: no key existed", func(value string) error {
		initial := history.Text(value)
		s.initial = &initial
		return nil
	})
	flags.DurationVar(&s.timeout, "timeout", 5*time.Minute, "how long to search before giving up; 0 means no limit")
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
	h, err := s.read()
	if err != nil {
		return err
	}
	if s.initial != nil {
		h.Initial = s.initial
	}
	verdict := history.Check(s.cmd.Context(), h, s.timeout)
	if verdict.Err != nil {
		return verdict.Err
	}
	if verdict.Result == history.Undecided && s.cmd.Context().Err() != nil {
		return errInterrupted
	}
	result := strings.ReplaceAll(verdict.Result.String(), " ", "-") // one word, for scripts
	report := checkReport{Result: result, Recorded: len(h.Operations), Checked: verdict.Checked, verdict: verdict}
	if verdict.Result != history.Linearizable {
		report.Key, report.AtKey = &verdict.Key, verdict.AtKey
	}
	c, found := verdict.Contradiction(explainTimeout)
	if found {
		report.Contradiction = &c
		report.events = c.During(h.Events)
		report.hint = hint(h, c)
		if err := s.writeCore(h, c, report.events); err != nil {
			return err
		}
	}
	if s.visualize != "" {
		if err := timeline.WriteFile(s.visualize, verdict.String(), h, c); err != nil {
			return err
		}
	}
	if err := s.print(report); err != nil {
		return err
	}
	switch {
	case verdict.Result == history.NotLinearizable:
		return ErrNotLinearizable
	case verdict.Result == history.Undecided:
		return fmt.Errorf("the search through %s on key %q timed out; increase --timeout, or record fewer operations per key",
			english.Count(verdict.AtKey, "operation"), verdict.Key)
	}
	return nil
}

// hint explains a read of a value that no operation had written: the recording is probably
// wrong, not the store.
func hint(h history.History, c history.Contradiction) string {
	value, ok := c.ReadOfUnwritten()
	if !ok {
		return ""
	}
	writes := []history.Kind{history.Put, history.Create, history.CompareAndSet}
	for _, op := range h.Operations {
		isFailedWrite := op.Output.Outcome == history.Failed && slices.Contains(writes, op.Input.Kind)
		if isFailedWrite && op.Input.Key == c.Last.Input.Key && op.Input.Value == value && op.Call <= c.Last.Return {
			return fmt.Sprintf("Client %d wrote %q, but its outcome was recorded as failed. If that is not certain, record it as unknown.",
				op.Client, value)
		}
	}
	if h.Initial != nil {
		return ""
	}
	return fmt.Sprintf("No operation had written %q. If the keys had this value at the start, use: --initial '%s'", value, value)
}

func (s *checkSettings) read() (history.History, error) {
	if s.path == "-" {
		return history.ReadAny(s.cmd.InOrStdin())
	}
	f, err := os.Open(s.path)
	if err != nil {
		return history.History{}, err
	}
	defer f.Close()
	h, err := history.ReadAny(f)
	if err != nil {
		return history.History{}, fmt.Errorf("%s: %w", s.path, err)
	}
	return h, nil
}

// writeCore writes the contradicting operations to the --counterexample file.
func (s *checkSettings) writeCore(h history.History, c history.Contradiction, events []history.Event) (err error) {
	if s.counterexample == "" {
		return nil
	}
	f, err := os.Create(s.counterexample)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return history.Write(f, history.History{Model: h.Model, Initial: h.Initial, Operations: c.Core, Events: events})
}

func (s *checkSettings) print(report checkReport) error {
	out := s.cmd.OutOrStdout()
	if *s.output == outputJSON {
		return PrintJSON(out, report.withFormerFields())
	}
	_, err := io.WriteString(out, report.text(s))
	return err
}
