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
		if field != "Round" || h.c.stage >= readStage {
			h.c.nulls = append(h.c.nulls, null{len(h.c.moves), server, field})
		}
	}
}

// asSent replaces 0 by null in a text about the state or the messages after a step.
func (c *cluster) asSent(step int, text string) string {
	for _, n := range c.nulls {
		if n.step == step {
			text = regexp.MustCompile(`\b(`+beforeValue(n.field)+`)0\b`).ReplaceAllString(text, "${1}null")
		}
	}
	return text
}

// beforeValue returns a pattern for what precedes a field's value in the judge's texts.
func beforeValue(field string) string {
	pattern := regexp.QuoteMeta(field) + `(?:=| to | )`
	switch id, part, _ := strings.Cut(field, "."); part {
	case "Index": // as in Prev=3/t2
		return pattern + "|" + regexp.QuoteMeta(id) + "="
	case "Term":
		return pattern + "|" + regexp.QuoteMeta(id) + `=\w+/t`
	}
	return pattern
}

// senderOf returns the step that has sent the message of a move, or 0.
func (c *cluster) senderOf(m move) int {
	return 1 + slices.IndexFunc(c.moves, func(sender move) bool { return sender.id == m.origin.move })
}

// maxNulls limits the fields that a failure names. A NaN spreads, so the first ones matter most.
const maxNulls = 4

// withNulls adds what a program has really sent to the description of a failure.
func (c *cluster) withNulls(detail string) string {
	detail = c.asSent(len(c.lines), detail)
	var fields, places []string
	for _, n := range c.nulls {
		if n.step > len(c.lines) { // the end of the run is not shown
			break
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
