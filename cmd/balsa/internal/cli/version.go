package cli

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// Tag is the version of a release, or empty.
var Tag string

// version returns the version of the module: a tag such as v1.2.0, or the time and the beginning
// of the commit. It is "devel" if this program was built without Git.
func version() string {
	if Tag != "" {
		return Tag
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	return "devel"
}

// commit returns the Git commit from which this program was built, or "".
func commit() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return ""
}

type versionInfo struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func newVersion() *cobra.Command {
	var output outputFormat
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version and its commit",
		Args:  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v := versionInfo{Version: version(), Commit: commit(), Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
			if output == outputJSON {
				return printJSON(cmd.OutOrStdout(), v)
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "balsa %s (commit %s, %s, %s)\n", v.Version, cmp.Or(v.Commit, "unknown"), v.Go, v.Platform)
			return err
		},
	}
	addOutputFlag(cmd.Flags(), &output)
	fromEnvironment(cmd, "")
	return cmd
}
