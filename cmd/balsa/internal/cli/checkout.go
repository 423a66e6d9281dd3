package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spf13/cobra"

	"balsa/cmd/balsa/internal/cli/supervise"
	"balsa/cmd/internal/logqueue"
	"balsa/raft/platform"
)

// runFromCheckout runs a command that works on balsa's source code, and so is not part of
// this program. The package, such as ./cmd/balsa-mutants/run, is built and run in the root
// of the source: see findSource. It gets the given arguments and the standard streams.
//
// The command reports its own errors. If it fails, the result is a [supervise.ExitCode].
func runFromCheckout(cmd *cobra.Command, pkg string, arguments []string) error {
	source, err := findSource(pkg)
	if err != nil {
		return usageErrorf(cmd, "%w", err)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return errors.New("this command needs Go: install it from https://go.dev/dl")
	}
	environment, err := source.environment()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(os.Getenv("GOTMPDIR"), "balsa")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	// The builds of the program go there, too, so that they are removed if a signal ends it.
	environment = append(environment, "GOTMPDIR="+dir)
	notices := logqueue.New(cmd.ErrOrStderr(), nil)
	jobs := supervise.New(cmd.Context(), supervise.Config{Notices: notices})
	defer jobs.Close()
	defer notices.Close()
	// "go run" would be simpler, but always exits with code 1 if the program fails.
	program := filepath.Join(dir, platform.Program("program"))
	// With -trimpath from GOFLAGS, the program would not find the standard library.
	for _, command := range [][]string{{"go", "build", "-buildvcs=false", "-trimpath=false", "-o", program, pkg}, append([]string{program}, arguments...)} {
		c := exec.Command(command[0], command[1:]...)
		c.Dir = source.root
		c.Env = append(c.Environ(), environment...)
		c.Stdin, c.Stdout, c.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
		if err := jobs.Run(c, nil); err != nil {
			return err
		}
	}
	return nil
}
