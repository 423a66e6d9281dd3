package judge

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"balsa/cmd/internal/course/effects"
)

// mistake is where a run has gone wrong.
type mistake struct {
	// step counts from 1, and is zero if it is unknown. line and code are empty if they are.
	step       int
	line, code string
	// faulty is set if the mistake is in that line. Otherwise the line has only decided the step:
	// it may be correct, and lack a check before it or a call after it.
	faulty bool
	// searched is set if the server's code has the probes that the search for a line needs.
	searched bool
}

// WithProbes runs the search for a mistake. For a server whose probes are too slow for all runs,
// the caller replaces it by a function that switches them on.
var WithProbes = func(search func()) { search() }

// Each condition costs a replay of the run, so these limit the search.
const maxSearchedMoves, maxConditions = 500, 200

// locate finds the mistake of a failed run.
//
// The last effect of a faulty step is often innocent: a follower that skips the consistency check
// also adopts a term. So locate repeats the step with one condition inverted at a time, and looks
// for one that corrects the step. This is predicate switching (Zhang, Gupta and Gupta, ICSE 2006).
func (c *cluster) locate() mistake {
	if c.failure.panics || len(c.lines) == 0 || len(c.lines) > maxSearchedMoves { // a panic has its own line
		return mistake{}
	}
	var steps []step
	again := newCluster(c.stage, len(c.nodes))
	probed := effects.Probed(func() {
		for i := range c.lines {
			again.repeat(c.moves[i:i+1], false)
			s := again.latest
			if s.now != nil {
				s.now = new(copyOf(s.now))
			}
			steps = append(steps, s)
		}
	})
	if len(again.moves) != len(steps) {
		return mistake{}
	}
	b := c.failure.blame(steps)
	m := mistake{step: b.step, searched: probed}
	if b.step == 0 || !m.searched {
		return m
	}
	m.line, m.faulty = c.findCondition(b)
	for i, v := range b.values {
		if m.line == "" {
			other, do := c.before(b.step)
			other.latest = step{c: other, now: other.states[steps[b.step-1].now.ID], before: steps[b.step-1].before}
			m.line = effects.Statement(func() any { return v(other.latest) }, do)
			m.faulty = m.line != "" && i == 0 && b.wrong
		}
	}
	if m.line != "" {
		_, do := c.before(b.step)
		words := strings.FieldsFunc(effects.Code(m.line, do), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
		m.code = strings.Join(words, " ")
		m.faulty = m.faulty && !copiesVariable.MatchString(m.code) || b.field != "" && computes(m.code, b.field)
	}
	return m
}

// copiesVariable matches a statement such as "s.CommitIndex = n". Its wrong value comes from another line.
var copiesVariable = regexp.MustCompile(`^[\w.\[\]]+ = [a-z_]\w*;?( (//|#).*)?$`)

// computes reports whether a line gives a field of a message something else than a plain variable,
// as in "MatchIndex: s.last().Index". A function that only sends its arguments is not at fault.
func computes(code, field string) bool {
	return regexp.MustCompile(`(?i)` + field + `"? *[:=] *\w+ ?[-+.(\[]`).MatchString(strings.ReplaceAll(code, "_", ""))
}

// before returns the run as it was before a step, and a function that makes the step.
func (c *cluster) before(step int) (*cluster, func()) {
	other := newCluster(c.stage, len(c.nodes))
	other.repeat(c.moves[:step-1], false)
	return other, func() { other.repeat(c.moves[step-1:step], false) }
}

// findCondition returns the line of a condition that has let the mistake happen, or "". It is
// faulty if it is the only one about the broken rule.
func (c *cluster) findCondition(b blame) (line string, faulty bool) {
	if b.corrected == nil {
		return "", false
	}
	_, do := c.before(b.step)
	conditions := effects.Conditions(-1, do)
	for n := range min(len(conditions), maxConditions) {
		i := len(conditions) - 1 - n
		if b.first {
			i = n
		}
		relevant := slices.ContainsFunc(b.about, func(fields string) bool { return containsAll(conditions[i].Fields, strings.Fields(fields)) })
		relevant = relevant && !slices.Contains(conditions[i].Fields, b.except)
		if !relevant && (b.only || line != "") {
			continue
		}
		other, do := c.before(b.step)
		if effects.Conditions(i, do); !b.corrected(other.latest) {
			continue
		}
		if faulty && conditions[i].Line != line {
			return line, false
		}
		line, faulty = conditions[i].Line, relevant
	}
	return line, faulty
}

func containsAll(set, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(s string) bool { return !slices.Contains(set, s) })
}
