package docs_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// workflowCommands returns the commands of the workflow in checking.md.
func workflowCommands(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("checking.md")
	if err != nil {
		t.Fatal(err)
	}
	_, workflow, _ := strings.Cut(string(page), "```yaml\n")
	workflow, _, _ = strings.Cut(workflow, "```")
	commands := regexp.MustCompile(`(?m)^      - run: (?:\|\n)?((?:.+\n)(?:          .+\n)*)`).FindAllStringSubmatch(workflow, -1)
	if len(commands) != 2 {
		t.Fatalf("the workflow has %d steps with commands, want 2; update this test", len(commands))
	}
	return commands[0][1] + commands[1][1]
}

// cachingStore is the store of the tutorial: a write does not always update the cache.
type cachingStore struct {
	mu            sync.Mutex
	writes        int
	values, cache map[string]string
}

func (s *cachingStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Method == http.MethodPut {
		s.values[r.URL.Path] = string(body)
		if s.writes++; s.writes%20 != 0 {
			delete(s.cache, r.URL.Path)
		}
		return
	}
	value, found := s.values[r.URL.Path]
	if !found {
		http.NotFound(w, r)
		return
	}
	if cached, ok := s.cache[r.URL.Path]; ok {
		value = cached
	}
	s.cache[r.URL.Path] = value
	_, _ = io.WriteString(w, value)
}

func TestWorkflowFindsStaleCache(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a program: run without -short")
	}
	t.Parallel()
	for _, tool := range []string{"bash", "python3"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("the workflow needs %s", tool)
		}
	}
	store := httptest.NewServer(&cachingStore{values: map[string]string{}, cache: map[string]string{}})
	defer store.Close()
	dir := t.TempDir()
	driver, err := os.ReadFile("drivers/http_driver.py")
	if err != nil {
		t.Fatal(err)
	}
	balsa, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{
		os.WriteFile(filepath.Join(dir, "driver.py"), driver, 0o644),
		os.WriteFile(filepath.Join(dir, "start-store"), []byte("#!/bin/sh\n"), 0o755), // it runs already
		os.Symlink(balsa, filepath.Join(dir, "balsa")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}

	steps := exec.Command("bash", "-e", "-c", strings.ReplaceAll(workflowCommands(t), "http://localhost:8080", store.URL))
	steps.Dir, steps.Env = dir, append(os.Environ(), "RUNNER_TEMP="+dir, "GITHUB_ACTIONS=true")
	out, err := steps.CombinedOutput()
	if steps.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), "A correct response would have been") {
		t.Errorf("%v, want exit code 1 and an explanation:\n%s", err, out)
	}
	if !strings.Contains(string(out), "\n::error title=the store violated its guarantees") {
		t.Errorf("no annotation:\n%s", out)
	}
	for _, file := range []string{"result.xml", "balsa-torture.jsonl", "balsa-torture.html"} {
		if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
			t.Error(err)
		}
	}
}
