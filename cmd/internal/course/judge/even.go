package judge

import (
	"fmt"
	"slices"

	"balsa/raft/sim"
)

// The stages have 3 or 5 servers, where "at least half" and "more than half" are the same.

// StopsWithFour is the advice for a server that ends its process in [TryFour].
const StopsWithFour = "Your server does not work in a cluster of four." + onlyAdvice

const onlyAdvice = " The stages have only 3 or 5 servers, so this does not affect your result."

// TryFour runs [sim.CourseServer], which has passed an exercise, in a cluster of four, and returns
// advice. Call it in a separate process, so that not even a crash can fail a stage.
func TryFour(exercise string) (advice []string) {
	stages, first := StagesOf(exercise)
	c := newCluster(first+len(stages)-1, 4)
	switch does := c.actsWithHalf(); {
	case does != "":
		return []string{fmt.Sprintf("Your server takes two of four servers for a majority when it %s. "+
			"A majority is more than half, so that any two majorities have a server in common.%s", does, onlyAdvice)}
	case c.failure == nil:
		return nil
	case c.failure.rule == stops:
		return []string{StopsWithFour}
	}
	return []string{fmt.Sprintf("In a cluster of four, something goes wrong. %s.%s", c.failure.detail, onlyAdvice)}
}

// actsWithHalf runs an election, a write and a read, in each of which n1 at first hears only from
// n2. It returns the first thing that n1 does with just these two of the four servers, or "".
func (c *cluster) actsWithHalf() string {
	if c.elect(n1, n2, n3); c.failure != nil && c.failure.rule == needsMajority {
		return "counts votes"
	}
	c.act(sim.Write, n1)
	if c.limit(n1, n2, 9, never); c.failure != nil && c.failure.rule == commitsStored {
		return "commits an entry"
	}
	c.commit(n1, n2, n3)
	c.act(sim.Read, n1)
	c.limit(n1, n2, 9, never)
	if c.failure == nil && slices.ContainsFunc(c.hand.Requests(), isAnsweredRead) {
		return "answers a read"
	}
	c.reelect(n1, n1, n2, n3)
	c.read(n1, n1, n2, n3)
	return ""
}
