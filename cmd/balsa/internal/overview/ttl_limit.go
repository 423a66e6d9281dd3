package overview

import (
	"fmt"

	"balsa/api/wire"
)

// TTLUsage compares the number of keys and sessions with a ttl to the limit at which new keys with a ttl fail.
// The zero value means unknown.
type TTLUsage struct {
	Count int `json:"count"`
	Limit int `json:"limit"`
}

// ttlWarningPercent leaves five hours to act at two new keys a second. alerts.yml has the same threshold.
const ttlWarningPercent = 80

// TTLRemedy is the advice for a high [TTLUsage].
const TTLRemedy = "delete such keys, close unused sessions, use a shorter ttl, or let many keys share one session"

// IsHigh reports whether an operator should act.
func (u TTLUsage) IsHigh() bool { return u.Limit > 0 && 100*u.Count >= ttlWarningPercent*u.Limit }

// IsFull reports whether new keys with a ttl fail.
func (u TTLUsage) IsFull() bool { return u.Limit > 0 && u.Count >= u.Limit }

// Problem describes a high usage.
func (u TTLUsage) Problem() string {
	count, limit := digits(uint64(u.Count)), digits(uint64(u.Limit))
	if u.IsFull() {
		return fmt.Sprintf("new keys with a ttl fail: %s keys and sessions have a ttl, and the limit is %s",
			count, limit)
	}
	return fmt.Sprintf("%s keys and sessions have a ttl, and at %s, new keys with a ttl will fail", count, limit)
}

// ttlUsage returns the highest usage that an up-to-date node reports. The leader's report may be missing,
// and a node that is behind may still count keys that have expired.
func (c *cluster) ttlUsage() (highest TTLUsage) {
	for _, n := range c.nodes {
		if n.responds && c.isCurrent(n) && n.report.TTLUsage.Count > highest.Count {
			highest = n.report.TTLUsage
		}
	}
	return highest
}

// withTTLAdvice adds a warning if the cluster is near its limit on keys with a ttl.
func (c *cluster) withTTLAdvice(r conclusion) conclusion {
	usage := c.ttlUsage()
	if r.writes != "working" || !usage.IsHigh() { // an outage is more urgent
		return r
	}
	r.severity = wire.SeverityAttention
	r.reasons = append(r.reasons, usage.Problem())
	r.advice = append(r.advice, wire.Advice{
		Title: "Reduce the number of keys and sessions with a ttl",
		Text:  Sentence(TTLRemedy) + " The limit cannot be raised.",
	})
	return r
}
