package overview

import (
	"fmt"
	"time"

	"balsa/api/wire"
)

// TimeoutAdvice is a node's finding that a voter is too far away for its timeouts.
type TimeoutAdvice struct {
	Problem string `json:"problem"`
	// Flags are those of balsa serve that solve the problem, and ElectionMS is their election timeout.
	Flags      string `json:"flags"`
	ElectionMS int64  `json:"election_ms"`
}

// withTimeoutAdvice adds the advice of the node that needs the longest timeouts. It applies to every
// conclusion, because such a cluster may or may not have a leader.
func (c *cluster) withTimeoutAdvice(r conclusion) conclusion {
	var longest TimeoutAdvice
	for _, report := range c.currentReports() {
		if report.Timeouts.ElectionMS > longest.ElectionMS {
			longest = report.Timeouts
		}
	}
	if longest.Problem == "" {
		return r
	}
	if r.severity != wire.SeverityOutage {
		r.severity = wire.SeverityAttention
	}
	r.reasons = append(r.reasons, longest.Problem)
	r.advice = append(r.advice, wire.Advice{
		Title: "Raise the timeouts",
		Text:  fmt.Sprintf("Restart the nodes one at a time with %s. Until then, elections and reads on followers can fail.", longest.Flags),
	})
	return r
}

// Silence returns the time without contact after which a node counts as unreachable, for an election timeout.
func Silence(election time.Duration) time.Duration { return max(time.Second, election) }

func (c *cluster) silence() time.Duration { return Silence(c.Election) }

// electionTime returns how long the voters may take to elect a leader before it counts as an outage. It allows
// for one split vote.
func (c *cluster) electionTime() time.Duration { return max(5*time.Second, 3*c.Election) }
