package checking

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/torture"
	"balsa/cmd/internal/english"
	"balsa/kv/history"
	"balsa/kv/history/timeline"
)

// Torture is a command that runs a workload and checks the result. Without a driver, the
// caller sets the addresses of the nodes before Run.
type Torture struct {
	Config torture.Config
	// Output is the value of the flag --output: "text" or "json".
	Output *string
	// Progress shows a changing line until the context ends. It may be nil.
	Progress func(context.Context, func() string)
	// Duration is how long the workload runs.
	Duration time.Duration
	// Remedy says what to do if no operation succeeds. It may be empty.
	Remedy string

	cmd         *cobra.Command
	flags       *pflag.FlagSet
	checkDriver bool // only test the driver
	pause, kill []string
	copies      int // of the only --node
	record      string
	visualize   string
	ci          ciReport
}

const (
	defaultDuration      = 30 * time.Second
	defaultFaultInterval = 10 * time.Second
	// defaultPatience is the default of --failover-timeout and --recovery-timeout.
	defaultPatience = 30 * time.Second
	// maxCopies limits --nodes, so that a typo does not start thousands of processes.
	maxCopies = 20
	// defaultReport is the beginning of the names of the files that a run leaves.
	defaultReport = "balsa-torture"
)

// NodeHelp describes --node for the help of a command.
const NodeHelp = `With --node, the command starts the nodes itself. It kills, pauses and isolates them, keeps
their logs, and ends them. The commands of --node, --setup, --driver and --nemesis can contain:
  {id}       the number of the node, from 1
  {dir}      a directory for its data, empty at the first start
  {api}      a free address for its clients, such as 127.0.0.1:24002
  {rpc}      another one, for the other nodes; {gossip} is a third
  {proxy}    a proxy in front of {rpc}; partitions need nodes that reach each other there
  {api2}     the same for node 2; {api.port} and {api2.port} are only the port
For a second TCP port between the nodes, {gossip-proxy} is a proxy in front of {gossip}.
Outside --node, use the forms with a number. If a node has no {rpc}, its {proxy} leads to {api}.
${name} and { name } stay as they are. The nodes' logs are named after --visualize or --record.
kill-all and power wait for each restart; if that takes too long, lower --clients.`

// AddFlags adds the flags that do not depend on the kind of store.
func (t *Torture) AddFlags(flags *pflag.FlagSet) {
	flags.DurationVar(&t.Duration, "duration", defaultDuration, fmt.Sprintf("how long to run the workload; by default also until each fault of --node was injected, and on a slow machine until %d operations have succeeded", enoughOperations))
	flags.StringVar(&t.Config.Workload, "workload", "mixed", "`name` of the workload, see above")
	flags.IntVar(&t.Config.Clients, "clients", 16, "`number` of concurrent clients")
	flags.IntVar(&t.Config.Keys, "keys", 5, "`number` of keys in use at the same time; fewer keys mean more conflicts between clients")
	flags.IntVar(&t.Config.MaxPerSecond, "rate", 0, "maximum `number` of operations per second; 0 means unlimited")
	flags.Uint64Var(&t.Config.Seed, "seed", 0, "`number` that determines the random choices of the clients (default random)")
	flags.StringVar(&t.record, "record", "", "`file` to write the history to; - means stdout")
	flags.StringVar(&t.visualize, "visualize", "", "`file` to write an HTML timeline to, or - for stdout; written in any case unless the run passes")
	flags.StringVar(&t.Config.Driver, "driver", "", "shell `command` that translates the requests, to test a store other than balsa")
	flags.BoolVar(&t.checkDriver, "check-driver", false, "only send a few requests to the --driver, and show its answers")
	flags.StringArrayVar(&t.Config.Nodes, "node", nil, "shell `command` that runs a node in the foreground, to start it and inject faults; can be repeated")
	flags.IntVar(&t.copies, "nodes", 0, "`number` of nodes that run the same --node command")
	flags.StringVar(&t.Config.Setup, "setup", "", "shell `command` that prepares the store before the first request; repeated until it has succeeded once")
	flags.StringSliceVar(&t.Config.Faults, "faults", nil, "`kinds` of faults for --node: kill, kill-all, pause, pause-all, partition (the default, as far as possible); cut-link, one-way, slow-link, power; all, or none")
	flags.StringArrayVar(&t.Config.Nemesis, "nemesis", nil, "shell `command` that injects a fault until its standard input ends; can be repeated; the summary numbers these first, then --pause and --kill")
	flags.StringArrayVar(&t.pause, "pause", nil, "`ID` of a process to pause and resume, or a shell expression such as '$(cat server.pid)'")
	flags.StringArrayVar(&t.kill, "kill", nil, "`ID` of a process to kill, or a shell expression; something else must restart it")
	flags.DurationVar(&t.Config.FaultInterval, "fault-interval", defaultFaultInterval, fmt.Sprintf("time from one fault to the next, %v with --node; each lasts half of it", torture.NodeFaultInterval))
	flags.DurationVar(&t.Config.FailoverTimeout, "failover-timeout", defaultPatience, "with --node, how long a fault lasts at most while no other node has taken over")
	flags.DurationVar(&t.Config.RecoveryTimeout, "recovery-timeout", defaultPatience, "how long the store may take to work at the start, after a fault and at the end")
	t.ci.addFlags(flags)
	t.flags = flags
}

