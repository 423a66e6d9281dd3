package protocol

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"reflect"
	"slices"
)

// history is a checksum of all requests to a server, from New on. A cryptographic one would add
// its packages to the simulator in the browser.
type history [16]byte

// maxAnswers limits the memory for comparisons.
const maxAnswers = 10_000

// CompareAnswers makes the client fail if two servers get the same requests and answer differently.
// The judge repeats runs, and many runs begin alike, so there are many such pairs.
func (c *Client) CompareAnswers() { c.answers = map[history]answer{} }

func (c *Client) compare(s *server, call []byte, a answer) {
	sum := fnv.New128a()
	sum.Write(s.history[:])
	sum.Write(call)
	s.history = history(sum.Sum(nil))
	// Neither the order of the receivers nor the text of a panic matters to a run.
	now := answer{Actions: slices.Clone(a.Actions), State: a.State}
	slices.SortStableFunc(now.Actions, func(a, b action) int { return cmp.Compare(a.To, b.To) })
	before, known := c.answers[s.history]
	if !known {
		if len(c.answers) == maxAnswers {
			clear(c.answers)
		}
		c.answers[s.history] = now
		return
	}
	if reflect.DeepEqual(before, now) {
		return
	}
	differs := "Actions"
	if !reflect.DeepEqual(before.State, now.State) {
		differs = "State"
	}
	c.fail(&Error{
		"Your program is not deterministic.",
		fmt.Sprintf("In two runs, %s got the same requests from New on, but its last answers differ in their %s. The last request was %s.", s.state.ID, differs, Excerpt(call)),
		"The same calls must have the same effects. Use no clock, random numbers, threads or files. Keep nothing in global variables or variables of a class, which all servers share.",
	})
}
