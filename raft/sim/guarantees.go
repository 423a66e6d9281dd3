package sim

import (
	"fmt"
	"slices"
)

// Guarantee is a property that users of a cluster rely on. The oracle checks many rules, and
// each rule about safety protects one guarantee.
type Guarantee struct {
	// Name is the usual term, as in Figure 3 of the Raft paper.
	Name string
	// Title is the guarantee in a few plain words, and Text explains it. Violated is the
	// opposite of Title: a sentence for a cluster that has violated the guarantee.
	Title, Text, Violated string
	// rules lists the rules whose violation also violates the guarantee.
	rules []string
	// precautions lists the rules that prevent such violations. If one of them is violated,
	// the guarantee still holds, but another crash or a late message can end that. Example:
	// a leader that lacks the votes of a majority is harmless until there is a second one.
	precautions []string
}

// Guarantees lists all guarantees.
var Guarantees = []Guarantee{
	{
		Name:        "Election Safety",
		Title:       "At most one leader per term",
		Text:        "Two leaders in one term could commit different entries at the same index.",
		Violated:    "One term has two leaders.",
		rules:       []string{"Election Safety"},
		precautions: []string{"Campaign", "Configuration", "Disjoint Quorums", "Election Quorum", "One Change", "Retirement", "Transfer"},
	},
	{
		Name:        "Leader Completeness",
		Title:       "Committed entries are never lost",
		Text:        "A leader has all entries that were committed in earlier terms. Otherwise it would replace some of them, and clients would lose acknowledged writes.",
		Violated:    "A leader has committed an entry that is being lost.",
		rules:       []string{"Acknowledged Writes", "Leader Completeness"},
		precautions: []string{"Match Index", "Recovery", "Tail Marker"},
	},
	{
		Name:        "State Machine Safety",
		Title:       "Servers apply the same commands",
		Text:        "All servers apply the same commands in the same order, and a repeated request only once. So their states are equal.",
		Violated:    "The states of the servers diverge.",
		rules:       []string{"Exactly Once", "State Machine Safety"},
		precautions: []string{"Apply", "Commit Monotonic", "Compaction", "Core", "Snapshots"},
	},
	{
		Name:     "Log Matching",
		Title:    "Logs agree up to a common entry",
		Text:     "If two logs contain an entry with the same index and term, they are equal up to that entry.",
		Violated: "Two logs contain the same entry, but differ before it.",
		rules:    []string{"Log Matching"},
		// A leader that removes entries can send others with the same index and term.
		precautions: []string{"Leader Append-Only"},
	},
	{
		Name:        "Linearizable Reads",
		Title:       "Reads return the latest value",
		Text:        "A read returns the result of every write that was known to be committed before the read began.",
		Violated:    "A read returns an old value.",
		rules:       []string{"Linearizable Reads"},
		precautions: []string{"Confirmation", "Reads"},
	},
	{
		Name:     "Durability",
		Title:    "Servers store what they confirm",
		Text:     "A vote or an entry is on disk before a server confirms it. So a crash cannot undo what a server has confirmed.",
		Violated: "A server has confirmed something that is not safe.",
		rules:    []string{"Durability", "One Vote", "Term Durability", "Vote Durability"},
	},
}

// availabilityRules are the rules that protect no [Guarantee]: if one of them is violated,
// servers or the whole cluster stop, which harms no data.
var availabilityRules = []string{"Assertion", "Bootstrap", "Encoding", liveness, "Restart", "Storage"}

// Consequence describes what the violation of a rule means for the users of a cluster: "breaks
// the guarantee ...". It uses the titles of the guarantees, like the lab.
func Consequence(rule string) string {
	g, violated := GuaranteeOf(rule)
	switch {
	case g == nil:
		return "harms no data, but the cluster does not work normally"
	case violated:
		return fmt.Sprintf("breaks the guarantee %q", g.Title)
	}
	return fmt.Sprintf("puts the guarantee %q at risk", g.Title)
}

// GuaranteeOf returns the guarantee that a rule protects, and whether a violation of the
// rule also violates the guarantee. It returns nil for a rule about availability.
func GuaranteeOf(rule string) (g *Guarantee, violated bool) {
	for i := range Guarantees {
		g := &Guarantees[i]
		if violated := slices.Contains(g.rules, rule); violated || slices.Contains(g.precautions, rule) {
			return g, violated
		}
	}
	return nil, false
}
