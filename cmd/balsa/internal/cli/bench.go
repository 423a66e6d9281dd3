package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/balsa/internal/cli/bench"
	"balsa/cmd/internal/flagvalue"
)

const (
	targetLeader = "leader"
	targetAny    = "any"
)

// benchCommand contains the flags of balsa bench. It is the [bench.Cluster] of its benchmark.
type benchCommand struct {
	bench.Benchmark
	cmd        *cobra.Command
	connection connection
	target     string
	valueSize  byteSize
}

func newBench() *cobra.Command {
	var (
		b           = benchCommand{valueSize: 128}
		output      outputFormat
		connections []int
	)
	cmd := &cobra.Command{
		Use:        "bench",
		SuggestFor: []string{"benchmark"},
		Short:      "Benchmark a cluster",
		GroupID:    groupClient,
		Long: `Measure the throughput and latency of a cluster through its HTTP API. Each connection
stands for a client that sends an operation, waits for its result and sends the next one.
With several values for --connections, the benchmark runs once for each and prints a row per
run.

All clients are in one program, so they share requests: operations that begin while a request
is in flight are sent together. With --single-requests, each operation has a request of its
own, as if the clients were separate programs.

Failed reads are retried until --timeout, and so are writes that certainly had no effect.
The latency of a request includes its retries.

The benchmark writes to keys that begin with "bench-" and does not delete them.

The columns fsyncs and fsyncs/write show how often the leader synced its log or the log's tail
marker to disk. It syncs both at the same time, unless the entries are large.
Concurrent writes share fsyncs.`,
		Example: `  balsa bench --connections 1,16,64
  balsa bench --connections 64 --read-ratio 0.9 --target any --output json`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := b.validate(connections); err != nil {
				return err
			}
			b.Cluster, b.ValueSize = &b, int(b.valueSize)
			if b.target == targetAny {
				b.Endpoints = b.connection.endpoints
			}
			report := bench.Report{Target: b.target, ValueSize: b.ValueSize, Keys: b.Keys, ReadRatio: b.ReadRatio}
			rows := bench.Table{Out: cmd.OutOrStdout()}
			for _, n := range connections {
				run, err := b.Run(cmd.Context(), n)
				if err != nil {
					return err
				}
				if output == outputText {
					rows.Add(run)
				}
				report.Runs = append(report.Runs, run)
			}
			if output == outputText {
				return rows.Err()
			}
			return printJSON(cmd.OutOrStdout(), report)
		},
	}
	b.cmd = cmd
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.IntSliceVar(&connections, "connections", []int{16}, "`numbers` of concurrent connections, one run for each")
	flags.DurationVar(&b.Duration, "duration", 10*time.Second, "how long to measure in each run")
	flags.Int64Var(&b.Requests, "requests", 0, "end a run early after this `number` of requests; 0 means no limit")
	flags.DurationVar(&b.Warmup, "warmup", time.Second, "how long to send requests before measuring")
	flags.Var(&b.valueSize, "value-size", "size of the values")
	flags.IntVar(&b.Keys, "keys", 10000, "`number` of different keys")
	flags.Float64Var(&b.ReadRatio, "read-ratio", 0, "`fraction` of requests that are linearizable reads, 0 to 1; the others are writes")
	flagvalue.AddChoice(flags, &b.target, "target", "which nodes receive the requests: only the leader, or any (all endpoints in turn)", targetLeader, targetAny)
	flags.BoolVar(&b.connection.singleRequests, "single-requests", false, "send each operation in a request of its own")
	b.connection.addFlags(flags)
	addOutputFlag(flags, &output)
	fromEnvironment(cmd, "bench")
	return cmd
}

func (b *benchCommand) validate(connections []int) error {
	switch {
	case len(connections) == 0 || slices.Min(connections) < 1 || slices.Max(connections) > 10000:
		return usageErrorf(b.cmd, "invalid --connections %v: want numbers from 1 to 10000", connections)
	case b.Keys < 1:
		return usageErrorf(b.cmd, "invalid --keys %d: want at least 1", b.Keys)
	case b.ReadRatio < 0 || b.ReadRatio > 1:
		return usageErrorf(b.cmd, "invalid --read-ratio %v: want 0 to 1", b.ReadRatio)
	case b.Duration <= 0 || b.Requests < 0 || b.Warmup < 0:
		return usageErrorf(b.cmd, "--duration must be more than 0, --requests and --warmup not negative")
	}
	return nil
}

func (b *benchCommand) Open(addr string) (*client.Client, error) {
	return b.connection.openAt(b.cmd, addr)
}

func (b *benchCommand) Explain(err error) error { return b.connection.withAdvice(err) }

func (b *benchCommand) Leader(ctx context.Context) (uint64, string, error) {
	c, err := b.connection.open(b.cmd)
	if err != nil {
		return 0, "", err
	}
	defer c.Close()
	status, err := c.Status(ctx)
	if err != nil {
		return 0, "", b.connection.withAdvice(err)
	}
	i := slices.IndexFunc(status.Members, func(m wire.Member) bool { return m.Role == wire.RoleLeader })
	if i < 0 || status.Members[i].APIAddr == "" {
		return 0, "", outageError(fmt.Sprintf("node %d does not know a leader: %s; run %s to see what to do",
			status.NodeID, status.Message, b.connection.command("status")))
	}
	return status.LeaderID, status.Members[i].APIAddr, nil
}
