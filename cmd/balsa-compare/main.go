// Command compare measures balsa and other replicated stores in turns, on one machine. See
// README.md.
//
// Reading order: rows.go (what is compared), measure.go (one measurement), cluster.go and usage.go
// (the processes), the loads in keys.go, watch.go, list.go, lock.go, catch_up.go and fill.go, stores.go and
// go_clients.go (clients), table.go and chart.go (output), server.go (the HTTP API of the servers
// that follow), hashicorp.go, dragonboat.go, ceiling.go and etcd.go.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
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
	data        string    // directory for the data of all nodes
	variants    []subject // of balsa
}

// shrunk returns a number of a load after -shrink, which leaves at least 2.
func (o options) shrunk(n int) int { return max(n/o.shrink, min(n, 2)) }

func main() {
	runNode()
	os.Setenv("ETCD_CLIENT_DEBUG", "error") // otherwise, etcd's client logs each failed poll of a new node
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := compareFromFlags(ctx); err != nil {
		stop()
		exit(err)
	}
}

// runNode does not return if this process is a node. The program starts itself for each node,
// with the system and the node as arguments; see startNode.
func runNode() {
	if len(os.Args) != 4 || os.Args[1] != "node" {
		return
	}
	var n node
	if err := json.Unmarshal([]byte(os.Args[3]), &n); err != nil {
		exit(err)
	}
	exit(servers[os.Args[2]](n))
}

func exit(err error) {
	fmt.Fprintln(os.Stderr, "compare:", err)
	os.Exit(1)
}

func compareFromFlags(ctx context.Context) error {
	var o options
	flag.IntVar(&o.rounds, "rounds", 5, "`number` of rounds for each row; the table shows medians")
	flag.DurationVar(&o.duration, "duration", 3*time.Second, "`time` of each measurement")
	flag.DurationVar(&o.warmUp, "warm-up", time.Second, "`time` of load before each measurement")
	flag.IntVar(&o.keys, "keys", 10_000, "`number` of keys")
	flag.IntVar(&o.shrink, "shrink", 1, "`divisor` for the watchers, waiters and keys of the rows from 14 on, for a quick trial")
	chart := flag.String("chart", "", "`file` to draw the results in, as SVG")
	flag.IntVar(&o.etcdClients, "etcd-clients", 1, "`number` of etcd's Go clients that the 64 goroutines share, from 1 to 64")
	flag.StringVar(&o.data, "data", os.TempDir(), "`directory` on a disk, for temporary data")
	programs := flag.String("balsa", "", "balsa `programs` to measure, separated by commas (default: build it from this repository)")
	modes := flag.String("modes", "strict,lazy", "`values` of balsa's --log-loss-detection to measure, separated by commas")
	nodeFlags := flag.String("balsa-flags", "", "further `flags` for balsa's nodes, separated by spaces")
	selected := flag.String("rows", fmt.Sprintf("1-%d", len(table)), "`rows` of the table, such as 1,3-5")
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
	for mode := range strings.SplitSeq(*modes, ",") {
		if mode != "strict" && mode != "lazy" {
			return fmt.Errorf("invalid -modes %q: want strict, lazy or strict,lazy", *modes)
		}
	}
	if o.data, err = os.MkdirTemp(o.data, "balsa-compare-"); err != nil {
		return err
	}
	defer os.RemoveAll(o.data)
	if err := checkDisk(o.data); err != nil {
		return err
	}
	if *programs == "" {
		*programs = filepath.Join(o.data, "balsa")
		if err := buildBalsa(ctx, *programs); err != nil {
			return err
		}
	}
	o.variants = variants(strings.Split(*programs, ","), strings.Split(*modes, ","), strings.Fields(*nodeFlags))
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
	writeTable(os.Stdout, o.variants, all)
	if *chart != "" {
		err = errors.Join(err, os.WriteFile(*chart, drawChart(o, all), 0o644))
	}
	return err
}

func (o options) shrinkNote() string {
	return fmt.Sprintf("A trial: the watchers, waiters and keys in the names were divided by %d.", o.shrink)
}

// variants returns each program in each mode.
func variants(programs, modes, flags []string) (all []subject) {
	for _, program := range programs {
		for _, mode := range modes {
			name := mode
			if len(programs) > 1 {
				name = program + " " + mode
			}
			all = append(all, subject{name, "balsa", program, append([]string{"--log-loss-detection", mode}, flags...)})
		}
	}
	return all
}

// checkDisk returns an error if fsync does nothing in a directory.
func checkDisk(directory string) error {
	const tmpfs = 0x01021994
	var fs syscall.Statfs_t
	if err := syscall.Statfs(directory, &fs); err != nil {
		return err
	}
	if fs.Type == tmpfs {
		return fmt.Errorf("%s is in memory, where fsync takes no time: set -data to a directory on a disk", directory)
	}
	return nil
}

// buildBalsa builds balsa in its own module, with the versions of its dependencies in go.mod, and
// as .ci/release does. It leaves out only the version, which needs Git.
func buildBalsa(ctx context.Context, program string) error {
	build := exec.CommandContext(ctx, "go", "-C", "../..", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", program, "./cmd/balsa")
	build.Env = append(os.Environ(), "GOFLAGS=", "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return errors.Join(fmt.Errorf("cannot build balsa; run this program in cmd/balsa-compare: %w", err), errors.New(string(out)))
	}
	return nil
}
