package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"balsa/cmd/internal/course/judge"
	"balsa/kv/history"
)

// result is the result of a check. docs/reference/formats.md describes its JSON form.
type result struct {
	Exercise string `json:"exercise"`
	Solved   bool   `json:"solved"`
	// Checks are those that have run. Only the last one can have failed.
	Checks []checkResult `json:"checks"`
	// Cases are all fixed cases of your-raft or your-store. They are run only for the JSON form.
	Cases   []judge.Case   `json:"cases,omitempty"`
	Seeds   string         `json:"seeds,omitempty"`
	Advice  []string       `json:"advice,omitempty"`
	Failure *judge.Failure `json:"failure,omitempty"`

	// out is the output. text is the same, unless the user wants JSON.
	out, text io.Writer
	folder    folder
}

type checkResult struct {
	Name   string `json:"name"`
	Passed bool   `json:"passed"`
}

// newResult begins the check of a file or a folder.
func (f folder) newResult(out io.Writer, checked string) *result {
	r := &result{Exercise: f.Rule, Checks: []checkResult{}, out: out, text: out, folder: f}
	if f.options.json {
		r.text = io.Discard
	}
	fmt.Fprintf(r.text, "Checking %s\n", checked)
	return r
}

func (r *result) add(name string, passed bool) {
	r.Checks = append(r.Checks, checkResult{name, passed})
	fmt.Fprintf(r.text, "%s %s\n", map[bool]string{true: "✓", false: "✗"}[passed], name)
}

// finish prints the failure and returns errUnsolved, or else prints the text for a success.
func (r *result) finish(success string) error {
	for _, advice := range r.Advice {
		fmt.Fprint(r.text, "\n", printableLines(wrap("Advice: "+advice)))
	}
	if r.Solved = r.Failure == nil; r.Solved {
		fmt.Fprintf(r.text, "\n%s", success)
	} else {
		var text strings.Builder
		r.printFailure(&text)
		fmt.Fprint(r.text, printableLines(text.String()))
	}
	if r.text == io.Discard {
		encoder := json.NewEncoder(r.out)
		encoder.SetIndent("", "  ")
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(r); err != nil {
			return err
		}
	}
	if !r.Solved {
		return errUnsolved
	}
	return nil
}

// printableLines makes a text safe for a terminal. A student's code can put anything into its output,
// its panics and the compiler's messages.
func printableLines(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		fmt.Fprintln(&b, history.Printable(strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "    ")))
	}
	return b.String()
}

// chapters are the files of the book.
var chapters = []string{1: "01-replicated-logs", "02-elections", "03-replication", "04-crashes", "05-safety", "06-reads", "07-clients", 9: "09-snapshots"}

// printFailure prints the run first, so that the explanation stays on the screen.
func (r *result) printFailure(out io.Writer) {
	f := r.Failure
	if len(f.Steps) > 0 {
		printRun(out, f)
	}
	fmt.Fprintf(out, "\n%s\n", wrap(f.Summary))
	paragraph := func(label, text string) {
		if text != "" {
			fmt.Fprintf(out, "  %s\n", strings.ReplaceAll(wrap(label+text), "\n", "\n    "))
		}
	}
	paragraph("What happened: ", f.Detail)
	if f.Cause > 0 && f.Cause <= len(f.Steps) {
		paragraph("Look also at step ", fmt.Sprintf("%d: %s", f.Cause, describeResult(f.Steps[f.Cause-1])))
	}
	if f.Code != "" {
		fmt.Fprintf(out, "  Decided at %s:\n      %s\n", f.Line, f.Code)
	}
	paragraph("Rule: ", f.Rule)
	if f.Chapter > 0 {
		paragraph("Read: ", fmt.Sprintf("chapter %d of the book, docs/book/%s.md", f.Chapter, chapters[f.Chapter]))
	}
	if f.Output != "" && len(f.Steps) == 0 {
		fmt.Fprintf(out, "\n%s\n", strings.TrimRight(f.Output, "\n"))
	}
	if f.Link != "" {
		fmt.Fprintf(out, "\nTo see the run step by step, start \"%s\" and open:\n  %s\n", r.folder.LabCommand(), f.Link)
	}
	if len(f.Steps) > 0 {
		fmt.Fprintf(out, "\nTo repeat it in a debugger:\n  %s\n", r.folder.Command("replay"))
	}
	if len(r.Checks) > 0 { // it compiles
		fmt.Fprintf(out, "\nTo get a hint:\n  %s\n", r.folder.Command("hint"))
	}
}
