package main

import "github.com/spf13/cobra"

func newExercise() *cobra.Command {
	return &cobra.Command{
		Use:     "exercise [list | start NAME | check NAME | hint NAME]",
		Short:   "Find and fix bugs in a copy of the Raft code",
		GroupID: groupLearn,
		Long: `Each exercise is a copy of balsa's Raft code with one bug. You get a description of the
symptom and, in most cases, a short run that shows it. Find the bug and fix it in your own
editor, and let balsa check your solution.

  list         list the exercises, with those that you have solved
  start NAME   write the folder exercises/NAME
  check NAME   check your solution
  hint NAME    print a hint; there are three

Run this command in a checkout of balsa.

Exit codes:
  0  the solution is correct, or nothing was checked
  1  the solution is not correct yet
  2  invalid usage`,
		Example: `  balsa exercise
  balsa exercise start vote.once
  balsa exercise check vote.once`,
		Args:      cobra.ArbitraryArgs,
		ValidArgs: []string{"list", "start", "check", "hint"},
		RunE: func(cmd *cobra.Command, arguments []string) error {
			return runFromCheckout(cmd, "./cmd/balsa-exercise", arguments)
		},
	}
}
