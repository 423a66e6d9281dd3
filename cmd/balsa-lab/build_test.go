package main

import (
	"compress/gzip"
	"encoding/json"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/view"
)

// maxSimulatorSize is the largest size of lab.wasm after gzip.
const maxSimulatorSize = 2_100_000

// maxPageSize limits the source of the page and of the renderer. It is small because nothing
// in it is generated and no framework is needed.
const maxPageSize = 82_000

// The lab is built once, because that takes long.
func TestLab(t *testing.T) {
	level.CI(t)
	dir := t.TempDir()
	if err := build(t.Context(), dir); err != nil {
		t.Fatal(err)
	}
	t.Run("shows decisions and mutants", func(t *testing.T) { testFiles(t, dir) })
	t.Run("has the targets of the book's links", func(t *testing.T) { testBookLinks(t, dir) })
	t.Run("shows the book in a browser", func(t *testing.T) { testBookInBrowser(t, dir) })
	t.Run("prints the book", func(t *testing.T) { testPrint(t, dir) })
	t.Run("begins with chapter 0", func(t *testing.T) { testIntro(t, dir) })
	t.Run("works in a browser", func(t *testing.T) { testPage(t, dir) })
	t.Run("has labels that cover nothing", func(t *testing.T) { testLabels(t, dir) })
	t.Run("shows the deciding line once", func(t *testing.T) { testSourcePane(t, dir) })
	t.Run("has calm lessons", func(t *testing.T) { testCalm(t, dir) })
	t.Run("changes its address slowly", func(t *testing.T) { testAddress(t, dir) })
}

func testFiles(t *testing.T, dir string) {
	if size := compressedSize(t, filepath.Join(dir, "lab.wasm")); size > maxSimulatorSize {
		t.Errorf("lab.wasm has %d bytes after gzip, want at most %d: check which packages it contains", size, maxSimulatorSize)
	}
	if size := pageSize(t); size > maxPageSize {
		t.Errorf("the page has %d bytes of HTML, CSS and JavaScript, want at most %d", size, maxPageSize)
	}
	var index struct {
		Rules map[string]struct {
			Text    string
			Mutants []struct{ Name, Why string }
		}
	}
	readJSON(t, filepath.Join(dir, "index.json"), &index)
	if rule := index.Rules["commit.ownterm"]; rule.Text == "" || len(rule.Mutants) == 0 || rule.Mutants[0].Name != "figure-8" || rule.Mutants[0].Why == "" {
		t.Errorf("index.json describes commit.ownterm as %+v", rule)
	}
	run, err := os.ReadFile(filepath.Join(dir, "runs", "figure-8.json"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(run), `"values":"if 2 != 4 {"`) {
		t.Error("the run figure-8 lacks the decision that the old entry is not committed")
	}
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("install Node.js 26 to test lab.wasm")
	}
	out, err := exec.Command(node, "testdata/simulate.mjs", dir, "figure-8", "figure-8").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "Leader Completeness") {
		t.Errorf("figure-8 with the mutant figure-8 in lab.wasm: %v, %s", err, out)
	}
}

func pageSize(t *testing.T) (size int64) {
	t.Helper()
	for _, files := range []fs.FS{page, view.Files} {
		err := fs.WalkDir(files, ".", func(_ string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			info, err := entry.Info()
			size += info.Size()
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return size
}

func compressedSize(t *testing.T, file string) int64 {
	t.Helper()
	in, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	var size counter
	out := gzip.NewWriter(&size)
	if _, err := io.Copy(out, in); err != nil {
		t.Fatal(err)
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	return int64(size)
}

// counter counts the bytes that are written to it.
type counter int64

func (c *counter) Write(b []byte) (int, error) {
	*c += counter(len(b))
	return len(b), nil
}

func readJSON(t *testing.T, file string, value any) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, value); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}
