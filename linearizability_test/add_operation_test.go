package linearizability_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// addedLine matches a row of the table in CONTRIBUTING.md: a file, the line after which to add, and the new line.
var addedLine = regexp.MustCompile("(?m)^\\| \\[`[^`]+`\\]\\(([^)]+\\.go)\\) \\| `([^`]+)` \\| `([^`]+)` \\|")

// The recipe "Add an operation" in CONTRIBUTING.md builds, and the checker sends and accepts the new operation.
func TestRecipeForAnOperationWorks(t *testing.T) {
	level.CI(t)
	root, dir := moduleRoot(t), t.TempDir()
	if _, err := os.Stat(filepath.Join(root, "kv/increment.go")); err == nil {
		t.Skip("this copy has followed the recipe")
	}
	must := func(text []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	replaced := map[string]string{}
	for _, file := range []string{"kv/increment.go", "api/increment.go"} {
		replaced[filepath.Join(root, file)] = filepath.Join(root, "linearizability_test/testdata/increment", file)
	}
	rows := addedLine.FindAllStringSubmatch(string(must(os.ReadFile(filepath.Join(root, "CONTRIBUTING.md")))), -1)
	if len(rows) != 3 {
		t.Fatalf("CONTRIBUTING.md adds %d lines, want one each in the table, the router and the checker", len(rows))
	}
	for _, row := range rows {
		file, after, line := filepath.Join(root, row[1]), row[2], row[3]
		text := string(must(os.ReadFile(file)))
		if strings.Count(text, after) != 1 {
			t.Fatalf("CONTRIBUTING.md adds a line after %q, which must occur once in %s", after, row[1])
		}
		replaced[file] = filepath.Join(dir, filepath.Base(file))
		edited := strings.Replace(text, after, after+"\n"+line+"\n", 1)
		must(nil, os.WriteFile(replaced[file], []byte(edited), 0o600))
	}
	overlay := filepath.Join(dir, "overlay.json")
	must(nil, os.WriteFile(overlay, must(json.Marshal(map[string]any{"Replace": replaced})), 0o600))

	const tests = "EveryRoute|RandomFaultsInVirtualTime/seed_1$"
	check := exec.Command("go", "test", "-overlay", overlay, "-count=1", "-v", "-run", tests)
	check.Env = append(os.Environ(), "TEST_LEVEL=")
	out, err := check.CombinedOutput()
	passed := strings.Count(string(out), "--- PASS") // both tests, and the seed
	if err != nil || passed != 3 || strings.Contains(string(out), "NOT CHECKED") {
		t.Errorf("with the increment, the checker fails or leaves it out: %v\n%s", err, out)
	}
}
