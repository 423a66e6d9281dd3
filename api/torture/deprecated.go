package torture

import (
	"balsa/api/load"
)

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [load.Counts].
type Counts = load.Counts

// Deprecated: Use [ErrInconclusive].
var ErrNoVerdict = ErrInconclusive

// Deprecated: Use the sum of OK and Conflicts in [Run.Load].
func (r *Run) Succeeded() int {
	stats := r.Load()
	return stats.OK + stats.Conflicts
}

// Deprecated: Use InFlight in [Run.Load].
func (r *Run) UnderWay() int { return r.Load().InFlight }

// formerFields are the former names of two fields in the JSON of a Report.
type formerFields struct {
	Verdict string   `json:"verdict"`
	Doubts  []string `json:"doubts,omitempty"`
}

func formerFieldsOf(result string, inconclusive []string) formerFields {
	if result == "passed" {
		result = "kept"
	}
	return formerFields{result, inconclusive}
}

// formerWorkload is the workload registers with lease reads, which are ordinary reads now.
const formerWorkload = "leases"
