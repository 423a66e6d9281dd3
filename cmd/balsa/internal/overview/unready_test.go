package overview

import (
	"fmt"
	"strings"
	"testing"

	"balsa/api/wire"
)

func TestNothingWorksWithoutReadyLeader(t *testing.T) {
	for _, s := range situations() {
		in := s.cluster.input(s.self)
		o := Build(in)
		if *o.WritesWork != strings.HasPrefix(o.Heading, "Writes work") {
			t.Errorf("%s: writes_work is %v, but: %s", s.name, *o.WritesWork, o.Heading)
		}
		if !*o.WritesWork {
			continue
		}
		for _, in.Unready = range []Unready{{Reason: "no majority"}, {Unconfirmed: true}} {
			o := Build(in)
			text := format(o)
			if *o.WritesWork || o.Severity != wire.SeverityOutage || o.FailuresTolerated != 0 ||
				strings.Contains(text, "Writes work") || strings.Contains(fmt.Sprint(o.Facts), "working") {
				t.Errorf("%s, with %+v:\n%s", s.name, in.Unready, text)
			}
		}
	}
}
