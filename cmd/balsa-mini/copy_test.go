package main

import (
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"balsa/cmd/balsa-mini/internal/testdisk"
	"balsa/raft/platform"
)

// The tests run a reader's copy as a separate program, so they rely on none of its names.

var copyFolder = flag.String("copy", "", "test the small server's copy in this `folder`, such as exercises/mini")

// root is the folder in which the reader types commands.
const root = "../.."

// sourceFiles returns the paths of a folder's Go files, without the tests.
func sourceFiles(t *testing.T, folder string) (files []string) {
	t.Helper()
	entries, _ := os.ReadDir(folder)
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") && !platform.IsStray(name) {
			files = append(files, filepath.Join(folder, name))
		}
	}
	if len(files) == 0 {
		t.Fatalf("there is no Go source in %s: make a copy as docs/book/13-real-server.md describes", folder)
	}
	return files
}

// buildCopy builds the reader's copy with package testdisk, and returns the program.
func buildCopy(t *testing.T) string {
	t.Helper()
	folder, err := filepath.Abs(filepath.Join(root, *copyFolder))
	check(err)
	if filepath.IsAbs(*copyFolder) {
		folder = *copyFolder
	}
	dir := t.TempDir()
	importer, overlay, program := filepath.Join(dir, "with_testdisk.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, platform.Program("mini"))
	check(os.WriteFile(importer, []byte(`package main; import _ "balsa/cmd/balsa-mini/internal/testdisk"`), 0o644))

	// The overlay makes the files appear below this folder, where they may import an internal package.
	const virtual = "./cmd/balsa-mini/copy/"
	files := map[string]string{}
	for _, file := range append(sourceFiles(t, folder), importer) {
		files[virtual+filepath.Base(file)] = file
	}
	check(os.WriteFile(overlay, toJSON(map[string]any{"Replace": files}), 0o644))
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-overlay", overlay, "-o", program, virtual)
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%s does not compile (%v):\n%s", *copyFolder, err, out)
	}
	return program
}

// syncs is the test's side of package testdisk, for one server.
type syncs struct {
	failing atomic.Bool

	mu      sync.Mutex
	begun   int
	waiting int
	resume  chan struct{} // nil unless syncs are being held
}

// watchSyncs takes effect when the server next starts.
func (c *cluster) watchSyncs(id int) *syncs {
	s := &syncs{}
	server := httptest.NewServer(s)
	c.t.Cleanup(func() { s.release(); server.Close() })
	c.env[id] = []string{testdisk.Variable + "=" + server.URL}
	return s
}

// ServeHTTP returns when the server may complete a sync.
func (s *syncs) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	if s.failing.Load() {
		w.WriteHeader(http.StatusInternalServerError)
	}
	s.mu.Lock()
	s.begun++
	resume := s.resume
	if resume != nil {
		s.waiting++
	}
	s.mu.Unlock()
	if resume != nil {
		<-resume
	}
}

// hold makes all syncs wait that begin from now on. A sync that is already waiting completes.
func (s *syncs) hold() { s.replace(make(chan struct{})) }

func (s *syncs) release() { s.replace(nil) }

func (s *syncs) replace(resume chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.resume != nil {
		close(s.resume)
	}
	s.resume, s.waiting = resume, 0
}

func (s *syncs) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begun
}

func (s *syncs) oneIsHeld() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waiting > 0
}
