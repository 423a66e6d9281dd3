package checking

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/torture"
	"balsa/kv/history"
)

// ciReport shows the result where CI systems look for it: in an annotation of GitHub, and in a
// file in the format of JUnit.
type ciReport struct {
	junit  string
	stdout io.Writer // for a file with the name -
	// reservations is what a pass does not cover. The test sets it.
	reservations []string
}

func (c *ciReport) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&c.junit, "junit", "", "write the result to this `file`, as JUnit XML; - means stdout")
}

// run runs a test and reports its result. An error that is not the result of the test becomes
// an [ErrNoResult]. What the test prints or returns may contain text from a store, so it is made
// printable. files are the names of the files that the test writes.
func (c *ciReport) run(cmd *cobra.Command, name string, test func() error, files ...string) error {
	began, out := time.Now(), cmd.OutOrStdout()
	c.stdout = out
	files = append(files, c.junit)
	if i := slices.Index(files, standardOutput); i >= 0 {
		if slices.Contains(files[i+1:], standardOutput) {
			return fmt.Errorf("%w: only one file can be -, the standard output", ErrNoResult)
		}
		out = cmd.ErrOrStderr()
	}
	var printed strings.Builder
	cmd.SetOut(printableWriter{io.MultiWriter(&printed, out)})
	err := test()
	cmd.SetOut(c.stdout)
	if err != nil && !errors.Is(err, ErrNotLinearizable) && !errors.Is(err, torture.ErrViolated) {
		err = fmt.Errorf("%w: %w", ErrNoResult, err)
	}
	if err != nil {
		err = printableError{err}
	}
	if os.Getenv("GITHUB_ACTIONS") == "true" {
		c.annotate(cmd.ErrOrStderr(), printed.String(), err) // GitHub reads both streams, and stdout may contain JSON
	}
	if c.junit == "" {
		return err
	}
	failure := c.write(c.junit, func(w io.Writer) error { return writeJUnit(w, name, time.Since(began), printed.String(), err) })
	if failure != nil && err == nil {
		return fmt.Errorf("%w: %w", ErrNoResult, failure)
	}
	return errors.Join(err, failure)
}

// annotate shows a failure on the page of the workflow run, or else the reservations: nobody opens
// the log of a job that has passed.
func (c *ciReport) annotate(w io.Writer, printed string, result error) {
	if result != nil {
		fmt.Fprintf(w, "::error title=%s::%s\n", escapeProperty(result.Error()), escapeMessage(cmp.Or(printed, result.Error())))
		return
	}
	for _, text := range c.reservations {
		fmt.Fprintf(w, "::warning title=linearizable with a reservation::%s\n", escapeMessage(printable(text)))
	}
}

// printable applies [history.Printable] to a text, and keeps its lines and columns.
func printable(text string) string {
	var b strings.Builder
	for {
		end := strings.IndexAny(text, "\n\t")
		if end < 0 {
			return b.String() + history.Printable(text)
		}
		b.WriteString(history.Printable(text[:end]) + text[end:end+1])
		text = text[end+1:]
	}
}

type printableWriter struct{ io.Writer }

func (w printableWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.Writer, printable(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

type printableError struct{ error }

func (e printableError) Error() string { return printable(e.error.Error()) }

func (e printableError) Unwrap() error { return e.error }

// escapeMessage escapes the message of a workflow command of GitHub, which is a single line.
func escapeMessage(text string) string {
	return strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A").Replace(text)
}

// escapeProperty escapes a property of a workflow command. GitHub would show these escapes
// in a message as they are.
func escapeProperty(text string) string {
	return strings.NewReplacer(":", "%3A", ",", "%2C").Replace(escapeMessage(text))
}

type junitSuite struct {
	XMLName  xml.Name `xml:"testsuite"`
	Name     string   `xml:"name,attr"`
	Tests    int      `xml:"tests,attr"`
	Failures int      `xml:"failures,attr"`
	Errors   int      `xml:"errors,attr"`
	Case     struct {
		Class   string        `xml:"classname,attr"`
		Name    string        `xml:"name,attr"`
		Seconds float64       `xml:"time,attr"`
		Failure *junitProblem `xml:"failure"`
		Error   *junitProblem `xml:"error"`
		Output  string        `xml:"system-out,omitempty"`
	} `xml:"testcase"`
}

type junitProblem struct {
	Message string `xml:"message,attr"`
	Details string `xml:",chardata"`
}

func writeJUnit(w io.Writer, name string, took time.Duration, printed string, result error) error {
	suite := junitSuite{Name: "linearizability", Tests: 1}
	suite.Case.Class, suite.Case.Name, suite.Case.Seconds = suite.Name, name, took.Seconds()
	switch {
	case result == nil:
		suite.Case.Output = printed
	case errors.Is(result, ErrNoResult):
		suite.Errors, suite.Case.Error = 1, &junitProblem{result.Error(), printed}
	default:
		suite.Failures, suite.Case.Failure = 1, &junitProblem{result.Error(), printed}
	}
	text, err := xml.MarshalIndent(suite, "", "  ")
	if err != nil {
		return err
	}
	_, err = w.Write(append([]byte(xml.Header), text...))
	return err
}
