package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
)

// errNoCommand means that the shell could not find or run a command.
var errNoCommand = errors.New("invalid command")

// setUp runs [Config.Setup] until it has succeeded once: the nodes may still be starting.
func (r *Run) setUp(run context.Context) error {
	if r.cfg.Setup == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(run, r.cfg.RecoveryTimeout)
	defer cancel()
	var failure error // of the last attempt that was not cut short
	if r.await(ctx, func() error {
		err := r.runSetup(ctx)
		if err != nil && ctx.Err() == nil {
			failure = err
		}
		return err
	}) == nil {
		return nil
	}
	switch {
	case run.Err() != nil:
		return run.Err()
	case errors.Is(failure, errNoCommand):
		return fmt.Errorf("torture: --setup: %w", failure)
	case failure == nil:
		failure = errors.New("it did not end")
	}
	return fmt.Errorf("torture: --setup did not succeed within the --recovery-timeout of %v: %w%s",
		r.cfg.RecoveryTimeout, failure, r.cluster.whereToLook())
}

func (r *Run) runSetup(ctx context.Context) error {
	p, err := newProcess(r.cfg.Setup, io.Discard)
	if err != nil {
		return err
	}
	p.Stdout = p.Stderr // many programs report their errors there
	var guard *watchdog
	if r.cluster != nil {
		guard = r.cluster.watchdog
	}
	if err := guard.start(p.Cmd, p.in); err != nil {
		return err
	}
	p.in.Close()
	defer context.AfterFunc(ctx, p.kill)()
	err = p.wait()
	guard.release(p)
	const notExecutable, notFound = 126, 127 // exit codes of the shell
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && (exit.ExitCode() == notExecutable || exit.ExitCode() == notFound) {
		return fmt.Errorf("%w: %w", errNoCommand, err)
	}
	return err
}
