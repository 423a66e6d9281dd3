package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
)

// Signals whose default is to end a process, and what they do to a node and to balsa demo:
//
//	SIGINT, SIGTERM    stop cleanly; a second one ends the process immediately (see untilStopped)
//	SIGHUP             stop cleanly if the terminal was closed; otherwise a node reads its
//	                   certificates and tokens again, and a demo ignores it
//	SIGPIPE            ignored: the reader of the output has ended, for example "| tee log"
//	SIGQUIT, SIGABRT   print the stacks of all goroutines and end, for bug reports
//	SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM, SIGXCPU, SIGXFSZ, SIGIO, SIGPWR
//	                   ignored by the Go runtime
//
// For commands that run a job, see package supervise. The others keep the defaults, so that
// "balsa list | head" ends.

// untilStopped returns a context that ends with the first SIGINT or SIGTERM. The second one
// ends the process immediately, as if nothing handled it.
//
// [signal.NotifyContext] is not enough: it has to be told to remove its handler, and until then
// the second signal has no effect although the first one has already been logged.
func untilStopped(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		select {
		case <-ctx.Done():
		case <-signals:
		}
		signal.Stop(signals) // first: the second signal may come as soon as the context has ended
		cancel()
	}()
	return ctx, cancel
}

// errHangup explains a stop that can come long after the terminal was closed: some shells send no signal to
// a job in the background when they exit, so the first SIGHUP is one that was meant as a reload.
var errHangup = errors.New("received SIGHUP, and the terminal in which this process was started has been closed; " +
	"to keep it running without a terminal, use nohup or a service manager")

// untilHangup ignores SIGPIPE and SIGHUP. The returned context also ends, with errHangup, if the terminal of
// this process is closed. Any other SIGHUP calls reload: to daemons, it means "read your
// configuration again".
func untilHangup(ctx context.Context, reload func()) context.Context {
	signal.Ignore(syscall.SIGPIPE)
	// nohup starts its command with SIGHUP ignored, so that it survives the terminal.
	attached := hasTerminal() && !signal.Ignored(syscall.SIGHUP)
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // until the end of the process: a shell repeats the signal
	ctx, closed := context.WithCancelCause(ctx)
	go func() {
		defer closed(errHangup)
		for {
			select {
			case <-ctx.Done():
				return
			case <-hangups:
				if attached && !hasTerminal() {
					return
				}
				reload()
			}
		}
	}()
	return ctx
}

// hasTerminal reports whether this process has a controlling terminal, even if none of its
// files is one.
func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	return terminal.Close() == nil
}
