// Package demo implements balsa demo: it runs a cluster on one machine, with each node in
// a separate process, and prints the logs of all nodes.
//
// Reading order: demo.go (starts, watches and stops the cluster), plan.go (ports and
// command lines), secure.go (the files of a demo with --secure), process.go (the process of
// a node), init.go (creates the cluster), output.go (logs and messages), health.go (readiness
// checks), census.go (which voters run).
package demo

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"balsa/cmd/internal/english"
	"balsa/cmd/internal/logqueue"
	"balsa/rpc/ports"
)

// Config describes the cluster to run.
type Config struct {
	// Executable is the path of the balsa binary.
	Executable string
	// Nodes is the number of nodes, 1 to [MaxNodes].
	Nodes int
	// APIPort, RPCPort and GossipPort are the ports of node 1. The other nodes use the
	// ports that follow, up to 65535. 0 selects any free ports.
	APIPort, RPCPort, GossipPort int
	// DataDir is the directory for the data of all nodes. If it is empty, the demo uses a
	// temporary directory and deletes it at the end.
	DataDir string
	// Secure creates certificates, a gossip key and a token, and starts the nodes with them.
	Secure bool
	// Restart restarts a node when its process ends.
	Restart bool
	// Endpoints are the API addresses that client commands use by default.
	Endpoints []string
	// Args are additional arguments for every node.
	Args []string
	// Out receives all output, in colour if Color is set.
	Out   io.Writer
	Color bool
}

// MaxNodes is the maximum number of nodes: each has its own colour, and all fit on a
// screen.
const MaxNodes = 9

// stopTimeout is how long the nodes may take to stop before the demo kills them.
const stopTimeout = 15 * time.Second

// restartPause is the delay before a restart. It prevents a busy loop if a node fails at
// startup.
const restartPause = time.Second

// demo is one run of the cluster.
type demo struct {
	cfg       Config
	out       *output
	dir       string
	temporary bool
	nodes     []*process
	joiner    int // the ID of the node that the banner suggests to add
	api       *apiClient
	// ended receives each process that has ended.
	ended chan *process
	// signals receives SIGINT and SIGTERM. The first signal also ends the context of Run,
	// which stops the nodes; the second one kills them.
	signals chan os.Signal
}

// Run starts a cluster and stops it when ctx ends. It returns an error if the cluster
// could not be started.
func Run(ctx context.Context, cfg Config) (err error) {
	var reserved ports.Set
	defer reserved.Release() // not earlier, because a node may restart
	plans, err := plan(cfg, &reserved)
	if err != nil {
		return err
	}
	lines := logqueue.New(cfg.Out, missing)
	defer lines.Close()
	d := &demo{
		cfg: cfg, out: newOutput(lines, cfg.Color),
		ended: make(chan *process, cfg.Nodes), signals: make(chan os.Signal, 2),
	}
	// Without this, a second Ctrl-C would end the demo before it deletes its temporary
	// directory.
	signal.Notify(d.signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(d.signals)
	if err := d.makeDir(); err != nil {
		return err
	}
	defer d.removeDir()
	for d.joiner = cfg.Nodes + 1; exists(nodeDir(d.dir, d.joiner)); {
		d.joiner++ // an earlier run has used this ID
	}
	if d.api, err = d.openAPI(); err != nil {
		return err
	}
	d.out.printf("starting %s with data in %s", english.Count(cfg.Nodes, "node"), d.dir)
	for _, p := range plans {
		d.nodes = append(d.nodes, newProcess(p, cfg, d.dir, d.out))
	}
	began := time.Now()
	defer d.stop()
	for _, p := range d.nodes {
		if err := p.start(d.ended); err != nil {
			return fmt.Errorf("starting node %d: %w", p.id, err)
		}
	}
	return d.watch(ctx, began)
}

// makeDir selects the data directory. Its path is absolute, because the demo prints commands
// that contain it, for other terminals.
func (d *demo) makeDir() (err error) {
	if d.cfg.DataDir != "" {
		d.dir, err = filepath.Abs(d.cfg.DataDir)
		return err // the nodes create missing directories
	}
	dir, err := os.MkdirTemp("", "balsa-demo-")
	d.dir, d.temporary = dir, true
	return err
}

// watch creates the cluster, prints the banner once it is ready, reports every node that ends, and
// returns when ctx ends.
func (d *demo) watch(ctx context.Context, began time.Time) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ready := make(chan census, 1)
	watching := make(chan struct{})
	go func() {
		defer close(watching)
		notCreated := d.initCluster(ctx) // a cluster may exist all the same
		if d.api.waitReady(ctx, d.nodes, d.out, notCreated) {
			ready <- d.api.firstCensus(ctx, d.nodes)
		}
	}()
	defer func() { cancel(); <-watching }()

	isReady := false
	for {
		select {
		case found := <-ready:
			isReady = true
			d.banner(found, time.Since(began))
		case p := <-d.ended:
			if !isReady {
				return fmt.Errorf("node %d ended before the cluster was ready (%s): see its last log lines above", p.id, p.exitReason())
			}
			d.reportExit(ctx, p)
		case <-ctx.Done():
			if cause := context.Cause(ctx); cause != ctx.Err() {
				d.out.printf("%v", cause)
			}
			return nil
		}
	}
}

// reportExit reports that a node has ended, and restarts it if the configuration says so.
func (d *demo) reportExit(ctx context.Context, p *process) {
	d.out.printf("node %d (pid %d) ended: %s", p.id, p.pid(), p.exitReason())
	found := d.api.takeCensus(ctx, d.nodes)
	if ctx.Err() != nil {
		return
	}
	d.out.printf("%v", found)
	switch {
	case len(found.members) > 0 && !slices.Contains(found.members, uint64(p.id)):
		d.out.printf("node %d is no longer a member, so it cannot start again with its data directory", p.id)
		return
	case !d.cfg.Restart:
		d.out.howToRestart(p)
		return
	}
	d.out.printf("restarting node %d", p.id)
	select {
	case <-time.After(restartPause):
	case <-ctx.Done():
		return
	}
	if err := p.start(d.ended); err != nil {
		d.out.printf("node %d could not be restarted: %v", p.id, err)
		return
	}
	d.out.printf("node %d restarted, pid %d", p.id, p.pid())
}

// stop terminates all nodes. It kills those that have not stopped after stopTimeout or at
// the second signal.
func (d *demo) stop() {
	d.out.printf("stopping the cluster")
	select {
	case <-d.signals: // the signal that ended Run
	default:
	}
	for _, p := range d.nodes {
		p.terminate()
	}
	timeout := time.NewTimer(stopTimeout)
	defer timeout.Stop()
	for _, p := range d.nodes {
		select {
		case <-p.done():
			continue
		case <-d.signals:
			d.out.printf("killing the nodes that have not stopped yet")
		case <-timeout.C:
			d.out.printf("killing the nodes that have not stopped in %v", stopTimeout)
		}
		for _, p := range d.nodes {
			p.kill()
		}
		<-p.done()
	}
}

// removeDir deletes a temporary data directory, unless a node that the user has restarted
// still uses it.
func (d *demo) removeDir() {
	if !d.temporary {
		d.out.printf("stopped; the data remains in %s", d.dir)
		return
	}
	for _, p := range d.nodes {
		if answers(p.apiAddr) {
			d.out.printf("stopped, except for node %d, which you restarted: stop it, then delete %s", p.id, d.dir)
			return
		}
	}
	if err := os.RemoveAll(d.dir); err != nil {
		d.out.printf("stopped; could not delete the data: %v", err)
		return
	}
	d.out.printf("stopped; deleted %s", d.dir)
}
