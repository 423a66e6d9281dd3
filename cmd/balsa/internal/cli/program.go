package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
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
// It gets the standard streams of this process. If it calls balsa, that uses the same cluster.
func (c *connection) newProgram(cmd *cobra.Command, words []string) (*exec.Cmd, error) {
	if len(words) == 0 {
		return nil, nil
	}
	path, err := exec.LookPath(words[0])
	if err != nil && !errors.Is(err, exec.ErrDot) { // the user's shell would run it, too
		return nil, err
	}
	root := cmd.Root() // its streams do not escape control characters
	program := &exec.Cmd{Path: path, Args: words, Stdin: root.InOrStdin(), Stdout: root.OutOrStdout(), Stderr: root.ErrOrStderr()}
	token := c.token
	if c.tokenFile != "" {
		token = "" // it can be replaced
	}
	program.Env = append(os.Environ(),
		envName("", endpointsFlag)+"="+strings.Join(c.endpoints, ","),
		envName("", clusterIDFlag)+"="+c.clusterID,
		envName("", tokenFlag)+"="+token,
		envName("", clientTokenFileFlag)+"="+absolute(c.tokenFile))
	for _, f := range certificateFlags(c.certificates) {
		program.Env = append(program.Env, envName("", f.name)+"="+absolute(f.path))
	}
	return program, nil
}

// absolute returns a path that stays valid if the program changes its directory. "" stays empty.
func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil && path != "" {
		return full
	}
	return path
}
