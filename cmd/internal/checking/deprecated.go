package checking

import "balsa/kv/history"

// withFormerFields returns the report for JSON. Two fields also have their names of release 743903b.
func (r checkReport) withFormerFields() any {
	type contradiction struct {
		*history.Contradiction
		WouldFit []history.Output `json:"would_fit,omitempty"`
	}
	report := struct {
		checkReport
		AtKey         int            `json:"at_key,omitempty"`
		Contradiction *contradiction `json:"contradiction,omitempty"`
	}{checkReport: r, AtKey: r.AtKey}
	if c := r.Contradiction; c != nil {
		report.Contradiction = &contradiction{c, c.PossibleReads}
	}
	return report
}

// formerWorkload is a workload of release 743903b that package torture accepts, but does not list.
const formerWorkload = "leases"
