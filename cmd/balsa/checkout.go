package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"balsa/cmd/balsa/internal/supervise"
	"balsa/raft/platform"
)

// runFromCheckout runs a command that works on balsa's source code, and so is not part of
// this program. The package, such as ./cmd/balsa-mutants/run, is built and run in the checkout
// that contains the working directory. It gets the given arguments and the standard streams.
//
// The command reports its own errors. If it fails, the result is a [supervise.ExitCode].
func runFromCheckout(cmd *cobra.Command, pkg string, arguments []string) error {
	root, err := findCheckout(pkg)
	if err != nil {
		return usageErrorf(cmd, "%w", err)
	}
	dir, err := os.MkdirTemp("", "balsa")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	// "go run" would be simpler, but always exits with code 1 if the program fails.
	program := filepath.Join(dir, platform.Program("program"))
	for _, command := range [][]string{{"go", "build", "-o", program, pkg}, append([]string{program}, arguments...)} {
		err := runIn(root, cmd, command)
		if errors.Is(err, exec.ErrNotFound) {
			return errors.New("this command needs Go: install it from https://go.dev/dl")
		}
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			return supervise.ExitCode(failed.ExitCode())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findCheckout returns the directory of the module that contains the package and the
// working directory.
func findCheckout(pkg string) (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		_, noModule := os.Stat(filepath.Join(dir, "go.mod"))
		_, noPackage := os.Stat(filepath.Join(dir, filepath.FromSlash(pkg)))
		if noModule == nil && noPackage == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", errors.New("this command works on balsa's source code: clone the repository and run it there")
		}
		dir = parent
	}
}

// runIn runs a command in a directory, with the standard streams of cmd.
func runIn(dir string, cmd *cobra.Command, command []string) error {
	c := exec.CommandContext(cmd.Context(), command[0], command[1:]...)
	c.Dir = dir
	c.Stdin, c.Stdout, c.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	// Ctrl-C interrupts both processes. So wait for the command to stop by itself, and kill
	// it only if it does not.
	c.Cancel = nil
	c.WaitDelay = 5 * time.Second
	return c.Run()
}
