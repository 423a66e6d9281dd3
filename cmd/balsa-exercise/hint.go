package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// hint prints the next hint, after those that the reader has already seen.
func hint(out io.Writer, f folder) error {
	p, err := f.progress()
	if err != nil {
		return err
	}
	hints, err := f.hints()
	if err != nil {
		return err
	}
	return f.nextHint(out, p, hints, "To see the solution, compare your copy with the original:\n    "+f.diffCommand())
}

// nextHint prints one hint more than before. After the last one, it says where to go on.
func (f folder) nextHint(out io.Writer, p progress, hints []string, further string) error {
	p.Hints = min(p.Hints+1, len(hints))
	for i, text := range hints[:p.Hints] {
		fmt.Fprintf(out, "%d. %s\n\n", i+1, wrap(text))
	}
	if p.Hints < len(hints) {
		fmt.Fprintf(out, "For the next hint, repeat this command.\n")
	} else {
		fmt.Fprintf(out, "That was the last hint. %s\n", further)
	}
	return f.record(p)
}

// hints returns three hints: where the bug is, the rule that it breaks, and the nature of the
// bug.
func (f folder) hints() ([]string, error) {
	where, err := changedFunction(f.Root, f.Mutant)
	if err != nil {
		return nil, err
	}
	requirement, source, err := f.rule()
	if err != nil {
		return nil, err
	}
	return []string{
		fmt.Sprintf("The bug is in the function %s.", where),
		fmt.Sprintf("This is the rule (%s): %s.", source, requirement),
		f.How,
	}, nil
}

// rule returns the requirement of the rule and its source, from docs/design/rules.md.
func (f folder) rule() (requirement, source string, err error) {
	page, err := os.ReadFile(filepath.Join(f.Root, "docs", "design", "rules.md"))
	if err != nil {
		return "", "", err
	}
	row := regexp.MustCompile("(?m)^\\| `" + regexp.QuoteMeta(f.Rule) + "` \\| ([^|]+) \\| ([^|]+) \\|").FindStringSubmatch(string(page))
	if row == nil {
		return "", "", fmt.Errorf("docs/design/rules.md has no rule %s", f.Rule)
	}
	return strings.TrimSpace(row[1]), strings.TrimSpace(row[2]), nil
}
