package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"balsa/raft/platform"
)

const (
	// lookupTimeout limits how long the start waits for the name service.
	lookupTimeout = time.Second
	// lookupInterval is the pause between two attempts to open a port.
	lookupInterval = time.Second
	// missingAddressTimeout is how long a node waits for an address of its machine.
	missingAddressTimeout = time.Minute
)

// isUnresolved reports whether the host name of an address could not be resolved.
func isUnresolved(err error) bool {
	_, unresolved := errors.AsType[*net.DNSError](err)
	return unresolved
}

// opener opens a TCP port.
type opener = func(ctx context.Context, addr string) (net.Listener, error)

// Listen opens a port with a function such as [rpc.Listen], on a machine whose network may not be
// ready. ctx applies only to this call.
//
// If the machine does not have the address, Listen waits up to a minute. A machine that boots gets its
// addresses late, and a service manager gives up a service that fails several times within seconds.
//
// If the host name does not resolve yet, Listen returns a listener that opens the port as soon as the
// name does. A container often starts before its own name is known, and can use its other ports and
// its data meanwhile.
func Listen(ctx context.Context, addr string, open func(ctx context.Context, addr string) (net.Listener, error), log *slog.Logger) (net.Listener, error) {
	deadline := time.Now().Add(missingAddressTimeout)
	port, err := listenOnceResolved(ctx, addr, open, log)
	if isMissingAddress(err) {
		log.Warn("waiting for an address of this machine: it does not have "+addr, "timeout", missingAddressTimeout)
	}
	for isMissingAddress(err) && time.Now().Before(deadline) && sleepAbout(ctx, lookupInterval) {
		port, err = listenOnceResolved(ctx, addr, open, log)
	}
	return port, err
}

func isMissingAddress(err error) bool { return platform.IsErrno(err, syscall.EADDRNOTAVAIL) }

func listenOnceResolved(ctx context.Context, addr string, open opener, log *slog.Logger) (net.Listener, error) {
	first, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	port, err := open(first, addr)
	if !isUnresolved(err) {
		return port, err
	}
	log.Warn("the host name of this node does not resolve yet; the port opens once it does", "address", addr, "error", err)
	l := &lateListener{addr: addr, open: open, log: log, lastError: err.Error()}
	l.ctx, l.cancel = context.WithCancel(context.WithoutCancel(ctx))
	return l, nil
}

// lateListener is a port that could not be opened at the start. Accept opens it.
type lateListener struct {
	addr      string
	open      opener
	log       *slog.Logger
	lastError string // that was logged

	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	mu   sync.Mutex
	port net.Listener // nil until it is open
}

// Accept waits until the port is open and then for a connection. Only one goroutine may call it.
func (l *lateListener) Accept() (net.Conn, error) {
	for l.port == nil {
		port, err := l.open(l.ctx, l.addr)
		if err == nil {
			l.opened(port)
			break
		}
		if !isUnresolved(err) && err.Error() != l.lastError {
			l.log.Error("cannot open a port; trying again", "address", l.addr, "error", err)
			l.lastError = err.Error()
		}
		select {
		case <-time.After(lookupInterval):
		case <-l.ctx.Done():
			return nil, net.ErrClosed
		}
	}
	return l.port.Accept()
}

func (l *lateListener) opened(port net.Listener) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.port = port
	if l.ctx.Err() != nil {
		_ = port.Close() // Close was called meanwhile
		return
	}
	l.log.Info("the host name of this node resolves now; the port is open", "address", l.addr)
}

func (l *lateListener) Close() error {
	l.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.port == nil {
		return nil
	}
	return l.port.Close()
}

// Addr returns the address from the configuration.
func (l *lateListener) Addr() net.Addr { return hostPort(l.addr) }

type hostPort string

func (hostPort) Network() string  { return "tcp" }
func (a hostPort) String() string { return string(a) }
