package apitest

import (
	"context"
	"net"
	"sync"
)

// Listener is a listener without a network, for tests in virtual time. Its connections have no
// buffers.
type Listener struct {
	accepted chan net.Conn
	closed   chan struct{}
	closing  sync.Once
}

// NewListener returns an open listener.
func NewListener() *Listener {
	return &Listener{accepted: make(chan net.Conn), closed: make(chan struct{})}
}

// Accept implements [net.Listener].
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements [net.Listener].
func (l *Listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

// Addr implements [net.Listener].
func (l *Listener) Addr() net.Addr { return &net.TCPAddr{} }

// Dial returns a new connection, whatever the network and address are.
func (l *Listener) Dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	if err := l.Offer(server); err != nil {
		return nil, err
	}
	return client, nil
}

// Offer waits until Accept has returned the server's end of a connection.
func (l *Listener) Offer(server net.Conn) error {
	select {
	case l.accepted <- server:
		return nil
	case <-l.closed:
		return net.ErrClosed
	}
}
