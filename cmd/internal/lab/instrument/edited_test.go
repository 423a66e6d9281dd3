package instrument

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A reader removes the rule of Figure 8, and renames a function that another mutant calls.
func TestMutantsThatDoNotFitAreOmitted(t *testing.T) {
	edited := filepath.Join(t.TempDir(), "balsa [copy]") // a path is no pattern
	const sources = "[^.]*.go"
	edit := strings.NewReplacer("term != c.currentTerm {", "term == 0 {", "truncateFrom(", "cutFrom(")
	for directory, pattern := range map[string]string{
		".": "go.[ms]*", "cmd/internal/swiss": "go.mod",
		"raft": sources, "raft/internal/check": sources, "raft/course": sources,
		"raft/platform": sources, "raft/sim": sources,
	} {
		files, _ := filepath.Glob(filepath.Join(root, directory, pattern))
		if err := os.MkdirAll(filepath.Join(edited, directory), 0o755); err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err == nil {
				err = os.WriteFile(filepath.Join(edited, directory, filepath.Base(file)), []byte(edit.Replace(string(text))), 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	_, omitted, err := Build{Core: true}.Generate(edited, t.TempDir())
	if err != nil || omitted["figure-8"] == nil || omitted["every-append-truncates-log"] == nil || len(omitted) > 10 {
		t.Errorf("got %v, %v; want only the mutants of these places omitted", omitted, err)
	}
}

func TestMissingSourceIsAnError(t *testing.T) {
	if _, _, err := (Build{Core: true}).Generate(t.TempDir(), t.TempDir()); err == nil || !strings.Contains(err.Error(), "no Go files") {
		t.Errorf("got %v, want an error that names the missing files", err)
	}
}
