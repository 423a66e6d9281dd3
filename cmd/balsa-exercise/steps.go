package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"balsa/cmd/internal/course/judge"
)

// maxSteps limits the steps that are printed. The link has all.
const maxSteps = 40

func printRun(out io.Writer, f *judge.Failure) {
	fmt.Fprintf(out, "\nThe run: %s. Messages that are not listed are lost or late; 3/t2 is entry 3 of term 2.\n", f.Run)
	var printed []string
	var numbers []int
	for i := 0; i < len(f.Steps); {
		numbers = append(numbers, i)
		if period, length := repetition(f, i); length > 0 {
			printed = append(printed, describeRepetition(i, period, length))
			i += length
			continue
		}
		printed = append(printed, fmt.Sprintf("%3d. %s\n       %s\n", i+1, f.Steps[i].Event, describeResult(f.Steps[i])))
		i++
	}
	first := max(0, len(printed)-maxSteps)
	if first > 0 {
		fmt.Fprintf(out, "     (%d earlier steps)\n", numbers[first])
	}
	fmt.Fprint(out, strings.Join(printed[first:], ""))
	fmt.Fprintf(out, "\nAt the end:\n  %s\n", strings.Join(f.Servers, "\n  "))
	if f.Output != "" {
		fmt.Fprintf(out, "\nIn this run, your code has printed:\n%s\n", strings.TrimRight(f.Output, "\n"))
	}
}

// repetition finds out whether the steps from index i on repeat the few before them, as heartbeats do. length is 0
// unless they do that at least three times. It leaves out the step with the mistake, and the last one.
func repetition(f *judge.Failure, i int) (period, length int) {
	const longestPeriod, fewestTimes = 9, 3
	end := len(f.Steps) - 1
	if f.Cause > i {
		end = min(end, f.Cause-1)
	}
	for period = 1; period <= min(i, longestPeriod); period++ {
		length = 0
		for i+length+period <= end && slices.EqualFunc(f.Steps[i-period:i], f.Steps[i+length:][:period], isAlike) {
			length += period
		}
		if length >= fewestTimes*period {
			return period, length
		}
	}
	return 0, 0
}

// isAlike ignores Round, which some servers raise with each heartbeat.
func isAlike(a, b judge.Step) bool {
	a.Event, _, _ = strings.Cut(a.Event, " Round=")
	b.Event, _, _ = strings.Cut(b.Event, " Round=")
	return a.Event == b.Event && a.Result == b.Result
}

func describeRepetition(i, period, length int) string {
	repeated := fmt.Sprint("step ", i)
	if period > 1 {
		repeated = fmt.Sprintf("steps %d to %d", i-period+1, i)
	}
	return fmt.Sprintf("     (steps %d to %d repeat %s, %d times)\n", i+1, i+length, repeated, length/period)
}

func describeResult(s judge.Step) string {
	if s.Line == "" || strings.Contains(s.Result, s.Line) {
		return s.Result
	}
	return s.Result + " (" + s.Line + ")"
}
