//go:build unix

package safeguards

import (
	"fmt"
	"os/exec"

	"balsa/linearizability_test/testcluster"
)

// The exit codes of balsa: see docs/reference/commands.md.
const (
	exitError       = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitConflict    = 4
	exitUnavailable = 5
	exitUnknown     = 6
)

// run runs a command of the program to its end.
func (f fixture) run(args ...string) (code int, output string) {
	f.Helper()
	p := testcluster.Start(f.T, exec.Command(f.paths[0], args...))
	return p.Wait(), p.Output().String()
}

// try returns an error if the command may be repeated, and fails the test after any other error.
func (f fixture) try(args ...string) error {
	f.Helper()
	code, output := f.run(args...)
	err := fmt.Errorf("%q ends with code %d: %s", args, code, output)
	switch code {
	case 0:
		return nil
	case exitNotFound, exitConflict, exitUnavailable, exitUnknown:
	default:
		f.Fatal(err)
	}
	return err
}

func (f fixture) mustRun(args ...string) {
	f.Helper()
	check(f, f.try(args...))
}
