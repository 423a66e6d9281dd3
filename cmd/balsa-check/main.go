// Command balsa-check tests whether a key-value store is linearizable. It contains balsa
// check and balsa torture --driver, but no server, so CI jobs build it in seconds.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/torture"
	"balsa/cmd/internal/checking"
	"balsa/cmd/internal/duration"
	"balsa/cmd/internal/flagvalue"
)

func main() {
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run runs the program and returns its exit code.
func run(args []string, in io.Reader, out, errs io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process immediately

	root := newRoot()
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errs)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	code := 2
	if errors.Is(err, checking.ErrNotLinearizable) || errors.Is(err, torture.ErrViolated) {
		code = 1
	}
	if flagvalue.FindChoice(args, "output") == "json" {
		_ = checking.PrintJSON(errs, map[string]any{"error": err.Error(), "exit_code": code})
	} else {
		fmt.Fprintln(errs, "balsa-check:", err)
	}
	return code
}

func newRoot() *cobra.Command {
	var output string
	root := checking.NewCheck("balsa-check", &output)
	root.Args = func(_ *cobra.Command, args []string) error {
		if len(args) != 1 {
			return errors.New("want the FILE of a history, or balsa-check torture to test a store (see balsa-check --help)")
		}
		return nil
	}
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return flagvalue.Explain(err) })
	flagvalue.ShortenHelp(root)
	root.AddCommand(newTorture(&output))
	for _, cmd := range append(root.Commands(), root) {
		flagvalue.AddChoice(cmd.Flags(), &output, "output", "format of the result, and of an error on stderr", "text", "json")
		duration.UseIn(cmd.Flags())
		cmd.PreRunE = tidyValues
	}
	root.SetGlobalNormalizationFunc(flagName)
	return root
}

// flagName accepts underscores in place of dashes, as balsa does.
func flagName(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
}

// tidyValues accepts spaces in lists, and ~ in paths.
func tidyValues(cmd *cobra.Command, _ []string) error {
	var given []*pflag.Flag
	cmd.Flags().Visit(func(f *pflag.Flag) {
		given = append(given, f)
		// ExpandPaths rejects a path such as $run.html. Accept it unchanged, because scripts may rely on such names.
		_ = flagvalue.ExpandPaths(f)
	})
	return flagvalue.TrimLists(given)
}

func newTorture(output *string) *cobra.Command {
	t := checking.Torture{Output: output}
	cmd := &cobra.Command{
		Use:   "torture --driver COMMAND",
		Short: "Run a workload on a store and check that it is linearizable",
		Long: `Start the driver once for each client, let the clients read and write, and check that the
responses are linearizable and no write was lost. Drivers are described in docs/drivers.

` + checking.NodeHelp + `

Workloads:
  registers  read, write, compare-and-set and delete
  counters   increment by compare-and-set; the final sum must be correct
  lists      append by compare-and-set; each element must be present exactly once
  mixed      all of these that the store supports, on separate keys

Exit codes:
  0  linearizable, and no write lost
  1  violation found
  2  no result, for example because the store did not respond or a fault was not injected;
     or invalid usage`,
		Example: `  balsa-check torture --driver 'python3 driver.py' --check-driver
  balsa-check torture --node './store --listen {api} --data {dir}' --driver 'python3 driver.py {api1}'
  balsa-check torture --driver 'python3 driver.py' --pause '$(cat server.pid)'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := t.Validate(); err != nil {
				return err
			}
			return t.Run(cmd)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	t.AddFlags(flags)
	flags.DurationVar(&t.Config.Timeout, "timeout", 5*time.Second, "how long to wait for an answer of a driver")
	_ = cmd.MarkFlagRequired("driver") // fails only if there is no such flag
	return cmd
}
