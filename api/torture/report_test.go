package torture

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"balsa/kv/history"
)

// watchedKey returns a key that was written at revisions 2 and 3, and then read. The parameters are revisions: read is
// the read's, until is a later list's, and received are the changes that each of three watches has seen.
func watchedKey(name history.Text, read, until uint64, received ...uint64) *key {
	r := &Run{recorder: history.NewRecorder()}
	k := r.newKey(name, workload{})
	values := map[uint64]history.Text{2: "old", 3: "new"}
	record := func(in history.Input, out history.Output) {
		k.recorder.Begin(0, 0, in).End(out)
		time.Sleep(time.Millisecond) // equal times would be concurrent
	}
	for _, revision := range []uint64{2, 3} {
		record(history.Input{Kind: history.Put, Key: name, Value: values[revision]}, history.Output{Outcome: history.OK, Revision: revision})
	}
	k.last = history.Output{Outcome: history.OK, Found: true, Value: values[read], Revision: read}
	record(history.Input{Kind: history.Get, Key: name}, k.last)
	for _, node := range []string{"n1", "n2", "n3"} {
		s := &stream{name: "the watch that prefers " + node, begin: 1, revision: 3, changes: map[history.Text][]history.Change{}}
		for _, revision := range received {
			s.changes[name] = append(s.changes[name], history.Change{Key: name, Revision: revision, Value: values[revision]})
		}
		r.streams = append(r.streams, s)
	}
	r.checkStreams(k, until)
	return k
}

func TestEachFindingIsStatedOnce(t *testing.T) {
	const stale, lost = `not linearizable: key "b"`, "the watch that prefers n1 (and 2 more): client 0 got revision 2"
	for name, c := range map[string]struct {
		keys []*key
		want []string
	}{
		"stale read":       {[]*key{watchedKey("b", 2, 3, 2, 3)}, []string{stale}},
		"stale list":       {[]*key{watchedKey("a", 3, 2, 2, 3)}, []string{"a list returned revision 2"}},
		"lost change":      {[]*key{watchedKey("a", 3, 3, 3)}, []string{lost}},
		"both on one key":  {[]*key{watchedKey("b", 2, 3, 3)}, []string{stale, lost}},
		"stale read later": {[]*key{watchedKey("a", 3, 3, 3), watchedKey("b", 2, 3, 2, 3)}, []string{stale, lost}},
	} {
		checker := startChecker(Config{}, history.Revisions)
		for _, k := range c.keys {
			checker.keys <- k
		}
		report := checker.stop(nil)
		if !slices.EqualFunc(report.Violations, c.want, strings.HasPrefix) || !strings.HasPrefix(report.String(), c.want[0]) {
			t.Errorf("%s: want %q:\n%v", name, c.want, report)
		}
		if (report.Verdict.Key == "b") != (c.want[0] == stale) {
			t.Errorf("%s: the verdict is %v", name, report.Verdict)
		}
	}
}

func TestOldKeyIsReportedOnce(t *testing.T) {
	c, old := &checker{model: history.Values, searching: t.Context()}, &oldKey{name: "a"}
	for i, value := range []history.Text{"x", "y", "x"} {
		c.checkOldKey(old, history.Operation{
			Call: int64(2*i + 1), Return: int64(2*i + 2), Input: history.Input{Kind: history.Get, Key: "a"}, Output: history.Output{Outcome: history.OK, Found: true, Value: value},
		})
	}
	if len(c.report.Violations) != 1 {
		t.Error(c.report.Violations)
	}
}

func TestReportExplainsSameKeyAsCheck(t *testing.T) {
	var report Report
	var all history.History
	for client, reads := range []int{3, 1, 2} {
		var h history.History
		for i := range int64(reads) {
			h.Operations = append(h.Operations, history.Operation{
				Client: client, Call: 2*i + 1, Return: 2*i + 2,
				Input:  history.Input{Kind: history.Get, Key: history.Text(strconv.Itoa(client))},
				Output: history.Output{Outcome: history.OK, Found: true, Value: "never written", Revision: 1},
			})
		}
		verdict := history.Check(t.Context(), h, 0)
		report.add(h.Operations, verdict, []string{verdict.String()}, nil)
		all.Operations = append(all.Operations, h.Operations...)
	}
	if want := history.Check(t.Context(), all, 0); report.Verdict.Key != want.Key || want.Result != history.NotLinearizable {
		t.Errorf("%v, want %v", report.Verdict, want)
	}
}

func TestLongTextsAreCutVisibly(t *testing.T) {
	var line lastLine
	for _, part := range []string{"earlier\nTimeoutError: ", strings.Repeat("x", 900), strings.Repeat("x", 900), " refused\n\n"} {
		fmt.Fprint(&line, part)
	}
	if got := line.String(); !regexp.MustCompile(`^TimeoutError: x+ \.\.\. x+ refused$`).MatchString(got) || len(got) > maxLastLine {
		t.Errorf("the last line is %q", got)
	}
	for _, length := range []int{40, 41} {
		if got := valueOf(history.Output{Value: history.Text(strings.Repeat("x", length))}); strings.HasSuffix(got, "...") != (length > 40) {
			t.Errorf("a value of %d bytes appears as: %s", length, got)
		}
	}
}
