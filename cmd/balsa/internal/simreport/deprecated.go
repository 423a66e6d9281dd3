package simreport

import (
	"bytes"

	"balsa/cmd/internal/checking"
)

// renamedStatistics maps the names of statistics to those that they had in release 743903b.
var renamedStatistics = map[string]string{
	"detected":              "noticed",
	"extra":                 "spare",
	"fast_restarts":         "quick_restarts",
	"full_compactions":      "brutal_compactions",
	"leader_failures":       "leader_falls",
	"log_loss":              "forgetting",
	"lost_responses":        "lost_answers",
	"multi_server":          "several",
	"reported_by_leader":    "told",
	"timed_out":             "given_up",
	"unrecoverable":         "beyond_help",
	"with_remaining_faults": "hardships",
}

// MarshalJSON implements json.Marshaler. Renamed fields also have their former names.
func (r simReport) MarshalJSON() ([]byte, error) {
	type fields simReport // without this method
	r.Statistics = withFormerNames(r.Statistics)
	var b bytes.Buffer
	err := checking.PrintJSON(&b, struct {
		fields
		Verdict outcome `json:"verdict"`
		Found   string  `json:"found,omitempty"`
	}{fields(r), r.Outcome, r.Found})
	return b.Bytes(), err
}

func withFormerNames(statistics map[string]any) map[string]any {
	both := map[string]any{}
	for name, value := range statistics {
		if group, ok := value.(map[string]any); ok {
			value = withFormerNames(group)
		}
		both[name] = value
		if former, ok := renamedStatistics[name]; ok {
			both[former] = value
		}
	}
	return both
}
