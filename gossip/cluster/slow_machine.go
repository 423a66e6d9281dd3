package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"balsa/gossip/cluster/internal/inmemory"
	"balsa/raft/logstore"
	"balsa/raft/node"
)

// Starting, stopping and restoring a replica runs the user's code, which may be slow or never return. Nothing can end
// that code, so it runs on a goroutine that the replica can stop waiting for.

// within calls f, but stops waiting for it when ctx ends. work names what f does.
func within[T any](ctx context.Context, work string, f func() (T, error)) (T, error) {
	var result, none T
	done := make(chan error, 1)
	go func() {
		err := errors.New("the state machine has called runtime.Goexit")
		defer func() { done <- err }()
		result, err = f()
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, fmt.Errorf("the call has waited for %s (%w)", work, ctx.Err())
	}
}

// openStateWithin is openState, but returns when ctx ends. openState writes nothing, so it may outlast the
// lock of the directory.
func openStateWithin(ctx context.Context, cfg Config, log *logstore.Store, m node.Machine) (*inmemory.State, error) {
	const waitsFor = "the snapshot to be read, and for UnmarshalBinary of the state machine"
	return within(ctx, waitsFor, func() (*inmemory.State, error) {
		return openState(cfg, log, m)
	})
}

func marshalWithin(ctx context.Context, m node.Machine) ([]byte, error) {
	return within(ctx, "MarshalBinary of the state machine", func() (state []byte, err error) {
		err = callMachine("MarshalBinary", func() (err error) { state, err = m.MarshalBinary(); return err })
		return state, err
	})
}

const (
	// closeLimit is how long a replica waits for its parts to stop. It warns after closeWarning, and then
	// at intervals that double.
	closeLimit   = 30 * time.Second
	closeWarning = time.Second
)

// shutDownWithin is shutDown, but reports what it waits for, and returns after the limit.
func (r *Replica) shutDownWithin(limit time.Duration, reason error) error {
	done := make(chan error, 1)
	go func() { done <- r.shutDown(reason) }()
	waitsFor := func() string { return cmp.Or(r.state.BusyWith(), "the disk or the network") }
	began, timeout := time.Now(), time.After(limit)
	for pause := closeWarning; ; pause *= 2 {
		select {
		case err := <-done:
			return err
		case err := <-r.disk.waiting:
			return r.closePorts(err)
		case <-time.After(pause):
			r.server.log.Warn("the replica is stopping, and waits for "+waitsFor(), "for", time.Since(began).Round(time.Second))
		case <-timeout:
			return fmt.Errorf("the replica has waited %v for %s; its data directory stays locked until that ends, "+
				"but the process can exit without losing data", limit, waitsFor())
		}
	}
}

// shutDown stops all parts. The last snapshot comes after the node has stopped, so that it does not have to
// wait for a batch of slow commands, and the node cannot become the leader meanwhile.
func (r *Replica) shutDown(reason error) error {
	r.server.BeginClose()
	r.serving.Wait()
	if reason == errClosed {
		r.server.StepDown()
	}
	var interrupting sync.WaitGroup
	if r.hasStarted() {
		interrupting.Go(func() {
			<-r.node.Done()
			r.state.Interrupt()
		})
	}
	err := r.server.Close()
	interrupting.Wait()
	if reason == errClosed && r.hasStarted() {
		err = errors.Join(err, r.disk.changeSnapshot(r.state.Flush)) // so that the next start applies fewer commands
	}
	return errors.Join(err, r.prepared.Close())
}
