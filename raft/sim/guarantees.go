package sim

import (
	"fmt"
	"slices"
)

// Guarantee is a property that users of a cluster rely on. The oracle checks many rules, and
// each rule about safety protects one guarantee.
//
// The rules are stricter than the guarantees, to find bugs early. For example, a leader that lacks
// the votes of a majority is harmless until there is a second one. So a violated rule only puts
// its guarantee at risk, unless the oracle has also seen the harm: see [Violation].Harm.
type Guarantee struct {
	// Name is the usual term, as in Figure 3 of the Raft paper.
	Name string
	// Title is the guarantee in a few plain words, and Text explains it.
	Title, Text string
	// rules lists the rules that protect the guarantee.
	rules []string
}

// Guarantees lists all guarantees.
var Guarantees = []Guarantee{
	{
		Name:  "Election Safety",
		Title: "At most one leader per term",
		Text:  "Two leaders in one term could commit different entries at the same index.",
		rules: []string{
			"Campaign", "Configuration", "Disjoint Quorums", "Election Quorum", "Election Safety", "One Change",
			"One Vote", "Transfer",
		},
	},
	{
		Name:  "Leader Completeness",
		Title: "Leaders have all committed entries",
		Text: "A leader has all entries that were committed in earlier terms. Otherwise it would replace some of " +
			"them, and clients would lose acknowledged writes.",
		rules: []string{"Acknowledged Writes", "Leader Completeness", "Match Index", "Recovery", "Tail Marker"},
	},
	{
		Name:  "State Machine Safety",
		Title: "Servers apply the same entries",
		Text:  "All servers commit and apply the same entries in the same order. So their states are equal.",
		rules: []string{"Apply", "Commit Monotonic", "Compaction", "Core", "Snapshots", "State Machine Safety"},
	},
	{
		Name:  "Log Matching",
		Title: "Logs agree up to a common entry",
		Text:  "If two logs contain an entry with the same index and term, they are equal up to that entry.",
		// A leader that removes entries can send others with the same index and term.
		rules: []string{"Leader Append-Only", "Log Matching"},
	},
	{
		Name:  "Linearizable Reads",
		Title: "Reads return the latest value",
		Text:  "A read returns the result of every write that was acknowledged or read before the read began.",
		rules: []string{"Confirmation", "Linearizable Reads", "Reads"},
	},
	{
		Name:  "Exactly Once",
		Title: "Requests take effect once",
		Text:  "A client may send a request again, and the log may contain it twice. Only the first copy has an effect.",
		rules: []string{"Exactly Once"},
	},
	{
		Name:  "Durability",
		Title: "Servers store what they confirm",
		Text: "A vote or an entry is on disk before a server confirms it, and an entry is on a majority of the " +
			"disks before a leader commits it. So a crash cannot undo what a server has confirmed.",
		rules: []string{"Durability", "Term Durability", "Vote Durability"},
	},
}

// availabilityRules are the rules that protect no [Guarantee]: if one of them is violated,
// servers or the whole cluster stop or slow down, which harms no data.
var availabilityRules = []string{
	"Assertion", "Bootstrap", "Check Quorum", "Core Liveness", "Encoding", liveness, "Match Monotonic", "Restart",
	"Retirement", "Storage",
}

// Consequence describes what the violation of a rule means for the users of a cluster: "breaks
// the guarantee ...", if the run shows the harm. It uses the titles of the guarantees, like the lab.
func Consequence(rule string, harm bool) string {
	switch g := GuaranteeOf(rule); {
	case g == nil:
		return "harms no data, but the cluster does not work normally"
	case harm:
		return fmt.Sprintf("breaks the guarantee %q", g.Title)
	default:
		return fmt.Sprintf("puts the guarantee %q at risk", g.Title)
	}
}

// GuaranteeOf returns the guarantee that a rule protects, or nil for a rule about availability.
func GuaranteeOf(rule string) *Guarantee {
	for i, g := range Guarantees {
		if slices.Contains(g.rules, rule) {
			return &Guarantees[i]
		}
	}
	return nil
}
