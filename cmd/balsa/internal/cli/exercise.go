package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
)

const exercisePackage = "./cmd/balsa-exercise"

func newExercise() *cobra.Command {
	var dir, seeds, language string
	var asJSON bool
	var port int
	cmd := &cobra.Command{
		Use:     "exercise [list | start NAME | check NAME | hint NAME | replay NAME | run NAME | torture NAME]",
		Short:   "Write your own Raft, or fix bugs in a copy of the Raft code",
		GroupID: groupLearn,
		Long: `In the exercise your-raft, you write your own Raft, in five stages: in Go, in Python, or in
any other language. In your-store, you add clients and snapshots, in two more stages. Both
run as real processes, too.

Each other exercise is a copy of balsa's Raft code with one bug. You get a description of
the symptom and, in most cases, a short run that shows it. Find the bug and fix it in your own
editor, and let balsa check your solution.

  list           list the exercises, with those that you have solved
  start NAME     write the folder exercises/NAME
  check NAME     check your solution
  hint NAME      print the next hint

For your-raft and your-store:

  replay NAME    repeat the run in which the last check has failed, in pdb or Delve
  run NAME       run your server as three processes, for curl, balsa put and balsa get;
                 type kill 1, start 1, log 1 or quit to control them
  torture NAME   test such a cluster under faults; flags after -- are for balsa torture

This command needs Go, and either a checkout of balsa or its release archive. The folder
exercises is in the root of the checkout, or else in the working directory.

Exit codes:
  0  the solution is correct, or nothing was checked
  1  the solution is not correct yet
  2  invalid usage, or no result`,
		Example: `  balsa exercise
  balsa exercise start your-raft
  balsa exercise start your-raft --language python
  balsa exercise check your-raft --json --seeds 5000-5999
  balsa exercise run your-raft
  balsa exercise torture your-raft -- --duration 5m
  balsa exercise start vote.once
  balsa exercise check vote.once`,
		Args:      cobra.ArbitraryArgs,
		ValidArgs: []string{"list", "start", "check", "hint", "replay", "run", "torture"},
		RunE: func(cmd *cobra.Command, arguments []string) error {
			folder, err := exercisesDir(dir)
			if err != nil {
				return usageErrorf(cmd, "%w", err)
			}
			var tortureFlags []string
			if at := cmd.ArgsLenAtDash(); at > 0 && arguments[0] == "torture" {
				arguments, tortureFlags = arguments[:at], append([]string{"--"}, arguments[at:]...)
			} else if slices.Contains(arguments, "--help") {
				return cmd.Help()
			}
			arguments = append(arguments, "--dir", folder)
			if cmd.Flags().Changed("base-api-port") {
				arguments = append(arguments, "--base-api-port", strconv.Itoa(port))
			}
			if cmd.Flags().Changed("seeds") {
				arguments = append(arguments, "--seeds", seeds)
			}
			if language != "" {
				arguments = append(arguments, "--language", language)
			}
			if asJSON {
				arguments = append(arguments, "--json")
			}
			// For exercise torture, which runs balsa torture.
			program, err := executable()
			if err == nil {
				err = os.Setenv("_BALSA_PROGRAM", program)
			}
			if err != nil {
				return err
			}
			return runFromCheckout(cmd, exercisePackage, append(arguments, tortureFlags...))
		},
	}
	addExercisesDirFlag(cmd, &dir)
	cmd.Flags().StringVar(&seeds, "seeds", "", "`range` of seeds for the random runs of your-raft or your-store, such as 5000-5999")
	cmd.Flags().StringVar(&language, "language", "", "`language` for start your-raft: go, python or other (default: go)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result of check as JSON")
	cmd.Flags().IntVar(&port, "base-api-port", 3001, "API `port` of the first node of run; the others use the next ports; 0 means any free ports")
	return cmd
}

func addExercisesDirFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "dir", "", "`folder` that contains the exercises (default: exercises)")
}

// exercisesDir returns the absolute path of the folder with the user's exercises, which is the
// given one if that is not empty.
func exercisesDir(given string) (string, error) {
	const name = "exercises"
	source, err := findSource(exercisePackage)
	switch {
	case err != nil:
		return "", err
	case source.released: // the user may have changed into the folder of an exercise
		return filepath.Abs(cmp.Or(given, filepath.Join(findUpwards(name+"/go.mod"), name)))
	}
	return filepath.Abs(cmp.Or(given, filepath.Join(source.root, name)))
}
