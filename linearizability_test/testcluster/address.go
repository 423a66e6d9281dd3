package testcluster

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
)

const localhost = "127.0.0.1"

// Loopback returns a random one of 12 million loopback IP addresses, on which no other test
// takes the ports of a stopped node. If the system has only 127.0.0.1, as macOS does, it
// returns that.
func Loopback() string {
	host := fmt.Sprintf("127.%d.%d.%d", 64+rand.IntN(191), rand.IntN(256), 1+rand.IntN(254))
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return localhost
	}
	l.Close()
	return host
}

// Systems assign higher ports than these to outgoing connections, and the demo uses lower ones.
const firstPort, ports = 22000, 10000

var (
	portOffset = rand.IntN(ports) // differs between test processes
	portsTried atomic.Int64
)

// FreeAddresses returns n addresses with free TCP and UDP ports, on one new [Loopback] address.
func FreeAddresses(t testing.TB, n int) []string {
	t.Helper()
	host := Loopback()
	var addresses []string
	for failures := 0; len(addresses) < n; {
		port := strconv.Itoa(firstPort + (portOffset+int(portsTried.Add(1)))%ports)
		// This finds listeners on all addresses. A probe on host could block the node: a process
		// that another test is starting holds copies of all sockets for a moment.
		if err := probe(net.JoinHostPort(localhost, port)); err == nil {
			addresses = append(addresses, net.JoinHostPort(host, port))
		} else if failures++; failures == ports {
			t.Fatal("no port is free: ", err)
		}
	}
	return addresses
}

func probe(address string) error {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	return udp.Close()
}
