package history

import (
	"strings"
	"testing"
	"time"
)

func TestExplanationNamesTheWriteBehindAnUnknownRevision(t *testing.T) {
	const twice, refused = `a write of "1" seems to have taken effect twice`, `client 0 wrote "1", but its outcome was recorded as`
	written, failed := Output{Outcome: OK, Revision: 5}, Output{Outcome: Failed}
	conflict := Output{Outcome: Conflict, Revision: 9}
	write, create := Input{Kind: Put, Key: "k", Value: "1"}, Input{Kind: CompareAndSet, Key: "k", Value: "1"}
	other := Input{Kind: CompareAndSet, Key: "k", Value: "2", Expected: 5}
	for name, c := range map[string]struct {
		operations []Operation
		want       string
	}{
		"read of the second copy":       {[]Operation{op(0, 1, 2, write, written), op(1, 3, 4, get("k"), found("1", 9))}, twice},
		"read of the first copy":        {[]Operation{op(0, 1, 4, write, written), op(1, 2, 3, get("k"), found("1", 3))}, twice},
		"stale read of the second copy": {[]Operation{op(0, 1, 2, write, written), op(1, 3, 4, stale("k"), found("1", 9))}, twice},
		"stale read of the first copy":  {[]Operation{op(0, 1, 4, write, written), op(1, 2, 3, stale("k"), found("1", 3))}, twice},
		"reads of both copies": {[]Operation{
			op(0, 1, 2, write, unknown), op(1, 3, 4, get("k"), found("1", 5)), op(1, 5, 6, get("k"), found("1", 9)),
		}, twice},
		"conflict with the second copy": {[]Operation{
			op(0, 1, 2, write, written), op(1, 3, 4, other, conflict), op(1, 5, 6, get("k"), found("1", 9)),
		}, twice},
		"conflict with its own copy":   {[]Operation{op(0, 1, 2, create, conflict), op(1, 3, 4, get("k"), found("1", 9))}, refused},
		"stale read of a failed write": {[]Operation{op(0, 1, 2, write, failed), op(1, 3, 4, stale("k"), found("1", 9))}, refused},
		"invented value":               {[]Operation{op(0, 1, 2, write, written), op(1, 3, 4, stale("k"), found("7", 9))}, neverWritten},
		"outdated read of two writes": {[]Operation{
			op(0, 1, 2, write, written), op(0, 3, 4, write, Output{Outcome: OK, Revision: 9}), op(1, 5, 6, get("k"), found("1", 5)),
		}, ""},
	} {
		verdict := Check(t.Context(), History{Model: Revisions, Operations: c.operations}, 0)
		found, ok := verdict.Contradiction(time.Minute)
		text := verdict.String() + found.Describe(nil)
		for _, reason := range []string{twice, refused, neverWritten} {
			if !ok || reason == c.want && strings.Count(found.Reason, reason) != 1 || reason != c.want && strings.Contains(text, reason) {
				t.Errorf("%s: want only %q:\n%s", name, c.want, text)
			}
		}
	}

	changes := []Change{{Key: "k", Value: "1", Revision: 5}, {Key: "k", Value: "1", Revision: 9}}
	for want, wrong := range map[string][]string{
		twice:   CheckChanges(changes, []Operation{op(0, 1, 2, write, written)}),
		refused: CheckChanges(changes[:1], []Operation{op(0, 1, 2, write, failed)}),
	} {
		if len(wrong) != 1 || !strings.Contains(wrong[0], want) {
			t.Errorf("the changes of a watch: %q, want %q", wrong, want)
		}
	}
}
