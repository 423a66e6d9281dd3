package overview

import (
	"testing"
	"time"

	"balsa/api/wire"
)

func TestLongElectionTimeoutAllowsLongerPauses(t *testing.T) {
	for name, test := range map[string]struct {
		cluster *fakeCluster
		want    string
	}{
		"a late reply":  {threeVoters().silent(1, 2*second), wire.SeverityOK},
		"a silent node": {threeVoters().silent(1, 4*second), wire.SeverityAttention},
		"an election":   {leaderless(threeVoters(), 7*second), wire.SeverityAttention},
		"no leader":     {leaderless(threeVoters(), 10*second), wire.SeverityOutage},
	} {
		in := test.cluster.input(2)
		in.Election = 3 * time.Second
		if o := Build(in); o.Severity != test.want {
			t.Errorf("%s: the severity is %s, want %s: %s", name, o.Severity, test.want, o.Text)
		}
	}
}
