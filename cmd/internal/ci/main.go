// Command ci does the parts of .ci/run that need to read Go source or the output of go test.
//
//	ci plan DIRECTORY...             prints the tests that differ above the first level (plan.go)
//	ci skips LEVEL PROGRAM... <JSON  lists the tests that did not run (skips.go)
package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) >= 2 && args[0] == "plan":
		return printPlan(os.Stdout, args[1:])
	case len(args) >= 2 && args[0] == "skips":
		return reportSkips(os.Stdout, os.Stdin, args[1], args[2:])
	}
	return errors.New("usage: ci plan DIRECTORY..., or ci skips LEVEL PROGRAM... with the output of go test -json as input")
}
