package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
)

const (
	// storeRetryPause is the pause between two attempts.
	storeRetryPause = 500 * time.Millisecond
	// usualStart is how long the Nodes may take to start without a warning.
	usualStart = 5 * time.Second
)

// isPermanent reports whether an error comes from the command itself, so that a retry cannot help.
func isPermanent(err error) bool {
	return errors.Is(err, ErrDriver) || errors.Is(err, errUnsupported) || errors.Is(err, errNoCommand)
}

// await repeats an attempt until the store responds.
func (r *Run) await(ctx context.Context, attempt func() error) error {
	waiting, cancel := context.WithTimeout(ctx, r.cfg.RecoveryTimeout)
	defer cancel()
	for began, warned := time.Now(), false; ; {
		err := attempt()
		if err == nil || isPermanent(err) {
			return err
		}
		load.Pause(waiting, storeRetryPause) // before the warning, so that a driver's stderr has time to arrive
		if !warned && ctx.Err() == nil && (r.cluster == nil || time.Since(began) > usualStart) {
			r.cfg.Logger.Warn("waiting for the store", "timeout", r.cfg.RecoveryTimeout, "error", err)
			warned = true
		}
		if ctx.Err() != nil {
			return err
		} else if waiting.Err() != nil {
			return fmt.Errorf("%w%s; if the store needs more than %v to start, raise --recovery-timeout",
				err, r.cluster.whereToLook(), r.cfg.RecoveryTimeout)
		}
	}
}

// awaitDriver repeats [CheckDriver] until the store responds.
func (r *Run) awaitDriver(ctx context.Context) (report DriverReport, err error) {
	err = r.await(ctx, func() (err error) {
		report, err = checkDriver(ctx, *r.newDriver(0), r.cfg)
		return err
	})
	return report, err
}

func (r *Run) newDriver(client int) *driver {
	d := &driver{command: r.cfg.Driver, client: client, trace: io.Discard, errs: io.Discard, counts: r.model == history.Counters}
	if r.cluster != nil {
		d.watchdog, d.set = r.cluster.watchdog, &r.cluster.drivers
	}
	return d
}

func (r *Run) createDrivers() {
	for i := range r.cfg.Clients {
		r.nodes = append(r.nodes, &node{store: r.newDriver(i)})
	}
	r.failoverNodes = r.nodes
}

// awaitNodes waits until all drivers have started, because some runtimes start slowly. If the run
// has started the nodes, every client must also get an answer.
func (r *Run) awaitNodes(ctx context.Context) error {
	errs := make([]error, len(r.nodes))
	var asking sync.WaitGroup
	for i, n := range r.nodes {
		switch {
		case r.cluster != nil:
			asking.Go(func() {
				if err := r.await(ctx, func() error { return r.reach(ctx, n) }); err != nil {
					errs[i] = fmt.Errorf("torture: client %d cannot read from the store: %w", i, err)
				}
			})
		case r.cfg.Driver != "":
			// The clients will meet the same error again, and the report will contain it.
			asking.Go(func() { _ = n.probe(ctx, r) })
		}
	}
	asking.Wait()
	return cmp.Or(errs...)
}

// reach probes a node. A driver gets several tries in quick succession, so that it can fail over to other nodes.
func (r *Run) reach(ctx context.Context, n *node) error {
	if d, ok := n.store.(*driver); ok {
		_, err := d.doWithRetries(ctx, r.probeRequest(), history.NewRecorder(), r.cfg)
		return err
	}
	return n.probe(ctx, r)
}
