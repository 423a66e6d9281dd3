// Command compare measures balsa and other replicated stores in turns, on one machine. See
// README.md.
//
// Reading order: rows.go (what is compared), turns.go (the rounds), measure.go (one measurement),
// systems.go, cluster.go, regions.go, slow_syncs.go, platform_linux.go and usage.go (the processes),
// the loads in keys.go, watch.go, list.go, lock.go, catch_up.go, fill.go, snapshot.go and failover.go,
// stores.go and go_clients.go (clients), figures.go, table.go and chart.go (output).
// The programs in servers are the nodes of all systems but balsa's store.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// options are set by the flags.
type options struct {
	rounds   int
	duration time.Duration // of the measured part of a measurement
	warmUp   time.Duration
	keys     int
	// shrink divides the numbers of watchers, waiters and keys in the names of the rows.
	shrink int
	// etcdClients is the number of etcd's Go clients, each with one connection.
	etcdClients int
	data        string // directory for the programs and the data of all nodes
	// programs are the variants of balsa's store. The program "" is built from this repository.
	programs   []string
	storeFlags []string
	// systems are the only ones to measure. Empty means all.
	systems   []system
	roundTrip time.Duration // between regions
}

// shrunk returns a number of a load after -shrink, which leaves at least 2.
func (o options) shrunk(n int) int { return max(n/o.shrink, min(n, 2)) }

func main() {
	os.Setenv("ETCD_CLIENT_DEBUG", "error") // otherwise, etcd's client logs each failed poll of a new node
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := compareFromFlags(ctx); err != nil {
		stop()
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func compareFromFlags(ctx context.Context) error {
	var o options
	flag.IntVar(&o.rounds, "rounds", 3, "`number` of rounds for each row; the table shows medians")
	flag.DurationVar(&o.duration, "duration", 15*time.Second, "`time` of each measurement; a third of it for loads that write little")
	flag.DurationVar(&o.warmUp, "warm-up", 5*time.Second, "`time` of load before each measurement")
	flag.IntVar(&o.keys, "keys", 10_000, "`number` of keys")
	flag.IntVar(&o.shrink, "shrink", 1, "`divisor` for the watchers, waiters and keys of the rows 14 to 18 and 20 to 22, for a quick trial")
	chart := flag.String("chart", "", "`file` to draw the results in, as SVG")
	flag.IntVar(&o.etcdClients, "etcd-clients", 1, "`number` of etcd's Go clients that the 64 goroutines share, from 1 to 64; row 30 always has 8")
	flag.StringVar(&o.data, "data", os.TempDir(), "`directory` on a disk, for temporary data")
	programs := flag.String("balsa", "", "`programs` of balsa's store to measure, separated by commas (default: build it from this repository)")
	nodeFlags := flag.String("balsa-flags", "", "further `flags` for the nodes of balsa's store, separated by spaces")
	flag.DurationVar(&o.roundTrip, "round-trip", 160*time.Millisecond, "`time` of a round trip between the nodes in the rows 25 to 29, from 1ms to 500ms")
	flag.Func("systems", "`names` of the only systems to measure, such as balsa or etcd, separated by commas (default: all)", func(names string) (err error) {
		o.systems, err = selectSystems(names)
		return err
	})
	selected := flag.String("rows", loopbackRows, "`rows` to measure, such as 1,3-5; README.md lists them")
	flag.Parse()
	rows, err := selectRows(*selected)
	if err != nil {
		return err
	}
	if o.etcdClients < 1 || o.etcdClients > 64 {
		return fmt.Errorf("invalid -etcd-clients %d: want 1 to 64", o.etcdClients)
	}
	if o.rounds < 1 || o.shrink < 1 || o.keys < 64 || o.duration <= 0 {
		return errors.New("want at least 1 for -rounds and -shrink, at least 64 for -keys, and more than 0 for -duration")
	}
	if o.roundTrip < time.Millisecond || o.roundTrip > 500*time.Millisecond {
		return fmt.Errorf("invalid -round-trip %s: want 1ms to 500ms", o.roundTrip)
	}
	if *chart != "" && len(o.systems) > 0 {
		return errors.New("a chart needs both sides of each row: omit -chart or -systems")
	}
	rows = slices.DeleteFunc(rows, func(r row) bool { return !o.measures(r.pair.ours) && !o.measures(r.pair.theirs) })
	if len(rows) == 0 {
		return errors.New("none of the rows has one of the systems: change -rows or -systems")
	}
	far := slices.ContainsFunc(rows, func(r row) bool { return r.load.far })
	if far {
		if err := checkRegions(); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(rows, func(r row) bool { return r.load.slowSyncs }) {
		if err := checkSlowSyncs(ctx); err != nil {
			return err
		}
	}
	o.programs = strings.Split(*programs, ",")
	o.storeFlags = strings.Fields(*nodeFlags)
	if o.data, err = os.MkdirTemp(o.data, "balsa-compare-"); err != nil {
		return err
	}
	defer os.RemoveAll(o.data)
	if err := checkDisk(o.data); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Dir(*chart)); err != nil {
		return fmt.Errorf("invalid -chart: %w", err)
	}
	all, err := compare(ctx, o, rows)
	if all == nil {
		return err
	}
	if o.shrink > 1 {
		fmt.Println(o.shrinkNote())
	}
	writeTables(os.Stdout, all)
	if far {
		fmt.Printf("\n%s\n", o.regionsNote())
	}
	if *chart != "" {
		err = errors.Join(err, os.WriteFile(*chart, drawChart(o, all), 0o644))
	}
	return err
}

func (o options) shrinkNote() string {
	return fmt.Sprintf("A trial: the watchers, waiters and keys in the names were divided by %d.", o.shrink)
}
