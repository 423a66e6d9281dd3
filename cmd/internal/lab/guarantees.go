package lab

import (
	"cmp"
	"slices"
	"strings"

	"balsa/raft/sim"
)

// Guarantee is a property that users of a cluster rely on.
type Guarantee struct {
	// Name is the usual term, such as Election Safety. Title and Text explain it.
	Name  string `json:"name"`
	Title string `json:"title"`
	Text  string `json:"text"`
}

// Guarantees returns the guarantees that are checked after each step.
func Guarantees() []Guarantee {
	var all []Guarantee
	for _, g := range sim.Guarantees {
		all = append(all, Guarantee{g.Name, g.Title, g.Text})
	}
	return all
}

// Violation is the violation of a guarantee, or a risk to it.
type Violation struct {
	// Guarantee is the name of the guarantee. Title is a sentence about the violation; a risk has
	// none. Text has the details.
	Guarantee string `json:"guarantee"`
	Title     string `json:"title"`
	Text      string `json:"text"`
	// Found is the step that violated the guarantee. Caused is an earlier step without which
	// that would not have happened, if it is known.
	Found  int `json:"found"`
	Caused int `json:"caused,omitempty"`
}

// violations returns the violations so far, oldest first. A risk is the violation of a rule
// that has done no harm yet: the guarantee itself still holds.
func (l *lab) violations() (violations, risks []Violation) {
	// The page explains the first risk of a step. An invariant of the core tells a reader the least.
	rank := map[string]int{"Core": 1}
	all := l.hand.Violations()
	slices.SortStableFunc(all, func(a, b sim.Violation) int {
		return cmp.Or(a.Action-b.Action, rank[a.Rule]-rank[b.Rule])
	})
	for _, v := range all {
		g := sim.GuaranteeOf(v.Rule)
		if g == nil {
			continue // a server has stopped, which the diagram shows
		}
		found := Violation{Guarantee: g.Name, Title: v.Harm, Text: asSentence(v.Detail), Found: v.Action}
		if v.CausedAt < v.Action {
			found.Caused = v.CausedAt
		}
		if v.Harm != "" {
			violations = append(violations, found)
		} else {
			risks = append(risks, found)
		}
	}
	return violations, risks
}

// asSentence turns the details of a violation into a sentence. A name, such as n1 or commitIndex, keeps its case.
func asSentence(detail string) string {
	if word, _, _ := strings.Cut(detail, " "); word != "" && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz") == "" {
		detail = strings.ToUpper(detail[:1]) + detail[1:]
	}
	return detail + "."
}