// Validate returns an error if a flag has an invalid value.
func (t *Torture) Validate() error {
	if t.Duration <= 0 || t.Config.Clients < 1 || t.Config.Keys < 1 || t.Config.MaxPerSecond < 0 || t.Config.FaultInterval <= 0 {
		return errors.New("--duration, --clients, --keys and --fault-interval must be more than 0, --rate not negative")
	}
	if t.Config.FailoverTimeout <= 0 || t.Config.RecoveryTimeout <= 0 {
		return errors.New("--failover-timeout and --recovery-timeout must be more than 0")
	}
	if err := t.applyNodes(); err != nil {
		return err
	}
	known := torture.Workloads()
	if t.Config.Driver != "" {
		known = torture.DriverWorkloads()
	}
	if !slices.Contains(known, t.Config.Workload) {
		return fmt.Errorf("invalid --workload %q: want one of %s", t.Config.Workload, strings.Join(known, ", "))
	}
	if faults := len(t.Config.Nemesis) + len(t.pause) + len(t.kill); faults > 0 && t.Duration <= t.Config.FaultInterval/2 {
		return fmt.Errorf("--duration %v is too short for a fault: want more than half of --fault-interval %v", t.Duration, t.Config.FaultInterval)
	}
	if t.checkDriver && t.Config.Driver == "" {
		return errors.New("--check-driver needs --driver")
	}
	return nil
}

// applyNodes applies --nodes, and the default that depends on --node.
func (t *Torture) applyNodes() error {
	if t.copies != 0 || t.flags.Changed("nodes") {
		if len(t.Config.Nodes) != 1 || t.copies < 1 || t.copies > maxCopies {
			return fmt.Errorf("--nodes needs exactly one --node, and a number from 1 to %d", maxCopies)
		}
		t.Config.Nodes = slices.Repeat(t.Config.Nodes, t.copies)
	}
	if slices.ContainsFunc(t.Config.Nodes, func(command string) bool { return strings.TrimSpace(command) == "" }) {
		return errors.New("--node is empty: want the command that runs a node")
	}
	if t.isDefaultWithNodes("fault-interval") {
		t.Config.FaultInterval = torture.NodeFaultInterval
	}
	return nil
}

// isDefaultWithNodes reports whether there is a --node, and a flag has its default.
func (t *Torture) isDefaultWithNodes(name string) bool {
	return len(t.Config.Nodes) > 0 && t.isDefault(name)
}

// isDefault reports whether neither an argument nor a variable has changed a flag.
func (t *Torture) isDefault(name string) bool {
	f := t.flags.Lookup(name)
	return !f.Changed && f.Value.String() == f.DefValue
}

// Run runs the workload, and prints the result. Call Validate first.
func (t *Torture) Run(cmd *cobra.Command) error {
	t.cmd = cmd
	return t.ci.run(cmd, t.Config.Workload, t.run, t.record, t.visualize)
}

