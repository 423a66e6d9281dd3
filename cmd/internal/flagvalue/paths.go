package flagvalue

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/pflag"
)

// ExpandPaths replaces ~ in the flags whose help calls their value a file or a directory. No shell
// does that in a configuration file, in a unit of systemd, or in --data-dir=~/balsa.
func ExpandPaths(flags ...*pflag.Flag) error {
	for _, f := range flags {
		if kind, _ := pflag.UnquoteUsage(f); kind != "file" && kind != "directory" || f.Value.Type() != "string" {
			continue
		}
		path, err := expandPath(f.Value.String())
		if err == nil {
			err = f.Value.Set(path)
		}
		if err != nil {
			return fmt.Errorf("--%s %s: %w", f.Name, f.Value, err)
		}
	}
	return nil
}

// unexpanded matches a path with ~user or with a variable: $HOME, ${HOME} or %APPDATA%.
var unexpanded = regexp.MustCompile(`^~|(^|[/\\])\$\w|\$[{(]|(^|[/\\])%\w+%`)

// expandPath leaves a path as it is if it exists. Earlier releases created a directory called ~,
// and a node that looked for its data elsewhere would start a new cluster.
func expandPath(path string) (string, error) {
	if _, err := os.Lstat(path); err == nil {
		return path, nil
	}
	rest, inHome := strings.CutPrefix(path, "~")
	if inHome = inHome && (rest == "" || os.IsPathSeparator(rest[0])); !inHome {
		rest = path
	}
	if unexpanded.MatchString(rest) {
		return "", errors.New("variables and ~user are not replaced here: write the whole path")
	}
	if !inHome {
		return path, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("%w: write the whole path in place of ~", err)
	}
	return filepath.Join(home, rest), nil
}
