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
	if inHome {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("%w: write the whole path in place of ~", err)
		}
		path = filepath.Join(home, rest)
	}
	if found := leftover.FindString(missingPart(path)); found != "" {
		return "", fmt.Errorf("the path contains %#q, probably from a file of settings: "+
			"remove that, or create the path first if it really has this name", found)
	}
	return path, nil
}

// leftover matches what a shell would have removed from a line such as DIR="/data" # comment, but Docker's
// --env-file and similar readers keep: quotes, spaces at either end, a comment, a semicolon, a carriage return.
var leftover = regexp.MustCompile(`^["'“”‘’=\pZ]|["'“”‘’;\pZ]$| #(\D|$)|\p{Cc}|\x{feff}`)

// missingPart returns the end of a path that does not exist yet. The directories before it can have any name.
func missingPart(path string) string {
	for end := len(path); end > 0; end-- {
		if end < len(path) && !os.IsPathSeparator(path[end-1]) {
			continue
		}
		if _, err := os.Lstat(path[:end]); err == nil {
			return path[end:]
		}
	}
	return path
}
