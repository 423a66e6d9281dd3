// Command run runs a command of this module with a mutant in it, to show the effect of
// the bug.
//
//	go run ./cmd/balsa-mutants/run one-vote-too-few ./cmd/balsa sim --trace --seed 1
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"balsa/raft/mutants"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: go run ./cmd/balsa-mutants/run MUTANT ./PACKAGE [ARGUMENT ...]; docs/design/mutants.md lists the mutants")
		os.Exit(2)
	}
	err := run(os.Args[1], os.Args[2], os.Args[3:])
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		os.Exit(failed.ExitCode())
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "run: %v\n", err)
		os.Exit(2)
	}
}

func run(name, pkg string, arguments []string) error {
	all := mutants.All()
	i := slices.IndexFunc(all, func(m mutants.Mutant) bool { return m.Name == name })
	if i < 0 {
		return fmt.Errorf("unknown mutant %q; docs/design/mutants.md lists all", name)
	}
	dir, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	overlay, err := (&mutants.Runner{Root: root, Dir: dir}).Overlay(all[i])
	if err != nil {
		return err
	}
	command := exec.Command("go", append([]string{"run", "-overlay=" + overlay, pkg}, arguments...)...)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	return command.Run()
}
