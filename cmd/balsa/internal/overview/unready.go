package overview

import (
	"fmt"
	"slices"

	"balsa/api/wire"
)

// Unready describes a leader that has not passed the check of /readyz. The zero value means that it has.
type Unready struct {
	// Reason is why the leader is not ready.
	Reason string
	// Unconfirmed means that the leader has neither answered the check nor confirmed a read. It may be ready
	// nonetheless.
	Unconfirmed bool
}

// withReadiness withdraws the conclusion that writes work if the leader is not ready. The other reasons and their
// advice remain, because they often name the cause.
func (c *cluster) withReadiness(r conclusion) conclusion {
	if r.writes != writesWork || c.Unready == (Unready{}) {
		return r
	}
	if r.severity == wire.SeverityOK {
		r.reasons, r.advice = nil, nil
	}
	leader := name(c.leader.ID)
	r.severity = wire.SeverityOutage
	r.advice = append(r.advice, wire.Advice{
		Title: "Check the network and the disks of the voters",
		Text: "The leader needs a majority that answers within a second and stores its entries. " +
			"Look for a link that is overloaded or drops large packets, and read the log of " + leader + ".",
	})
	if c.Unready.Unconfirmed {
		r.heading = fmt.Sprintf("Writes may fail: %s cannot confirm that %s, the leader, is ready.",
			name(c.self.ID), leader)
		r.writes = "unconfirmed"
		r.reasons = slices.Insert(r.reasons, 0, "the leader has not confirmed a linearizable read")
		r.advice = slices.Insert(r.advice, 0, c.askOthers())
		return r
	}
	r.heading = fmt.Sprintf("Writes fail: %s, the leader, is not ready.", leader)
	r.writes = "failing"
	r.reasons = slices.Insert(r.reasons, 0, fmt.Sprintf("%s fails the check of /readyz (%s)", leader, c.Unready.Reason))
	return r
}
