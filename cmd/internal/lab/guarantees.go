package lab

import (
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

// Violation is the violation of a guarantee.
type Violation struct {
	// Guarantee is the name of the guarantee. Title is a sentence about the violation, and Text has the details.
	Guarantee string `json:"guarantee"`
	Title     string `json:"title"`
	Text      string `json:"text"`
	// Found is the step that violated the guarantee. Caused is an earlier step without which
	// that would not have happened, if it is known.
	Found  int `json:"found"`
	Caused int `json:"caused,omitempty"`
}

// judge adds the violations so far to the last step, oldest first, and the mistake that the step itself has made.
func (l *lab) judge(s *Step) {
	for _, v := range l.hand.Violations() {
		switch {
		case v.Broken != nil:
			found := Violation{Guarantee: v.Broken.Name, Title: v.Harm, Text: asSentence(v.Detail), Found: v.Action}
			if v.CausedAt < v.Action {
				found.Caused = v.CausedAt
			}
			s.Violations = append(s.Violations, found)
		case int64(v.Action) != s.View.Time, v.Rule == "Assertion": // the heading tells why a server has stopped
		case s.Mistake == "" || strings.Contains(s.Mistake, "broken invariant"): // that tells a reader the least
			s.Mistake = asSentence(v.Detail)
		}
	}
}

// asSentence turns the details of a violation into a sentence. A name, such as n1 or commitIndex, keeps its case.
func asSentence(detail string) string {
	if word, _, _ := strings.Cut(detail, " "); word != "" && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz") == "" {
		detail = strings.ToUpper(detail[:1]) + detail[1:]
	}
	return detail + "."
}
