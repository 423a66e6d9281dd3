package sim

import (
	"strings"
	"testing"

	"balsa/raft"
)

// Servers use the defaults of the core, and announce the entries that all members have stored.
func TestSomeSeedsHaveSettingsOfServers(t *testing.T) {
	runs := 0
	for seed := uint64(1); seed <= 200 && runs < 3; seed++ {
		o, err := Options{Seed: seed, Nodes: 3, Ticks: 500, Kinds: map[string]bool{"compaction": true}}.withDefaults()
		if err != nil {
			t.Fatal(err)
		}
		if o.core.ElectionTicks != raft.DefaultElectionTicks {
			continue
		}
		runs++
		var trace strings.Builder
		o.Trace = &trace
		if _, err := Run(o); err != nil {
			t.Fatal(err)
		}
		if o.core.SendAtOnce || o.core.MaxWindowMessages != 0 || !strings.Contains(trace.String(), "announces that all members") {
			t.Errorf("seed %d has no announcement, or other settings than a server: %+v", seed, *o.core)
		}
	}
	if runs < 3 {
		t.Errorf("only %d of 200 seeds have the settings of servers", runs)
	}
}
