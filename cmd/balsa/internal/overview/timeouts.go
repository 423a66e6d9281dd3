package overview

import (
	"fmt"
	"time"

	"balsa/api/wire"
)

// TimeoutAdvice reports that a node's timeouts are too short for its round-trip time to a voter.
type TimeoutAdvice struct {
	Problem string `json:"problem"`
	// Flags are the suggested flags for balsa serve. ElectionMS is the election timeout that they set.
	Flags      string `json:"flags"`
	ElectionMS int64  `json:"election_ms"`
}

// withTimeoutAdvice adds the advice of the node that needs the longest timeouts. It applies to every
// conclusion, because a cluster whose timeouts are too short may or may not have a leader.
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
	r = r.needsAttention(longest.Problem)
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
