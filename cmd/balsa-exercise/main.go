// Command balsa-exercise lets a reader find and fix bugs in copies of package raft. "balsa
// exercise" runs it.
//
//	go run ./cmd/balsa-exercise                    list the exercises
//	go run ./cmd/balsa-exercise start vote.once    write the folder exercises/vote.once
//	go run ./cmd/balsa-exercise check vote.once    check the reader's solution
//	go run ./cmd/balsa-exercise hint vote.once     print the next of three hints
//
// The bugs are mutants, and the checks are those that kill them. So the mutation tests prove
// that each exercise fails at first, and that the real code solves it.
//
// Files: exercises.go (the exercises), folder.go (what "start" writes), source.go (the broken
// copy), check.go, hint.go.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

const usage = `usage: balsa exercise [list]
       balsa exercise start NAME
       balsa exercise check NAME
       balsa exercise hint NAME`

// errUnsolved means that a check has failed, and that this has been reported.
var errUnsolved = errors.New("not solved yet")

// The working directory is the root of the module.
func main() {
	switch err := run(os.Stdout, ".", os.Args[1:]); {
	case errors.Is(err, errUnsolved):
		os.Exit(1)
	case err != nil:
		fmt.Fprintln(os.Stderr, "balsa exercise:", err)
		os.Exit(2)
	}
}

func run(out io.Writer, root string, arguments []string) error {
	if len(arguments) == 0 || len(arguments) == 1 && arguments[0] == "list" {
		return list(out, root)
	}
	commands := map[string]func(io.Writer, folder) error{"start": start, "check": check, "hint": hint}
	command := commands[arguments[0]]
	if command == nil || len(arguments) != 2 {
		return errors.New("invalid arguments\n" + usage)
	}
	e, err := find(arguments[1])
	if err != nil {
		return err
	}
	f, err := openFolder(root, e)
	if err != nil {
		return err
	}
	return command(out, f)
}

func find(name string) (exercise, error) {
	i := slices.IndexFunc(exercises, func(e exercise) bool { return e.Rule == name })
	if i >= 0 {
		return exercises[i], nil
	}
	return exercise{}, fmt.Errorf("there is no exercise %q: \"balsa exercise list\" lists all", name)
}

// list prints the exercises in reading order.
func list(out io.Writer, root string) error {
	fmt.Fprint(out, "Each exercise is a copy of balsa's Raft with one bug. Find it and fix it.\n\n")
	solved, next := 0, ""
	for _, e := range exercises {
		f, err := openFolder(root, e)
		if err != nil {
			return err
		}
		_, section, err := f.rule()
		if err != nil {
			return err
		}
		section, _, _ = strings.Cut(section, ",")
		mark := " "
		switch p, err := f.progress(); {
		case err == nil && p.Solved:
			mark = "✓"
			solved++
		case next == "" && err == nil:
			next = "check " + e.Rule
		case next == "":
			next = "start " + e.Rule
		}
		fmt.Fprintf(out, "%s %-20s %-11s %s\n", mark, e.Rule, section, e.Title)
	}
	fmt.Fprintf(out, "\n%d of %d solved.\n", solved, len(exercises))
	if next != "" {
		fmt.Fprintf(out, "Next: balsa exercise %s\n", next)
	}
	return nil
}
