package flagvalue

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ShortenHelp makes the help of all commands show a boolean flag as --secure, instead of pflag's --secure[=true|false].
func ShortenHelp(root *cobra.Command) {
	usage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "bool" {
				f.Value = struct{ pflag.Value }{f.Value} // hides the method IsBoolFlag
			}
		})
		return usage(cmd)
	})
}
