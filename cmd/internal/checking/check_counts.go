package checking

import (
	"fmt"
	"strings"

	"balsa/cmd/internal/english"
	"balsa/kv/history"
)

// counts tallies the operations that make the totals in the file, the verdict and the coverage differ.
type counts struct {
	failed, unanswered, stale int // these are not among the checked operations
	conflicts                 int // checked, but neither successful nor unknown
	empty                     int // transactions without steps
	// doubled are the comparisons that found no key. [history.ReadJepsen] adds a read for each.
	doubled int
}

func countOperations(h history.History) (c counts) {
	type request struct {
		client    int
		call, end int64
	}
	failedComparisons := map[request]bool{}
	for _, op := range h.Operations {
		kind, outcome, r := op.Input.Kind, op.Output.Outcome, request{op.Client, op.Call, op.Return}
		switch {
		case outcome == history.Failed:
			c.failed++
			if (kind == history.CompareAndSet || kind == history.Create) && op.Call < op.Return {
				failedComparisons[r] = true
			}
		case outcome == history.Unknown && (kind == history.Get || kind == history.StaleGet):
			c.unanswered++
		case kind == history.StaleGet:
			c.stale++
		case outcome == history.Conflict:
			c.conflicts++
		case kind == history.Get && !op.Output.Found && failedComparisons[r]:
			c.doubled++
		}
		if h.Model == history.Transactions && len(op.Input.Steps) <= len("[]") {
			c.empty++
		}
	}
	return c
}

// reconcile returns the lines that make the report's numbers add up, or "" if they do anyway.
func (r checkReport) reconcile() string {
	var b strings.Builder
	add := func(format string, n int, noun string) {
		if n > 0 {
			fmt.Fprintf(&b, format, english.Count(n, noun))
		}
	}
	c := r.counts
	if r.Recorded != r.Checked || (r.Covered != nil && c.conflicts > 0) {
		fmt.Fprintf(&b, "%s in all: %d checked", english.Count(r.Recorded, "operation"), r.Checked)
		add(" (%s)", c.conflicts, "conflict")
		if c.failed > 0 {
			fmt.Fprintf(&b, ", %d failed", c.failed)
		}
		add(", %s without a response", c.unanswered, "read")
		add(", %s checked separately", c.stale, "stale read")
		b.WriteString("\n")
	}
	add("counted twice, as a failed write and as a read that found no key: %s\n", c.doubled, "comparison")
	if r.Covered != nil {
		add("counted as both a read and a write: %s\n", r.Covered.Reads.Tried+r.Covered.Writes.Tried+c.empty-r.Recorded, "transaction")
		add("counted as neither a read nor a write: %s without steps\n", c.empty, "transaction")
	}
	return b.String()
}
