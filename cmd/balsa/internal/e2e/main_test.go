// Package e2e contains only tests. They run the whole program balsa, as processes.
package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"balsa/cmd/balsa/internal/cli"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"

	"github.com/rogpeppe/go-internal/testscript"
)

// The exit codes and a flag, which scripts depend on.
const (
	exitOK = iota
	exitError
	exitUsage
	exitNotFound
	exitConflict
	exitUnavailable
	exitOutcomeUnknown
	exitRemoved

	recoverFlag = "i-know-data-may-be-lost"
)

func balsa() { os.Exit(cli.Run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }

var programs = map[string]func(){
	"balsa": balsa,
	"balsa-old": func() { // a program that knows only the first state version
		cli.StateVersion = 1
		balsa()
	},
	"balsa-previous": func() { // one that knows the second, too
		cli.StateVersion = 2
		balsa()
	},
}

// TestMain makes this test binary available as each of the programs, first in the PATH. So tests
// can start real processes.
func TestMain(m *testing.M) { testscript.Main(m, programs) }

// TestCommandLine runs the scripts in testdata/script. In a script, "exits N ..." runs balsa and
// expects the exit code N, and $ADDR1 to $ADDR4 are free addresses. "level-ci" is [level.CI].
func TestCommandLine(t *testing.T) {
	t.Parallel()
	scripts, _ := filepath.Glob("testdata/script/[^.]*.txtar") // Run fails if there are none
	testscript.Run(t, testscript.Params{
		Files: scripts,
		Setup: func(env *testscript.Env) error {
			env.Values["test"] = env.T()
			for i, address := range testcluster.FreeAddresses(t, 4) {
				env.Setenv(fmt.Sprintf("ADDR%d", i+1), address)
			}
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"exits":    runCommand,
			"level-ci": func(ts *testscript.TestScript, _ bool, _ []string) { level.CI(ts.Value("test").(testing.TB)) },
		},
	})
}

func runCommand(ts *testscript.TestScript, neg bool, args []string) {
	want, err := strconv.Atoi(args[0])
	if err != nil || neg {
		ts.Fatalf("usage: exits CODE ARGUMENTS...")
	}
	got := 0
	if err := ts.Exec("balsa", args[1:]...); err != nil {
		exit, ok := errors.AsType[*exec.ExitError](err)
		if !ok {
			ts.Fatalf("balsa did not run: %v", err)
		}
		got = exit.ExitCode()
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}
