package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// fakePort is a port on which one connection waits.
type fakePort struct {
	net.Listener
	closed bool
}

func (p *fakePort) Accept() (net.Conn, error) {
	near, _ := net.Pipe()
	return near, nil
}

func (p *fakePort) Close() error {
	p.closed = true
	return nil
}

func TestPortOpensOnceTheNameResolves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		port, started := &fakePort{}, time.Now()
		open := func(context.Context, string) (net.Listener, error) {
			if time.Since(started) < time.Minute {
				return nil, &net.OpError{Err: &net.DNSError{Err: "no such host"}}
			}
			return port, nil
		}
		l, err := Listen(t.Context(), "node1.example:21001", open, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Accept(); err != nil || time.Since(started) < time.Minute {
			t.Errorf("Accept after %v: %v", time.Since(started), err)
		}
		if err := l.Close(); err != nil || !port.closed {
			t.Errorf("the port is still open: %v", err)
		}

		started = time.Now()
		never, err := Listen(t.Context(), "node1.example:21001", open, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Second, func() { never.Close() })
		if _, err := never.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept of a closed port: %v", err)
		}
	})
}

func TestOtherErrorsOfPortsAreReported(t *testing.T) {
	inUse := errors.New("in use")
	open := func(context.Context, string) (net.Listener, error) { return nil, inUse }
	if _, err := Listen(t.Context(), "127.0.0.1:1", open, slog.New(slog.DiscardHandler)); !errors.Is(err, inUse) {
		t.Errorf("listen: %v", err)
	}
}

func TestNodeWaitsForAddressOfItsMachine(t *testing.T) {
	for appears, want := range map[time.Duration]error{0: nil, 20 * time.Second: nil, time.Hour: syscall.EADDRNOTAVAIL} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			open := func(context.Context, string) (net.Listener, error) {
				if time.Since(began) < appears {
					return nil, &net.OpError{Err: syscall.EADDRNOTAVAIL}
				}
				return &fakePort{}, nil
			}
			if _, err := Listen(t.Context(), "192.0.2.1:21001", open, slog.New(slog.DiscardHandler)); !errors.Is(err, want) {
				t.Errorf("the address appears after %v: %v, want %v", appears, err, want)
			}
		})
	}
}

// With port 0, the advertised address contains the port that the system selected.
func TestAdvertisedAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for _, c := range []struct{ advertise, bind, want string }{
		{"", "127.0.0.1:7000", "127.0.0.1:7000"},
		{"", "127.0.0.1:0", "127.0.0.1:" + port},
		{"db.example:7001", "0.0.0.0:7000", "db.example:7001"},
		{"db.example:0", "0.0.0.0:0", "db.example:" + port},
		{"db.example:7001", "0.0.0.0:0", "db.example:" + port},
	} {
		if got := (Port{Addr: c.bind, Advertise: c.advertise}).Advertised(l); got != c.want {
			t.Errorf("advertise %q, bind %q: %s, want %s", c.advertise, c.bind, got, c.want)
		}
	}
}
