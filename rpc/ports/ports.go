// Package ports reserves ports on loopback for servers that start later, or that restart. It is public
// because api and cmd import it.
//
// It is not enough to listen on port 0 and close the listener: the system may give that port to the
// next listener or outgoing connection. Nor can the socket stay open, because then not every server
// could bind the port. So a reserved port has no socket, and two things keep it free:
//
//   - It is outside the ephemeral range, from which the system assigns ports.
//   - It is even, and a UDP socket on the next port locks it against other users of this package.
//     The system releases that lock if the process dies.
//
// A program that asks for this very port still gets it. So can any socket, if the ephemeral range
// has been widened to all ports.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"syscall"
)

// Localhost is the loopback address that every system has.
const Localhost = "127.0.0.1"

// Set is a set of reserved ports. The zero value is empty. It is not safe for concurrent use.
type Set struct{ locks []net.PacketConn }

// Reserve returns an address on a loopback host. Its port stays free for TCP and UDP until Release.
func (s *Set) Reserve(host string) (address string, err error) {
	port, err := s.reserveIn(outside(ephemeral()))
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(host, strconv.Itoa(port)), nil
}

func (s *Set) reserveIn(r portRange) (port int, err error) {
	// A random start rarely returns a port that was just released, to which old clients may still send.
	pairs := r.size() / 2
	start := rand.IntN(pairs)
	for i := range pairs {
		port = r.first + 2*((start+i)%pairs)
		var lock net.PacketConn
		if lock, err = net.ListenPacket("udp", local(port+1)); err != nil {
			continue
		}
		if err = probe(port); err == nil {
			s.locks = append(s.locks, lock)
			return port, nil
		}
		_ = lock.Close() // nothing was written
	}
	return 0, fmt.Errorf("no port from %d to %d is free: %w", r.first, r.last, err)
}

// Release ends all reservations. Call it after the servers have stopped for good.
func (s *Set) Release() {
	for _, lock := range s.locks {
		_ = lock.Close() // nothing was written
	}
	s.locks = nil
}

// probe returns an error if a port is in use.
func probe(port int) error {
	if runtime.GOOS == "linux" { // on macOS, package net takes this lock itself
		// A process that is being started has copies of all sockets for a moment, and so
		// could still block the port when the server needs it.
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	release, err := Hold(port)
	if err == nil {
		release()
	}
	return err
}

// Hold opens a port of [Localhost] for TCP and UDP, to find out whether it is free.
func Hold(port int) (release func(), err error) {
	tcp, err := net.Listen("tcp", local(port))
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenPacket("udp", local(port))
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	return func() { _, _ = tcp.Close(), udp.Close() }, nil
}

func local(port int) string { return net.JoinHostPort(Localhost, strconv.Itoa(port)) }

// portRange includes both ends.
type portRange struct{ first, last int }

func (r portRange) size() int { return r.last - r.first + 1 }

// ephemeral returns the ports that the system assigns.
func ephemeral() (r portRange) {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range") // only Linux has it
	if _, err := fmt.Sscan(string(text), &r.first, &r.last); err != nil {
		return portRange{49152, 65535} // the default of macOS and Windows
	}
	return r
}

// outside returns the ports to reserve, beginning with an even one.
func outside(ephemeral portRange) portRange {
	const enough = 1000
	usual := portRange{22000, 31999} // above the default ports of the demo
	for _, r := range []portRange{
		{usual.first, min(usual.last, ephemeral.first-1)},
		{(ephemeral.last + 2) &^ 1, 65535},
		{1024, ephemeral.first - 1},
	} {
		if r.size() >= enough {
			return r
		}
	}
	return usual
}
