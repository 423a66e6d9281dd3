package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// row is a row of the table: a comparison of balsa with another system.
type row struct {
	name  string
	load  load
	balsa subject
	other subject
	compared
}

// compared is the figure whose ratio is shown.
type compared struct {
	value  func(result) float64
	format string
	better string // higher or lower
}

var (
	w1 = load{clients: 64, size: 128}
	r1 = load{clients: 64, size: 128, reads: true}
	w2 = load{clients: 64, size: 4 << 10}

	throughput = compared{func(r result) float64 { return r.perSecond }, "%.0f/s", "higher"}
	latency    = compared{func(r result) float64 { return r.median.Seconds() * 1e3 }, "%.2f ms", "lower"}
	leaderCPU  = compared{func(r result) float64 { return r.leaderCPU.Seconds() * 1e6 }, "%.0f µs", "lower"}
	atRest     = compared{func(r result) float64 { return r.atRest * 100 }, "%.1f %%", "lower"}
)

// table contains the rows. The part of a name before the comma or "over" is the load: W1
// writes 128 bytes, W2 writes 4 KiB, R1 reads, and the number of clients follows.
var table = []row{
	{"W1/64 over HTTP against dragonboat behind net/http", w1, overHTTP("balsa"), overHTTP("dragonboat"), throughput},
	{"W1/64 through the Go client against etcd's gRPC client", w1, goClient("balsa"), goClient("etcd"), throughput},
	{"R1/64 over HTTP against hashicorp/raft with VerifyLeader", r1, overHTTP("balsa"), overHTTP("hashicorp/raft"), throughput},
	{"R1/64 through the Go client against etcd's gRPC client", r1, goClient("balsa"), goClient("etcd"), throughput},
	{"W2/64 against hashicorp/raft with raft-wal", w2, overHTTP("balsa"), overHTTP("hashicorp/raft"), throughput},
	{"W1/1, median latency against the ceiling", load{clients: 1, size: 128}, overHTTP("balsa"), overHTTP("ceiling"), latency},
	{"leader's CPU per write over HTTP against the ceiling", w1, overHTTP("balsa"), overHTTP("ceiling"), leaderCPU},
	{"CPU of a node at rest, against dragonboat", load{}, overHTTP("balsa"), overHTTP("dragonboat"), atRest},
}

// selectRows parses a list such as 1,3-5, and returns positions in table.
func selectRows(list string) (rows []int, err error) {
	for _, part := range strings.Split(list, ",") {
		first, last, isRange := strings.Cut(part, "-")
		if !isRange {
			last = first
		}
		from, errFrom := strconv.Atoi(first)
		to, errTo := strconv.Atoi(last)
		if errFrom != nil || errTo != nil || from < 1 || to < from || to > len(table) {
			return nil, fmt.Errorf("invalid -rows %q: want numbers from 1 to %d, such as 1,3-5", list, len(table))
		}
		for i := from; i <= to; i++ {
			rows = append(rows, i-1)
		}
	}
	return rows, nil
}

// pair contains the results of balsa and of the other system in one round.
type pair [2]result

func (r row) ratio(p pair) float64 { return r.value(p[0]) / r.value(p[1]) }

// compare measures the rows, and prints the table.
func compare(ctx context.Context, o options, rows []int) error {
	results := make([][]pair, len(table))
	var failures []error
	for _, i := range rows {
		var err error
		results[i], err = table[i].measure(ctx, o)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("row %d: %w", i+1, err))
		}
	}
	fmt.Println("| | balsa | other | ratio: median (range) | better | CPU time of all nodes per operation |\n|---|---|---|---|---|---|")
	for _, i := range rows {
		fmt.Println(table[i].summary(results[i]))
	}
	return errors.Join(failures...)
}

// measure starts both systems and measures them in turns. It returns the complete rounds even if
// one fails.
func (r row) measure(ctx context.Context, o options) (rounds []pair, err error) {
	subjects := [2]subject{r.balsa, r.other}
	var contestants [2]*contestant
	for i, s := range subjects {
		if contestants[i], err = start(ctx, o, s, r.load); err != nil {
			return nil, fmt.Errorf("%s: %w", s.system, err)
		}
		defer contestants[i].stop()
	}
	for round := range o.rounds {
		var p pair
		for turn := range contestants {
			i := (round + turn) % len(contestants) // each is the first one in half of the rounds
			if p[i], err = contestants[i].measure(ctx, o); err != nil {
				return rounds, fmt.Errorf("round %d, %s: %w", round+1, subjects[i].system, err)
			}
		}
		rounds = append(rounds, p)
		fmt.Fprintf(os.Stderr, "%s, round %d: balsa "+r.format+", %s "+r.format+", ratio %.2f; %.1f cores used by other processes\n",
			r.name, round+1, r.value(p[0]), r.other.system, r.value(p[1]), r.ratio(p), max(p[0].others, p[1].others))
	}
	return rounds, nil
}

// summary returns the row in Markdown, with the medians of all rounds.
func (r row) summary(rounds []pair) string {
	if len(rounds) == 0 {
		return fmt.Sprintf("| %s | failed | | | | |", r.name)
	}
	var ratios []float64
	var values [2][]float64
	var cpu [2][]time.Duration
	for _, p := range rounds {
		ratios = append(ratios, r.ratio(p))
		for i, result := range p {
			values[i] = append(values[i], r.value(result))
			cpu[i] = append(cpu[i], result.allCPU)
		}
	}
	text := fmt.Sprintf("| %s | "+r.format+" | "+r.format+" | %.2f (%.2f to %.2f) | %s |", r.name,
		median(values[0]), median(values[1]), median(ratios), slices.Min(ratios), slices.Max(ratios), r.better)
	if r.load.clients == 0 {
		return text + " |"
	}
	return text + fmt.Sprintf(" %d µs, %d µs |", median(cpu[0]).Microseconds(), median(cpu[1]).Microseconds())
}

// median sorts the values and returns the one in the middle, the upper one if there are two.
func median[T float64 | time.Duration](values []T) T {
	slices.Sort(values)
	return values[len(values)/2]
}
