package cli

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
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
		job, err := c.newProgram(cmd, []string{os.Args[0]})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(job.Environ(), envName("", f.Name)+"="+value) {
			t.Errorf("a job does not get --%s", f.Name)
		}
		line := c.command("status")
		if isSecret := f.Name == tokenFlag; strings.Contains(line, "--"+f.Name+" ") == isSecret {
			t.Errorf("with --%s, the suggested command is: %s", f.Name, line)
		}
	})
}
