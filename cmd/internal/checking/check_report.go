package checking

import (
	"fmt"
	"strings"

	"balsa/cmd/internal/english"
	"balsa/cmd/internal/shell"
	"balsa/kv/history"
)

// checkReport is the result of balsa check.
type checkReport struct {
	// Result is "linearizable", "not-linearizable" or "undecided".
	Result string `json:"result"`
	// Recorded counts all operations, Checked only those that can contradict others. A
	// failed operation cannot, for example.
	Recorded int `json:"recorded"`
	Checked  int `json:"judged"`
	// Key is the key for which no linearizable order was found.
	Key           *history.Text          `json:"key,omitempty"`
	AtKey         int                    `json:"operations_on_key,omitempty"`
	Contradiction *history.Contradiction `json:"contradiction,omitempty"`
	// Covered says what a history without a violation proves.
	Covered *history.Coverage `json:"covered,omitempty"`

	counts       counts
	headline     string
	events       []history.Event
	hint         string
	reservations []string
	hasTimeline  bool
}

// cover adds what a linearizable history covers. It returns an error if that is nothing.
func (r *checkReport) cover(h history.History) error {
	r.Covered = &history.Coverage{}
	r.Covered.Add(h)
	first := h.Operations[0]
	instant, hasClients, hasTimes := 0, false, false
	for _, op := range h.Operations {
		// Requests without a client may be from several.
		hasClients = hasClients || op.Client != first.Client || (op.ClientName == "?" && len(h.Operations) > 1)
		hasTimes = hasTimes || op.Call != first.Call || op.Return > first.Call
		if op.Call == op.Return && op.Output.Outcome == history.OK {
			instant++
		}
	}
	if hasClients && !hasTimes {
		return fmt.Errorf("%w: all requests have the same time; use a finer clock", history.ErrNoProof)
	}
	if instant > 0 {
		r.reservations = []string{"the clock is coarse, which can hide errors"}
		r.hint = fmt.Sprintf("The clock is coarse: %s began and ended at the same time. Equal times of different clients count as concurrent, which can hide errors.",
			english.Count(instant, "request"))
	}
	return r.Covered.Err()
}

// details formats what follows the headline, with the next command to run.
func (r checkReport) details(s *checkSettings) string {
	var b strings.Builder
	if r.Covered != nil {
		fmt.Fprintln(&b, r.Covered)
	}
	b.WriteString(r.reconcile())
	if r.Contradiction != nil {
		b.WriteString(r.Contradiction.Describe(r.events))
	}
	if r.hint != "" {
		fmt.Fprintf(&b, "\n%s\n", history.Printable(r.hint))
	}
	switch {
	case r.hasTimeline:
		fmt.Fprintf(&b, "\nThe timeline is in %s.\n", fileName(s.visualize))
	case r.Contradiction != nil && s.path != "-" && s.visualize == "":
		fmt.Fprintf(&b, "\nTo see a timeline in a browser, run: %s\n",
			shell.Command(append(strings.Fields(s.cmd.CommandPath()), s.path, "--visualize", "history.html")...))
	}
	return b.String()
}
