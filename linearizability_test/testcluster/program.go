package testcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
)

const mainPackage = "balsa/cmd/balsa"

// programDir exists while Main runs the tests.
var programDir string

// Main runs the tests and then deletes the file of [Program]. It returns the exit code for
// TestMain.
func Main(m *testing.M) int {
	var err error
	if programDir, err = os.MkdirTemp("", "balsa-testcluster-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(programDir)
	return m.Run()
}

// Program returns the path of the balsa program of this checkout. The first call builds it.
// It needs [Main], and skips the test with -short.
func Program(t testing.TB) string {
	t.Helper()
	skipIfShort(t)
	path, err := buildOnce()
	if err != nil {
		t.Fatal("cannot build balsa: ", err)
	}
	return path
}

var buildOnce = sync.OnceValues(func() (string, error) {
	if programDir == "" {
		return "", errors.New("call testcluster.Main in TestMain")
	}
	path := filepath.Join(programDir, "balsa")
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	// Without debug information, linking takes half as long. Stack traces do not need it.
	// A version stamp needs Git, which refuses to work if another user owns the checkout.
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", path, mainPackage).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	return path, statSources()
})

// statSources makes the result of the tests depend on the sources of the program. The cache of
// "go test" knows only the files that the test process has imported or looked at, and would
// report an old success after a change to the others.
func statSources() error {
	const files = `{{if and .Module .Module.Main}}{{.Module.GoMod}}{{"\n"}}{{.Dir}}{{"\n"}}` +
		`{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{range .EmbedFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`
	out, err := exec.Command("go", "list", "-buildvcs=false", "-deps", "-f", files, mainPackage).Output()
	if err != nil {
		return fmt.Errorf("listing its sources: %w", err)
	}
	for path := range strings.Lines(string(out)) {
		if _, err := os.Stat(strings.TrimSpace(path)); err != nil {
			return err
		}
	}
	return nil
}

func skipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts balsa processes: run without -short")
	}
}
