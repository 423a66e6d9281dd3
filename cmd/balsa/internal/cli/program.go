package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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
// It gets the standard streams of this process.
func newProgram(cmd *cobra.Command, words []string) (*exec.Cmd, error) {
	if len(words) == 0 {
		return nil, nil
	}
	path, err := exec.LookPath(words[0])
	if err != nil && !errors.Is(err, exec.ErrDot) { // the user's shell would run it, too
		return nil, err
	}
	root := cmd.Root() // its streams do not escape control characters
	return &exec.Cmd{Path: path, Args: words, Stdin: root.InOrStdin(), Stdout: root.OutOrStdout(), Stderr: root.ErrOrStderr()}, nil
}

// parentClusterVariable names the cluster of the command that runs a job, as ID@ENDPOINTS. Unlike
// --cluster-id, it allows a restored cluster, and does not apply to other endpoints.
const parentClusterVariable = envPrefix + "PARENT_CLUSTER"

// parentCluster returns the ID of the cluster that this command inherits, or "".
func (c *connection) parentCluster() string {
	id, list, _ := strings.Cut(os.Getenv(parentClusterVariable), "@")
	inherited := strings.Split(list, ",")
	if slices.ContainsFunc(c.endpoints, func(endpoint string) bool { return !slices.Contains(inherited, endpoint) }) {
		return ""
	}
	return id
}

// jobEnvironment lets a program that calls balsa use the same cluster. Call it after a node has responded.
func (c *connection) jobEnvironment() []string {
	endpoints := strings.Join(c.endpoints, ",")
	token := c.token
	if c.tokenFile != "" {
		token = "" // it can be replaced
	}
	env := append(os.Environ(),
		envName("", endpointsFlag)+"="+endpoints,
		parentClusterVariable+"="+c.opened.ClusterID()+"@"+endpoints,
		envName("", clusterIDFlag)+"="+c.clusterID,
		envName("", tokenFlag)+"="+token,
		envName("", clientTokenFileFlag)+"="+absolute(c.tokenFile))
	for _, f := range certificateFlags(c.certificates) {
		env = append(env, envName("", f.name)+"="+absolute(f.path))
	}
	return env
}

// absolute returns a path that stays valid if the program changes its directory. "" stays empty.
func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil && path != "" {
		return full
	}
	return path
}
