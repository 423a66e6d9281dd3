package checking

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func TestRunGoesOnUntilEnoughIsDone(t *testing.T) {
	for _, c := range []struct {
		flags                 string
		faultsLeft, succeeded int
		endsAtOnce, endsLater bool
	}{
		{"", 0, enoughOperations, true, true},
		{"", 0, 288, false, true},
		{"", 0, 0, true, true},
		{"--duration 30s", 0, 288, true, true},
		{"--rate 10", 0, 288, true, true},
		{"--node true --duration 1m", 1, enoughOperations, false, false},
		{"--duration 1m", 1, enoughOperations, true, true},
	} {
		var run Torture
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		run.AddFlags(flags)
		if err := flags.Parse(strings.Fields(c.flags)); err != nil {
			t.Fatal(err)
		}
		end, now := run.ending(true), time.Now()
		atOnce := end.isReached(now, c.faultsLeft, c.succeeded)
		later := end.isReached(now.Add(maxOvertime), c.faultsLeft, c.succeeded)
		if atOnce != c.endsAtOnce || later != c.endsLater || end.lacksWork != (later && !atOnce) {
			t.Errorf("%+v: ends at once: %v, later: %v; %+v", c, atOnce, later, end)
		}
	}
}
