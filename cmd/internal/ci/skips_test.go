package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// runsOfTest returns the events of one test that is skipped for each reason in turn. For "", it passes.
func runsOfTest(reasons []string) *strings.Reader {
	var events strings.Builder
	emit := func(action, output string) {
		fmt.Fprintf(&events, `{"Action":%q,"Package":"p","Test":"TestA","Output":%q}`+"\n", action, output)
	}
	for _, reason := range reasons {
		emit("run", "")
		emit("output", "    a_test.go:5: node 1 has started\n")
		if reason == "" {
			emit("pass", "")
			continue
		}
		emit("output", "    a_test.go:7: "+reason+"\n")
		emit("output", "--- SKIP: TestA (0.00s)\n")
		emit("skip", "")
	}
	return strings.NewReader(events.String() + `{"Action":"skip","Package":"without/tests"}`)
}

func TestSkipsAreListedOrRefused(t *testing.T) {
	const (
		ci    = "run it with: TEST_LEVEL=ci go test"
		night = "run it with: TEST_LEVEL=night go test"
		fuse  = "this script needs FUSE: fusermount3: no device"
		test  = "\n    p TestA\n"
	)
	for _, c := range []struct {
		level   string
		reasons []string
		want    string
	}{
		{"ci", []string{ci, "", ci}, ""},
		{"ci", []string{ci, fuse, ci}, "skipped: " + fuse + test},
		{"ci", []string{ci, night, ci}, "left for the level night: 1\n"},
		{"first", []string{ci}, "left for the level ci: 1\n"},
		{"ci", []string{ci}, "FAIL: " + ci + test},
		{"night", []string{night}, "FAIL: " + night + test},
		{"first", []string{"install Node.js", ci}, "FAIL: install Node.js" + test},
		{"ci", []string{"FUSE: it needs the program fusermount3"}, "FAIL: FUSE: it needs the program fusermount3" + test},
		{"ci", []string{`exec: "ip": not found`}, `FAIL: exec: "ip": not found` + test},
		{"ci", []string{"needs the releases: Git does not find them"}, "skipped: needs the releases: Git does not find them" + test},
	} {
		var out strings.Builder
		err := reportSkips(&out, runsOfTest(c.reasons), c.level, []string{"node", "ip", "git", "fusermount3"})
		if out.String() != c.want || errors.Is(err, errSkipped) != strings.HasPrefix(c.want, "FAIL") {
			t.Errorf("%q at level %s: got %q and error %v, want %q", c.reasons, c.level, &out, err, c.want)
		}
	}
}
