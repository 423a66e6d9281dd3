package judge

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"balsa/raft"
)

// null is a number for which a program has sent null. Everywhere else, the judge sees 0.
type null struct {
	step   int
	server raft.NodeID
	field  string
}

// SentNull is called by package protocol for each answer.
func (h countingHost) SentNull(server raft.NodeID, fields []string) {
	for _, field := range fields {
		h.c.nulls = append(h.c.nulls, null{len(h.c.moves), server, field})
	}
}

// maxNulls limits the fields that a failure names. A NaN spreads, so the first ones matter most.
const maxNulls = 4

// withNulls adds what a program has really sent to the description of a failure.
func (c *cluster) withNulls(detail string) string {
	var fields, places []string
	for _, n := range c.nulls {
		if n.step > len(c.lines) { // the end of the run is not shown
			break
		}
		if n.step == len(c.lines) {
			zero := regexp.MustCompile(`\b(` + regexp.QuoteMeta(n.field) + `(=| to | ))0\b`)
			detail = zero.ReplaceAllString(detail, "${1}null")
		}
		if !slices.Contains(fields, n.field) && len(fields) < maxNulls {
			fields, places = append(fields, n.field), append(places, fmt.Sprintf("%s (%s, step %d)", n.field, n.server, n.step))
		}
	}
	if len(places) == 0 {
		return detail
	}
	return fmt.Sprintf("%s Your program has sent null for %s. JavaScript sends NaN that way. balsa treats it as 0.", detail, strings.Join(places, " and for "))
}
