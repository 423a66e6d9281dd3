package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"balsa/api/wire"
)

// A node of release a4aba3ee reports that writes work without checking the leader.
func TestStatusChecksVerdictOfOldNode(t *testing.T) {
	t.Parallel()
	for ready, want := range map[bool]string{true: `"writes_work": true`, false: `"writes_work": false`} {
		old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(wire.HeaderNode, "1")
			var body any = wire.Overview{NodeID: 1, LeaderID: 1, Severity: wire.SeverityOK, Heading: "Writes work."}
			if r.URL.Path == "/readyz" && !ready {
				w.Header().Set("Content-Type", wire.ProblemContentType)
				w.WriteHeader(http.StatusServiceUnavailable)
				body = wire.NewProblem(wire.NotReady, "no majority")
			}
			_ = json.NewEncoder(w).Encode(body)
		}))
		defer old.Close()
		var out strings.Builder
		status := newStatus()
		status.SetArgs([]string{"--endpoints", old.URL, "--output", "json"})
		status.SetOut(&out)
		status.SetErr(&out)
		err := status.ExecuteContext(t.Context())
		text := out.String()
		if (err == nil) != ready || !strings.Contains(text, want) || strings.Contains(text, "Writes work") != ready {
			t.Errorf("ready: %v: %v\n%s", ready, err, &out)
		}
	}
}
