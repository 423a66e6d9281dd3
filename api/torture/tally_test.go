package torture

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"balsa/kv/history"
)

func TestCountsAddUpAndMatchRecording(t *testing.T) {
	var reads atomic.Int64
	unreliable := &valueStore{answer: func(_ http.ResponseWriter, _ *http.Request, call int64, in history.Input, out *history.Output) bool {
		if in.Kind == history.Get && reads.Add(1)%29 == 0 || call%31 == 0 {
			*out = history.Output{Outcome: history.Unknown}
		}
		return false
	}}
	for workload, want := range map[string]string{
		"registers": "unanswered reads", "stale": "stale reads", "transfers": "further keys", "expiry": "possible expiries",
	} {
		t.Run(workload, func(t *testing.T) {
			t.Parallel()
			var recorded strings.Builder
			cfg, requests := Config{Workload: workload, Record: &recorded}, 300
			if workload == "registers" {
				cfg.Driver = driverFor(t, unreliable)
			} else {
				cfg.Addresses = []string{serve(t, correctNode(t))}
			}
			if workload == "expiry" {
				requests = 10 // its clients wait most of the time
			}
			r := startSlowly(t, cfg)
			until(t, r, func() bool { return r.Load().OK > requests })
			report := r.Stop(t.Context())

			h, err := history.Read(strings.NewReader(recorded.String()))
			if err != nil {
				t.Fatal(err)
			}
			var covered history.Coverage
			covered.Add(h)
			if v := history.Check(t.Context(), h, time.Minute); v.Checked+report.tally.StaleReads != report.Checked || covered.String() != report.Covered.String() {
				t.Errorf("the recording is %v; %v:\n%v", v, covered, report)
			}
			if encoded, _ := json.Marshal(report); !strings.Contains(string(encoded), fmt.Sprintf(`"recorded":%d,`, len(h.Operations))) {
				t.Errorf("want %d recorded operations: %s", len(h.Operations), encoded)
			}
			text := report.String()
			if !strings.Contains(text, want) || workload != "expiry" && strings.Contains(text, "not recorded") {
				t.Errorf("want %q, and that all requests are recorded:\n%s", want, text)
			}
			wantTrueEquations(t, text)
		})
	}
}

func wantTrueEquations(t *testing.T, text string) {
	t.Helper()
	equations := regexp.MustCompile(`(\d+) = ([^;\n]*)`).FindAllStringSubmatch(text, -1)
	if len(equations) == 0 {
		t.Errorf("found no equation in:\n%s", text)
	}
	for _, equation := range equations {
		sum := 0
		for _, term := range regexp.MustCompile(`-?\d+`).FindAllString(strings.ReplaceAll(equation[2], " ", ""), -1) {
			n, _ := strconv.Atoi(term)
			sum += n
		}
		if strconv.Itoa(sum) != equation[1] {
			t.Errorf("wrong sum: %s", equation[0])
		}
	}
}
