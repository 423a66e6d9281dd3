package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/client"
)

func TestJobsAndSuggestedCommandsUseTheSameCluster(t *testing.T) {
	var flags connection
	all := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.addFlags(all)
	all.VisitAll(func(f *pflag.Flag) {
		if f.Name == timeoutFlag { // it selects no cluster
			return
		}
		var c connection
		cmd := new(cobra.Command)
		c.addFlags(cmd.Flags())
		value := absolute("given")
		if err := cmd.Flags().Set(f.Name, value); err != nil {
			t.Fatal(err)
		}
		c.opened = new(client.Client)
		if !slices.Contains(c.jobEnvironment(), envName("", f.Name)+"="+value) {
			t.Errorf("a job does not get --%s", f.Name)
		}
		line := c.command("status")
		if isSecret := f.Name == tokenFlag; strings.Contains(line, "--"+f.Name+" ") == isSecret {
			t.Errorf("with --%s, the suggested command is: %s", f.Name, line)
		}
	})
}
