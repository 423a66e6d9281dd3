package main

import (
	"context"
	"os"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"
)

// wordsBeforeCommand requires one argument per name, and then -- and a command, which may be
// missing unless it is required.
func wordsBeforeCommand(required bool, names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		before := cmd.ArgsLenAtDash()
		switch {
		case before < 0:
			before = len(args)
			if required && before >= len(names) {
				return usageErrorf(cmd, "%s needs a command: write it after --", cmd.CommandPath())
			}
		case before == len(args):
			return usageErrorf(cmd, "there is no command after --")
		}
		if before != len(names) {
			return usageErrorf(cmd, "%s takes %s before the command, got %d; write -- before the command",
				cmd.CommandPath(), strings.Join(names, " and "), before)
		}
		return nil
	}
}

// newProgram returns the program that a command runs for the user, or nil if there are no words.
// It gets the standard streams of the command, and is killed when ctx ends. If it calls balsa,
// that uses the same cluster.
func (c *connection) newProgram(ctx context.Context, cmd *cobra.Command, words []string) (*exec.Cmd, error) {
	if len(words) == 0 {
		return nil, nil
	}
	program := exec.CommandContext(ctx, words[0], words[1:]...)
	program.Stdin, program.Stdout, program.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	program.Env = append(os.Environ(),
		envName("", endpointsFlag)+"="+strings.Join(c.endpoints, ","),
		envName("", certsDirFlag)+"="+c.certsDir,
		envName("", tokenFlag)+"="+c.token)
	return program, program.Err
}
