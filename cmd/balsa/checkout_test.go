package main

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// The program run exits with code 2 if it has no arguments. "go run" would change that to 1.
func TestCheckoutCommandKeepsExitCode(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a program")
	}
	var errs bytes.Buffer
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetErr(&errs)
	err := runFromCheckout(cmd, "./cmd/balsa-mutants/run", nil)
	if exitCode(err) != 2 || !strings.HasPrefix(errs.String(), "usage: ") {
		t.Errorf("exit code %d (%v), want 2, and the usage:\n%s", exitCode(err), err, errs.String())
	}
}

func TestCheckoutIsRequired(t *testing.T) {
	t.Chdir(t.TempDir())
	err := runFromCheckout(&cobra.Command{Use: "lab"}, "./docs", nil)
	if !errors.Is(err, errUsage) || !strings.Contains(err.Error(), "clone the repository") {
		t.Errorf("%v, want an invalid usage with a remedy", err)
	}
}