func (t *Torture) run() (err error) {
	t.Config.LogPrefix = logPrefix(cmp.Or(t.visualize, t.record))
	if *t.Output == outputText {
		t.Config.Logger = slog.New(slog.NewTextHandler(t.cmd.ErrOrStderr(), nil))
	}
	if t.checkDriver {
		return t.showDriver()
	}
	for _, id := range t.pause {
		t.Config.Nemesis = append(t.Config.Nemesis, torture.PauseCommand(id))
	}
	for _, id := range t.kill {
		t.Config.Nemesis = append(t.Config.Nemesis, torture.KillCommand(id))
	}
	if t.isDefault("seed") {
		t.Config.Seed = rand.Uint64()
	}
	if t.record != "" {
		file, err := t.ci.create(t.record)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, file.Close()) }()
		t.Config.Record = file
	}
	if *t.Output == outputText {
		fmt.Fprintf(t.cmd.OutOrStdout(), "%s %s\n", english.Count(t.Config.Clients, "client"), t.describeTarget())
	}
	run, err := torture.Start(t.cmd.Context(), t.Config)
	if err != nil {
		return err
	}
	// The last fault begins after half of its interval.
	needed := time.Duration(run.FaultsLeft()) * t.Config.FaultInterval
	fits := t.Duration > needed-t.Config.FaultInterval/2 || t.isDefaultWithNodes("duration")
	if !fits && t.Config.Logger != nil {
		t.Config.Logger.Warn("the run cannot pass, because --duration ends before the last fault", "needed", needed)
	}
	end := t.ending(fits)
	began := time.Now()
	t.wait(run, &end)
	ran, interrupted := time.Since(began), t.cmd.Context().Err() != nil
	// After an interrupt, the operations so far are still checked. A second interrupt ends
	// the process.
	report := run.Stop(context.WithoutCancel(t.cmd.Context()))
	if end.lacksWork {
		report.Reservations = append(report.Reservations, "too few operations succeeded to find rare bugs: use a longer --duration")
	}
	t.ci.reservations = report.Reservations
	if interrupted {
		report.Inconclusive = append(report.Inconclusive, fmt.Sprintf("interrupted after %v of %v", ran.Round(time.Second), t.Duration))
	}
	return t.report(report)
}

// logPrefix returns the beginning of the paths of the nodes' logs. They are next to the report,
// unless that is a stream or a device, such as /dev/null or the /dev/fd/63 of a shell's >(command).
func logPrefix(report string) string {
	full, _ := filepath.Abs(report)
	isIn := func(dir string) bool { return strings.HasPrefix(full, dir+"/") }
	if report == "" || report == standardOutput || isIn("/proc") || isIn("/dev") && !isIn("/dev/shm") {
		return defaultReport
	}
	return strings.TrimSuffix(report, filepath.Ext(report))
}

func (t *Torture) describeTarget() string {
	switch nodes := english.Count(len(t.Config.Nodes), "node"); {
	case t.isDefaultWithNodes("duration"):
		return fmt.Sprintf("on %s for %v, and until each fault was injected; logs: %s.node*.log", nodes, t.Duration, t.Config.LogPrefix)
	case len(t.Config.Nodes) > 0:
		return fmt.Sprintf("on %s for %v; logs: %s.node*.log", nodes, t.Duration, t.Config.LogPrefix)
	case t.Config.Driver != "":
		return fmt.Sprintf("for %v: %s", t.Duration, t.Config.Driver)
	}
	return fmt.Sprintf("on %s for %v: %s", english.Count(len(t.Config.Addresses), "node"), t.Duration, strings.Join(t.Config.Addresses, ", "))
}

// showDriver tests the driver and prints its answers.
func (t *Torture) showDriver() error {
	out := t.cmd.OutOrStdout()
	report, err := t.Config.CheckDriver(t.cmd.Context(), out, printableWriter{t.cmd.ErrOrStderr()})
	if err != nil {
		return err
	}
	for _, kind := range slices.Sorted(maps.Keys(report.Unsupported)) {
		fmt.Fprintf(out, "The store does not support %s.\n", kind)
	}
	if c, ok := report.Verdict.Contradiction(explainTimeout); ok {
		fmt.Fprintln(out, c.Describe(nil))
		return errors.New("wrong answers, without faults and concurrent requests: correct the driver, or the store")
	}
	fmt.Fprintln(out, "The driver works.")
	return nil
}

