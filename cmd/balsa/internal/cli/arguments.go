package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/cmd/internal/flagvalue"
)

// commandFirst returns arguments that begin with a command. If they begin with flags, it moves the
// command before them, or adds serve, so that "balsa --id 1 ..." starts a node.
func commandFirst(root *cobra.Command, args []string) []string {
	if len(args) == 0 || !strings.HasPrefix(args[0], "-") || slices.Contains([]string{"-h", "--help", "-v", "--version"}, args[0]) {
		return args
	}
	for i := 1; i < len(args) && args[i-1] != "--"; i++ {
		isCommand := slices.ContainsFunc(root.Commands(), func(c *cobra.Command) bool { return c.Name() == args[i] || c.HasAlias(args[i]) })
		if isCommand && !takesValue(root, args[i-1], args[i]) {
			return slices.Concat(args[i:i+1], args[:i], args[i+1:])
		}
	}
	return append([]string{"serve"}, args...)
}

// takesValue reports whether an argument is a flag whose value is the next one, which is also the name
// of a command, as in "balsa --data-dir backup".
func takesValue(root *cobra.Command, arg, command string) bool {
	name, isFlag := strings.CutPrefix(arg, "--")
	if !isFlag || strings.Contains(name, "=") {
		return false
	}
	named, _, _ := root.Find([]string{command})
	for _, c := range append([]*cobra.Command{named}, root.Commands()...) {
		if f := c.Flags().Lookup(name); f != nil {
			return f.NoOptDefVal == ""
		}
	}
	return false
}

// flagError adds what the user has probably meant to the error about a flag.
func flagError(cmd *cobra.Command, err error) error {
	if e, ok := errors.AsType[*pflag.NotExistError](err); ok {
		switch {
		case e.GetSpecifiedName() == "prefix": // as in etcdctl get
			return usageErrorf(cmd, "%w; to list keys by their prefix, run: balsa list PREFIX", err)
		case e.GetSpecifiedName() == "token-file" && cmd.Flags().Lookup(clientTokenFileFlag) != nil:
			return usageErrorf(cmd, "%w; a client reads its token from --%s", err, clientTokenFileFlag)
		case cmd.Name() == "serve":
			return usageErrorf(cmd, "%w; %s", err, seeChangelog)
		case e.GetSpecifiedShortnames() != "" && cmd.GroupID == groupClient:
			return usageErrorf(cmd, "%w; if that is not meant as a flag, write all flags first, then --, then the rest, as in: balsa put -- n -5", err)
		}
	}
	return usageErrorf(cmd, "%w", flagvalue.Explain(err))
}
