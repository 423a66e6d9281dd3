package overview

import (
	"strings"
	"testing"

	"balsa/api/wire"
)

func withTTL(count int) func(*Report) {
	return func(r *Report) {
		r.TTLUsage.Count = count
		r.TTLUsage.Limit = 180_000
	}
}

// Node 3 leads.
func TestTTLWarningBeginsNearTheLimit(t *testing.T) {
	for name, f := range map[string]*fakeCluster{
		"at the threshold":   threeVoters().reporting(3, withTTL(144_000)),
		"only on a follower": threeVoters().reporting(2, withTTL(144_000)),
	} {
		o := Build(f.input(1))
		if o.Severity != wire.SeverityAttention || !strings.Contains(o.Text, "144,000 keys") || len(o.Advice) != 1 {
			t.Errorf("%s: no warning:\n%s", name, format(o))
		}
	}
}

func TestNoTTLWarningWithoutReason(t *testing.T) {
	behind := threeVoters().reporting(2, withTTL(180_000)).reporting(3, withTTL(10))
	behind.node(2).behind = 500_000
	for name, f := range map[string]*fakeCluster{
		"below the threshold":           threeVoters().reporting(3, withTTL(143_999)),
		"no key has a ttl":              threeVoters(),
		"the count of a lagging node":   behind,
		"the last count of a dead node": threeVoters().reporting(2, withTTL(180_000)).fail(2, minute, Refused),
		"an outage":                     noMajority().reporting(1, withTTL(180_000)),
	} {
		if text := format(Build(f.input(1))); strings.Contains(text, "ttl") {
			t.Errorf("%s: a warning:\n%s", name, text)
		}
	}
}