// wait returns when the run has reached its end, the user interrupts the command, or a violation
// was found.
func (t *Torture) wait(run *torture.Run, end *ending) {
	ctx, stop := context.WithCancel(t.cmd.Context())
	defer stop()
	timeIsUp, isLate := time.After(t.Duration), false
	shown := make(chan struct{})
	go func() {
		defer close(shown)
		if t.Progress != nil {
			begun := time.Now()
			t.Progress(ctx, func() string { return describeProgress(run.Progress(), time.Since(begun)) })
		}
	}()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-run.Done():
			stop()
		case <-timeIsUp:
			isLate = true
		case <-ticker.C:
			if errors.Is(run.Progress().Err(), torture.ErrViolated) {
				stop()
			}
		}
		if stats := run.Load(); isLate && end.isReached(time.Now(), run.FaultsLeft(), stats.OK+stats.Conflicts) {
			stop()
		}
	}
	<-shown
}

func describeProgress(r torture.Report, elapsed time.Duration) string {
	return fmt.Sprintf("%v: operations: %d, %.0f per second, %d failed, %d unknown; leaders: %d, longest gap %v",
		elapsed.Round(time.Second), r.Operations, float64(r.Operations)/elapsed.Seconds(), r.Failed, r.Unknown,
		r.Leaders, r.LongestGap.Round(time.Millisecond))
}

// report prints the result and writes the timeline.
func (t *Torture) report(r torture.Report) error {
	result, out := r.Err(), t.cmd.OutOrStdout()
	if *t.Output == outputText {
		fmt.Fprintln(out, r)
	}
	for _, short := range []error{torture.ErrViolated, torture.ErrInconclusive} {
		if errors.Is(result, short) {
			result = short // the details have been printed
		}
	}
	if errors.Is(result, torture.ErrViolated) && t.Config.Driver != "" && (r.Faults == nil || r.Faults.Injected == 0) {
		result = fmt.Errorf("%w, or the driver is wrong: this run has injected no fault, so check the driver first, "+
			"with --check-driver and against the operations above", result)
	}
	if r.OK == 0 && t.Remedy != "" {
		result = fmt.Errorf("%w; %s", result, t.Remedy)
	}
	// After an interrupt, the user still wants the explanation. A second one ends the process.
	c, _ := r.Verdict.Contradiction(explainTimeout)
	if *t.Output == outputJSON {
		if err := printWithContradiction(out, r, c); err != nil {
			return errors.Join(result, err) // a violation keeps its exit code
		}
	}
	if result != nil && len(r.History.Operations) > 0 {
		if err := t.explain(r, c); err != nil {
			return errors.Join(result, err)
		}
	}
	if t.visualize == "" {
		return result
	}
	summary := append(slices.Concat(r.Violations, r.Inconclusive), r.Verdict.String())[0]
	if err := t.ci.write(t.visualize, func(w io.Writer) error { return timeline.Write(w, summary, r.History, c) }); err != nil {
		return errors.Join(result, err)
	}
	if *t.Output == outputText {
		fmt.Fprintf(out, "The timeline is in %s.\n", fileName(t.visualize))
	}
	return result
}

// printWithContradiction prints the report as JSON, with the same field "contradiction" as check.
func printWithContradiction(w io.Writer, r torture.Report, c history.Contradiction) error {
	if len(c.Operations) == 0 {
		return PrintJSON(w, r)
	}
	// A struct that embeds the report would inherit its MarshalJSON.
	report, reportErr := json.Marshal(r)
	field, fieldErr := json.Marshal(c)
	if err := errors.Join(reportErr, fieldErr); err != nil {
		return err
	}
	return PrintJSON(w, json.RawMessage(fmt.Appendf(report[:len(report)-1], `,"contradiction":%s}`, field)))
}

// explain prints the operations that contradict each other, if any. It also saves the
// history of the affected key and a timeline, even without --record and --visualize: the
// problem may have taken hours to find and may never occur again.
func (t *Torture) explain(r torture.Report, c history.Contradiction) error {
	t.visualize = cmp.Or(t.visualize, defaultReport+".html")
	extent := ""
	if t.record == "" {
		t.record = defaultReport + ".jsonl"
		extent = fmt.Sprintf(" It has only %s; --record saves all.", english.Count(len(r.History.Operations), "operation"))
		if err := t.ci.write(t.record, func(w io.Writer) error { return history.Write(w, r.History) }); err != nil {
			return err
		}
	}
	if *t.Output != outputText {
		return nil
	}
	_, err := fmt.Fprintf(t.cmd.OutOrStdout(), "%s\nThe history is in %s.%s\n", c.Describe(r.History.Events), fileName(t.record), extent)
	return err
}
