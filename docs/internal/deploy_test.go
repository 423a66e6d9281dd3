package docs_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

func readDeployFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("deploy", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// promtool runs promtool in the directory with the alerts.
func promtool(t *testing.T, args ...string) {
	t.Helper()
	path, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("this test needs promtool, which is part of Prometheus")
	}
	command := exec.Command(path, args...)
	command.Dir = "deploy"
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestAlerts(t *testing.T) {
	level.CI(t)
	promtool(t, "test", "rules", "alerts_test.yml", "backup_alert_test.yml")
}

// TestDashboardQueries checks the syntax of the queries. promtool checks only files of rules, so it
// gets the queries as such.
func TestDashboardQueries(t *testing.T) {
	level.CI(t)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(readDeployFile(t, "grafana.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$job", "balsa", "$__rate_interval", "1m")
	var rules []map[string]string
	for _, p := range dashboard.Panels {
		if len(p.Targets) == 0 {
			t.Errorf("the panel %q has no query", p.Title)
		}
		for _, target := range p.Targets {
			rules = append(rules, map[string]string{"record": fmt.Sprint("query", len(rules)), "expr": variables.Replace(target.Expr)})
		}
	}
	group := map[string]any{"name": "dashboard", "rules": rules}
	text, err := json.Marshal(map[string]any{"groups": []any{group}}) // JSON is YAML, too
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}

// A full cluster has a leader, but rejects writes with 507.
func TestDashboardShowsWhetherWritesWork(t *testing.T) {
	level.CI(t)
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(readDeployFile(t, "grafana.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	const failing, working, noRoom = 0, 1, 2
	tests := "tests:"
	for _, tt := range []struct {
		name, leader, ready, full, tolerated string
		want                                 int
	}{
		{"healthy", "1", "1", "0", "1", working},
		{"a voter is down", "1", "1", "0", "0", working},
		{"a learner is full", "1", "1", "1", "1", working},
		{"voters are full", "1", "1", "1", "0", noRoom},
		{"the leader is not ready", "1", "0", "0", "1", failing},
		{"no leader", "0", "0", "1", "_", failing},
	} {
		tests += fmt.Sprintf(`
  - name: %s
    interval: 1m
    input_series:
      - {series: 'balsa_raft_role{job="balsa",role="leader"}', values: '%s'}
      - {series: 'balsa_ready{job="balsa"}', values: '%s'}
      - {series: 'balsa_storage_full{job="balsa"}', values: '%s'}
      - {series: 'balsa_failures_tolerated{job="balsa"}', values: '%s'}
    promql_expr_test:
      - {expr: '%s', exp_samples: [{labels: '{}', value: %d}]}`, tt.name, tt.leader, tt.ready, tt.full, tt.tolerated,
			strings.ReplaceAll(dashboard.Panels[0].Targets[0].Expr, "$job", "balsa"), tt.want)
	}
	file := filepath.Join(t.TempDir(), "tests.yml")
	if err := os.WriteFile(file, []byte(tests), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "test", "rules", file)
}

func TestLatencyOfWritesHasAllOperations(t *testing.T) {
	selectors := regexp.MustCompile(`operation=~\\"([^"]*\bput\b[^"]*)\\"`).FindAllStringSubmatch(readDeployFile(t, "grafana.json"), -1)
	if len(selectors) == 0 {
		t.Fatal("no query selects writes")
	}
	for _, selector := range selectors {
		for _, operation := range []string{"write", "delete", "batch", "txn"} {
			if !slices.Contains(strings.Split(selector[1], "|"), operation) {
				t.Errorf("%s omits %s", selector[0], operation)
			}
		}
	}
}

// The nodes of a cluster have every metric that the alerts, their tests and the dashboard use.
func TestMonitoredMetricsExist(t *testing.T) {
	level.CI(t)
	t.Parallel()
	var missing []string
	for _, file := range []string{"alerts.yml", "alerts_test.yml", "backup_alert_test.yml", "grafana.json"} {
		names := regexp.MustCompile(`\bbalsa_\w+`).FindAllString(readDeployFile(t, file), -1)
		if len(names) == 0 {
			t.Errorf("%s contains no metric", file)
		}
		missing = append(missing, names...)
	}
	slices.Sort(missing)
	missing = slices.Compact(missing)

	nodes := startDemo(t, build(t))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	// Some metrics exist only on the leader, or when a node has measured something.
	for len(missing) > 0 {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			t.Fatalf("no node has these metrics: %q", missing)
		}
		for _, node := range nodes {
			page := fetch(ctx, t, "http://"+node+"/metrics")
			missing = slices.DeleteFunc(missing, func(name string) bool {
				return regexp.MustCompile(`(?m)^` + name + `[{ ]`).MatchString(page)
			})
		}
	}
}

func fetch(ctx context.Context, t *testing.T, url string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestAlertsLinkToTheManual(t *testing.T) {
	sections := map[string]bool{}
	for _, page := range []string{"run/operations.md", "run/recovery.md"} {
		for _, heading := range regexp.MustCompile(`(?m)^##+ (.+)$`).FindAllStringSubmatch(readText(t, page), -1) {
			sections[page+"#"+strings.ReplaceAll(strings.ToLower(heading[1]), " ", "-")] = true
		}
	}
	alerts := readDeployFile(t, "alerts.yml")
	links := regexp.MustCompile(`(?m)^ +runbook: docs/(\S+)$`).FindAllStringSubmatch(alerts, -1)
	if n := strings.Count(alerts, "- alert:"); n == 0 || len(links) != n {
		t.Errorf("%d alerts have %d links to the manual", n, len(links))
	}
	for _, link := range links {
		if !sections[link[1]] {
			t.Errorf("the manual has no section %s", link[1])
		}
	}
}
