package cli

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/cobra"

	"balsa/linearizability_test/level"
)

// The program run exits with code 2 if it has no arguments. "go run" would change that to 1.
func TestCheckoutCommandKeepsExitCode(t *testing.T) {
	level.CI(t)
	var errs bytes.Buffer
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetErr(&errs)
	err := runFromCheckout(cmd, "./cmd/balsa-mutants/run", nil)
	if exitCode(err) != 2 || !strings.HasPrefix(errs.String(), "usage: ") {
		t.Errorf("exit code %d (%v), want 2, and the usage:\n%s", exitCode(err), err, errs.String())
	}
}

// After Ctrl-C, balsa-exercise has not removed its build, like this program.
func TestBuildsOfCheckoutCommandAreRemoved(t *testing.T) {
	level.CI(t)
	const program = `package main; import "os"; func main() { os.MkdirTemp(os.Getenv("GOTMPDIR"), "") }`
	temporary := t.TempDir()
	t.Chdir(t.TempDir())
	t.Setenv("GOTMPDIR", temporary)
	if err := os.CopyFS(".", fstest.MapFS{"go.mod": {Data: []byte("module m")}, "cmd/p/main.go": {Data: []byte(program)}}); err != nil {
		t.Fatal(err)
	}
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	err := runFromCheckout(cmd, "./cmd/p", nil)
	if left, _ := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("%v, and these files are left: %v", err, left)
	}
}

func TestCheckoutIsRequired(t *testing.T) {
	t.Chdir(t.TempDir())
	err := runFromCheckout(&cobra.Command{Use: "lab"}, "./docs", nil)
	if !errors.Is(err, errUsage) || !strings.Contains(err.Error(), "clone the repository") {
		t.Errorf("%v, want an invalid usage with a remedy", err)
	}
}
