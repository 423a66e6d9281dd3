package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var errSkipped = errors.New("the tests marked FAIL must run here: " +
	"install a missing program with bash .ci/run tools, fetch missing releases with git fetch --unshallow, or check that .ci/run selects the test")

var levels = []string{"first", "ci", "night"}

var (
	logLine   = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)
	levelSkip = regexp.MustCompile(`^run it with: TEST_LEVEL=(\w+)`) // see package level
)

// reportSkips lists the tests that no run in the input has executed, grouped by their reasons. It fails if a
// test lacks one of the installed programs, or if it waits for a level that the runs should have covered.
func reportSkips(out io.Writer, in io.Reader, level string, installed []string) error {
	skips, err := readSkips(in)
	if err != nil {
		return err
	}
	tests, postponed := map[string][]string{}, map[string]int{}
	for test, reason := range skips {
		if m := levelSkip.FindStringSubmatch(reason); m != nil && rank(reason) > slices.Index(levels, level) {
			postponed[m[1]]++
		} else {
			tests[reason] = append(tests[reason], test)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(tests)) {
		verdict := "skipped"
		if levelSkip.MatchString(reason) || lacksOneOf(reason, installed) {
			verdict, err = "FAIL", errSkipped
		}
		slices.Sort(tests[reason])
		fmt.Fprintf(out, "%s: %s\n    %s\n", verdict, reason, strings.Join(tests[reason], "\n    "))
	}
	for _, higher := range slices.Sorted(maps.Keys(postponed)) {
		fmt.Fprintf(out, "left for the level %s: %d\n", higher, postponed[higher])
	}
	return err
}

// lacksOneOf reports whether a test was skipped because one of the programs is missing. Before the
// reason's first colon, any mention of a program counts; .ci/run may name the "releases" as one. The text after
// the colon may be an error from an installed program, so only two fixed phrases count there.
func lacksOneOf(reason string, programs []string) bool {
	lacking, _, _ := strings.Cut(reason, ":")
	return slices.ContainsFunc(programs, func(program string) bool {
		return regexp.MustCompile(`(?i)\b`+regexp.QuoteMeta(program)+`\b`).MatchString(lacking) ||
			strings.Contains(reason, "needs the program "+program) || strings.Contains(reason, `exec: "`+program+`"`)
	})
}

// readSkips returns the reason for each skipped test. A test that another run has executed does not count.
func readSkips(in io.Reader) (map[string]string, error) {
	skips, logged, executed := map[string]string{}, map[string]string{}, map[string]bool{}
	for decoder := json.NewDecoder(in); decoder.More(); {
		var event struct{ Action, Package, Test, Output string }
		if err := decoder.Decode(&event); err != nil {
			return nil, fmt.Errorf("the input is not from go test -json: %w", err)
		}
		if event.Test == "" {
			continue
		}
		switch test := event.Package + " " + event.Test; event.Action {
		case "run":
			logged[test] = "no reason given"
		case "output":
			if m := logLine.FindStringSubmatch(event.Output); m != nil {
				logged[test] = m[1]
			}
		case "skip":
			if earlier, ok := skips[test]; !ok || rank(logged[test]) >= rank(earlier) {
				skips[test] = logged[test]
			}
		case "pass", "fail":
			executed[test] = true
		}
	}
	maps.DeleteFunc(skips, func(test, _ string) bool { return executed[test] })
	return skips, nil
}

// rank orders skip reasons by how far the test got. A missing requirement ranks highest,
// so that it is reported even if another run skipped the test because of its level.
func rank(reason string) int {
	if m := levelSkip.FindStringSubmatch(reason); m != nil {
		return slices.Index(levels, m[1])
	}
	return len(levels)
}
