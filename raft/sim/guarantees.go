package sim

import "fmt"

// Guarantee is a property that users of a cluster rely on.
//
// The oracle's rules are stricter than the guarantees, to find bugs early. For example, a leader that lacks
// the votes of a majority is harmless until there is a second one. So a [Violation] names a guarantee only if
// the run shows the harm.
type Guarantee struct {
	// Name is the usual term, as in Figure 3 of the Raft paper.
	Name string
	// Title is the guarantee in a few plain words, and Text explains it.
	Title, Text string
}

// Guarantees lists all guarantees.
var Guarantees = []*Guarantee{
	electionSafety, leaderCompleteness, stateMachineSafety, logMatching, linearizableReads, ExactlyOnce, durability,
}

var (
	electionSafety = &Guarantee{
		Name:  "Election Safety",
		Title: "At most one leader per term",
		Text:  "Two leaders in one term could commit different entries at the same index.",
	}
	leaderCompleteness = &Guarantee{
		Name:  "Leader Completeness",
		Title: "Leaders have all committed entries",
		Text: "A leader has all entries that were committed in earlier terms. Otherwise it would replace some of " +
			"them, and clients would lose acknowledged writes.",
	}
	stateMachineSafety = &Guarantee{
		Name:  "State Machine Safety",
		Title: "Servers apply the same entries",
		Text:  "All servers commit and apply the same entries in the same order. So their states are equal.",
	}
	logMatching = &Guarantee{
		Name:  "Log Matching",
		Title: "Logs agree up to a common entry",
		Text:  "If two logs contain an entry with the same index and term, they are equal up to that entry.",
	}
	linearizableReads = &Guarantee{
		Name:  "Linearizable Reads",
		Title: "Reads return the latest value",
		Text:  "A read returns the result of every write that was acknowledged or read before the read began.",
	}
	// ExactlyOnce is exported for the course, which checks a student's state machine itself.
	ExactlyOnce = &Guarantee{
		Name:  "Exactly Once",
		Title: "Requests take effect once",
		Text:  "A client may send a request again, and the log may contain it twice. Only the first copy has an effect.",
	}
	durability = &Guarantee{
		Name:  "Durability",
		Title: "Servers store what they confirm",
		Text:  "A vote or an entry is on disk before a server confirms it, so a crash cannot undo it.",
	}
)

// Verdict returns the sentence that a culprit, such as "This run", breaks the guarantee.
func (g *Guarantee) Verdict(culprit string) string {
	return fmt.Sprintf("%s breaks the guarantee %q.", culprit, g.Title)
}
