package main

import (
	"regexp"
	"strings"
	"testing"

	"balsa/cmd/internal/course/judge"
)

func TestRepeatedStepsAreFolded(t *testing.T) {
	numbered := regexp.MustCompile(`\d+\. \w|\(.*\)`)
	for _, test := range []struct {
		events string
		cause  int
		want   string
	}{
		{"ahhhb", 0, "1. a 2. h 3. h 4. h 5. b"},
		{"a" + strings.Repeat("h", 50), 0, "1. a 2. h (steps 3 to 50 repeat step 2, 48 times) 51. h"},
		{strings.Repeat("hqr", 50) + "h", 0, "1. h 2. q 3. r (steps 4 to 150 repeat steps 1 to 3, 49 times) 151. h"},
		{"hhhhhhhb", 6, "1. h (steps 2 to 5 repeat step 1, 4 times) 6. h 7. h 8. b"},
	} {
		f := &judge.Failure{Cause: test.cause}
		for i, event := range strings.Split(test.events, "") {
			f.Steps = append(f.Steps, judge.Step{Event: event + " Round=" + strings.Repeat("1", i)})
		}
		var out strings.Builder
		printRun(&out, f)
		if got := strings.Join(numbered.FindAllString(out.String(), -1), " "); got != test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
