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
		if !strings.HasPrefix(o.Heading, "Writes work") {
			if o.Severity != wire.SeverityOutage && o.LeaderID != 0 {
				t.Errorf("%s: balsa status would exit with 0, but: %s", s.name, o.Heading)
			}
			continue
		}
		for _, in.Unready = range []Unready{{Reason: "no majority"}, {Unconfirmed: true}} {
			o := Build(in)
			text := format(o)
			if o.Severity != wire.SeverityOutage || o.FailuresTolerated != 0 ||
				strings.Contains(text, "Writes work") || strings.Contains(fmt.Sprint(o.Facts), "working") {
				t.Errorf("%s, with %+v:\n%s", s.name, in.Unready, text)
			}
		}
	}
}
