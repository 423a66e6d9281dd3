package cli

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"balsa/cmd/balsa/internal/cli/simreport"
	"balsa/raft/sim"
)

// simSettings are the flags of balsa sim.
type simSettings struct {
	simreport.Simulation
	cmd      *cobra.Command
	seed     optionalSeed
	faults   faultList
	color    colorMode
	scenario string
	hunt     time.Duration
	jobs     int
	output   outputFormat
}

func newSim() *cobra.Command {
	var s simSettings
	cmd := &cobra.Command{
		Use:     "sim",
		Short:   "Simulate a cluster with faults and check Raft's guarantees",
		GroupID: groupLearn,
		Long: `Run balsa's Raft implementation in a simulated cluster, inject faults, and check Raft's
guarantees after every step. At the end all faults stop, and the cluster must recover. The
simulation uses no network, no disk and no real time: a run takes a fraction of a second.

Runs are deterministic: the same flags produce the same run on every machine. Use --record
to save a run as a scenario, a text file that replays independently of the seed. Use
--shrink to reduce a run that violates a guarantee to the actions that cause it. If a short
run in the lab shows the violation, too, the report ends with a link to it: see balsa lab.
The report contains only a few numbers. --output json prints all of them.

Kinds of faults for --faults. A list of names enables exactly these. Names with a leading
+ or - add a fault to those that the seed selects, or remove it.

` + faultHelp() + `
Exit codes:
  0  no violation
  1  a rule was violated
  2  invalid usage`,
		Example: `  balsa sim --seed 17 --nodes 5 --trace
  balsa sim --faults crash,partition --nodes 3
  balsa sim --hunt 10m --nodes 5
  balsa sim --seed 17 --shrink --record short.txt
  balsa sim --scenario short.txt --trace`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s.cmd = cmd
			if err := s.validate(); err != nil {
				return err
			}
			return s.run(cmd.Context())
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.Var(&s.seed, "seed", "`number` that determines the run; with --hunt, the first of many (default random)")
	flags.IntVar(&s.Options.Nodes, "nodes", 0, "`number` of nodes in the initial cluster, 1 to 9; 0 means chosen by the seed")
	flags.IntVar(&s.Options.Servers, "max-nodes", 0, "`number` of nodes in total, including those that may join later; 0 means chosen by the seed")
	flags.IntVar(&s.Options.Ticks, "ticks", 0, "number of `ticks` during which faults occur; 0 means 1500")
	flags.Var(&s.faults, "faults", "`kinds` of faults: all, none, or names separated by commas (default chosen by the seed)")
	flags.BoolVar(&s.Trace, "trace", false, "print every event, with one column per node")
	colorFlag(flags, &s.color, "color", "the trace")
	flags.StringVar(&s.scenario, "scenario", "", "replay the scenario in this `file`; - means standard input")
	flags.StringVar(&s.Record, "record", "", "write the run to this `file` as a scenario; - means standard output")
	flags.BoolVar(&s.Shrink, "shrink", false, "if a guarantee is violated, reduce the run to the actions that cause it")
	flags.DurationVar(&s.hunt, "hunt", 0, "try one seed after another for this long, and stop at the first violation")
	flags.IntVar(&s.jobs, "jobs", runtime.NumCPU(), "`number` of seeds that --hunt runs concurrently")
	addOutputFlag(flags, &s.output)
	fromEnvironment(cmd, "sim")
	return cmd
}

func faultHelp() string {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, name := range sim.KindNames() {
		fmt.Fprintf(table, "  %s\t%s\n", name, sim.KindHelp(name))
	}
	table.Flush()
	return b.String()
}

// validate checks the flags and their combination.
func (s *simSettings) validate() error {
	fresh := s.seed.given || s.Options.Nodes != 0 || s.Options.Servers != 0 || s.Options.Ticks != 0 || s.faults.kinds != nil
	switch {
	case s.scenario != "" && (fresh || s.hunt != 0):
		return usageErrorf(s.cmd, "--scenario determines the whole run: it cannot be combined with --seed, --nodes, --max-nodes, --ticks, --faults or --hunt")
	case s.hunt < 0 || s.jobs < 1:
		return usageErrorf(s.cmd, "--hunt and --jobs must be more than 0")
	case s.hunt > 0 && s.Trace:
		return usageErrorf(s.cmd, "--hunt cannot be combined with --trace: it runs many seeds")
	case s.output == outputJSON && (s.Trace || s.Record == "-"):
		return usageErrorf(s.cmd, "--output json cannot be combined with --trace or --record -: use --record FILE")
	case s.Trace && s.Record == "-":
		return usageErrorf(s.cmd, "--trace and --record - both write to standard output")
	}
	if !s.seed.given {
		s.seed.value = rand.Uint64() >> 1
	}
	s.Options.Seed, s.Options.Kinds = s.seed.value, s.faults.kinds
	if err := s.Options.Validate(); err != nil {
		return usageErrorf(s.cmd, "%w", err)
	}
	return nil
}

func (s *simSettings) run(ctx context.Context) error {
	s.Out, s.Errs = s.cmd.OutOrStdout(), s.cmd.ErrOrStderr()
	s.JSON, s.Color = s.output == outputJSON, colored(s.color, s.Out)
	s.Progress = func(ctx context.Context, line func() string) { showProgress(ctx, s.Errs, line) }
	switch {
	case s.hunt > 0:
		return s.RunHunt(ctx, s.hunt, s.jobs)
	case s.scenario != "":
		scenario, err := readScenario(s.scenario, s.cmd.InOrStdin())
		if err != nil {
			return usageErrorf(s.cmd, "--scenario %s: %w", s.scenario, err)
		}
		return s.RunScenario(ctx, s.scenario, scenario)
	}
	return s.RunSeed(ctx)
}

func readScenario(path string, in io.Reader) (sim.Scenario, error) {
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return sim.Scenario{}, err
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(in, sim.MaxScenarioBytes+1))
	if err != nil {
		return sim.Scenario{}, err
	}
	return sim.ParseScenario(text)
}

// optionalSeed is a flag value for a seed. Zero is a valid seed, so given records whether
// the flag was set.
type optionalSeed struct {
	value uint64
	given bool
}

func (s *optionalSeed) Type() string { return "number" }

func (s *optionalSeed) String() string {
	if !s.given {
		return ""
	}
	return strconv.FormatUint(s.value, 10)
}

func (s *optionalSeed) Set(text string) error {
	v, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return fmt.Errorf("invalid seed %q: want a number from 0 to %d", text, uint64(1<<64-1))
	}
	s.value, s.given = v, true
	return nil
}

// faultList is a flag value: kinds of faults.
type faultList struct{ kinds map[string]bool }

func (f *faultList) Type() string   { return "kinds" }
func (f *faultList) String() string { return sim.FormatKinds(f.kinds) }

func (f *faultList) Set(text string) error {
	kinds, err := sim.ParseKinds(text)
	if err == nil {
		f.kinds = kinds
	}
	return err
}
