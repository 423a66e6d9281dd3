package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// row is a row of the table: a comparison of balsa with another system.
type row struct {
	load  *load
	other string
	speed figure
}

// figure is something that a result says.
type figure struct {
	value func(result) float64
	unit  string
	rate  bool   // more is better
	name  string // in the chart, unless the figure is the speed of the load
}

var (
	throughput = figure{value: func(r result) float64 { return r.perSecond }, unit: "/s", rate: true}
	latency    = figure{value: func(r result) float64 { return r.median.Seconds() * 1e3 }, unit: " ms"}
	leaderCPU  = figure{value: func(r result) float64 { return r.leaderCPU.Seconds() * 1e6 }, unit: " µs, leader", name: "CPU"}
	atRest     = figure{value: func(r result) float64 { return r.atRest * 100 }, unit: " % of a core", name: "CPU"}
	slowest    = figure{value: func(r result) float64 { return r.slowest.Seconds() * 1e3 }, unit: " ms, slowest write", name: "slowest write"}
	written    = figure{value: func(r result) float64 { return float64(r.written) }, unit: " bytes written per key", name: "bytes written"}
	p99        = figure{value: func(r result) float64 { return r.p99.Seconds() * 1e3 }, unit: " ms"}
	memory     = figure{value: func(r result) float64 { return float64(r.memory) / (1 << 20) }, unit: " MiB"}
	allCPU     = figure{value: func(r result) float64 { return r.allCPU.Seconds() * 1e6 }, unit: " µs", name: "CPU"}
)

// W1 writes 128 bytes, W2 writes 4 KiB, R1 reads, and the number of clients follows.
var (
	w1       = &load{name: "W1/64, HTTP", prepare: prepareWrites, clients: 64, size: 128}
	w1Go     = &load{name: "W1/64", prepare: prepareWrites, clients: 64, size: 128, goClient: true}
	w1Single = &load{name: "W1/1, HTTP", prepare: prepareWrites, clients: 1, size: 128}
	w2       = &load{name: "W2/64, HTTP", prepare: prepareWrites, clients: 64, size: 4 << 10}
	w2Go     = &load{name: "W2/64", prepare: prepareWrites, clients: 64, size: 4 << 10, goClient: true}
	r1       = &load{name: "R1/64, HTTP", prepare: prepareReads, clients: 64, size: 128, brief: true}
	r1Go     = &load{name: "R1/64", prepare: prepareReads, clients: 64, size: 128, brief: true, goClient: true}
	fill     = &load{name: "fill", prepare: prepareFill, size: 128, long: true, flags: []string{"--memory", "128MiB"}}
)

// againstEtcd returns the row for something that only finished stores do.
func againstEtcd(name string, prepare func(context.Context, options, *contestant) error, clients int, speed figure) row {
	return row{&load{name: name, prepare: prepare, clients: clients, size: 128, goClient: true, brief: true}, "etcd", speed}
}

// table contains the rows. Add new ones at the end, because -rows selects them by position.
var table = []row{
	{w1, "dragonboat", throughput},
	{w1Go, "etcd", throughput},
	{r1, "hashicorp/raft", throughput},
	{r1Go, "etcd", throughput},
	{w2, "hashicorp/raft", throughput},
	{w1Single, "ceiling", latency},
	{w1, "ceiling", leaderCPU},
	{&load{name: "at rest", prepare: prepareWrites}, "dragonboat", atRest},
	{w2, "dragonboat", throughput},
	{w1Single, "hashicorp/raft", latency},
	{w2Go, "etcd", throughput},
	againstEtcd("transactions", prepareTransactions, 64, throughput),
	againstEtcd("1 watcher", prepareWatchers, 1, latency),
	againstEtcd("1,000 watchers", prepareWatchers, 1000, latency),
	againstEtcd("list 100,000 keys", prepareList, 1, latency),
	againstEtcd("lock, 2 waiters", prepareLock, 2, throughput),
	againstEtcd("lock, 200 waiters", prepareLock, 200, throughput),
	againstEtcd("new node, 1,000,000 keys", prepareCatchUp, 1, latency),
	{w1, "dragonboat", leaderCPU},
	{fill, "etcd", throughput},
	{fill, "etcd", slowest},
	{fill, "etcd", written},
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

// comparison is a row with its results, one for each complete round.
type comparison struct {
	row
	number int
	ours   [][]result // for each of options.variants
	theirs []result
}

// compare measures the rows. Those with the same load share their measurements. If a load
// fails, it goes on with the next.
func compare(ctx context.Context, o options, rows []int) ([]comparison, error) {
	all := make([]comparison, len(rows))
	var loads []*load
	for i, position := range rows {
		all[i] = comparison{row: table[position], number: position + 1}
		if !slices.Contains(loads, all[i].load) {
			loads = append(loads, all[i].load)
		}
	}
	var failures []error
	for _, l := range loads {
		subjects := slices.Clone(o.variants)
		var same []*comparison
		for i := range all {
			if c := &all[i]; c.load == l {
				same = append(same, c)
				if indexOf(subjects, c.other) < 0 {
					subjects = append(subjects, subject{name: c.other, system: c.other})
				}
			}
		}
		results, err := takeTurns(ctx, o, l, subjects)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", l.name, err))
		}
		for _, c := range same {
			c.ours, c.theirs = results[:len(o.variants)], results[indexOf(subjects, c.other)]
		}
	}
	return all, errors.Join(failures...)
}

func indexOf(subjects []subject, system string) int {
	return slices.IndexFunc(subjects, func(s subject) bool { return s.system == system })
}

// takeTurns starts all subjects, and measures one after the other in each round. It returns the
// results of each subject in the complete rounds, even if a later round fails.
func takeTurns(ctx context.Context, o options, l *load, subjects []subject) (results [][]result, err error) {
	results = make([][]result, len(subjects))
	contestants := make([]*contestant, len(subjects))
	for i, s := range subjects {
		if contestants[i], err = start(ctx, o, s, l); err != nil {
			return results, fmt.Errorf("%s: %w", s.name, err)
		}
		defer contestants[i].stop()
	}
	if l.long {
		o.rounds = 1
	}
	for round := range o.rounds {
		latest := make([]result, len(subjects))
		for turn := range subjects {
			i := (round + turn) % len(subjects) // another one is the first in each round
			if latest[i], err = contestants[i].measure(ctx, o); err != nil {
				return results, fmt.Errorf("round %d, %s: %w", round+1, subjects[i].name, err)
			}
			fmt.Fprintf(os.Stderr, "%s, round %d, %s: %s\n", l.name, round+1, subjects[i].name, latest[i])
		}
		for i, r := range latest {
			results[i] = append(results[i], r)
		}
	}
	return results, nil
}
