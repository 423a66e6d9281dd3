package server

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
)

// The page is generated from the source of metrics.go, so it would miss a metric that is defined
// in another way.
func TestReferenceListsServedMetrics(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	body := get(t, runSingleNode(t)+"/metrics", http.StatusOK)
	served := regexp.MustCompile(`(?m)^# TYPE (balsa_\w+) (\w+)$`).FindAllStringSubmatch(string(body), -1)
	if len(served) < 30 {
		t.Fatalf("the node serves only %d metrics", len(served))
	}
	for _, m := range served {
		name, kind := m[1], m[2]
		if !strings.Contains(string(page), "| `"+name+"` | "+kind+" |") {
			t.Errorf("docs/reference/metrics.md does not list the %s %s: run go generate ./docs", kind, name)
		}
	}
}
