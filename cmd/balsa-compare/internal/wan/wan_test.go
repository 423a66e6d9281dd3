package wan

import (
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"balsa/rpc/ports"
)

func newNetwork(t *testing.T) *Network {
	n := &Network{RoundTrip: 40 * time.Millisecond}
	t.Cleanup(n.Close)
	return n
}

func addHost(t *testing.T, n *Network) *Host {
	t.Helper()
	h, err := n.AddHost()
	for _, lack := range []error{os.ErrPermission, os.ErrNotExist, exec.ErrNotFound, errors.ErrUnsupported} {
		if errors.Is(err, lack) {
			t.Skip(err)
		}
	}
	must(t, err)
	return h
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func listen(t *testing.T, h *Host, address string) (listener net.Listener) {
	must(t, h.Do(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	t.Cleanup(func() { listener.Close() })
	return listener
}

func listenUDP(t *testing.T, h *Host) (conn net.PacketConn) {
	must(t, h.Do(func() (err error) {
		conn, err = net.ListenPacket("udp", h.IP.String()+":0")
		return err
	}))
	t.Cleanup(func() { conn.Close() })
	return conn
}

// The test checks only a lower bound on the time, so a busy machine cannot make it fail.
func TestHandshakeTakesRoundTrip(t *testing.T) {
	n := newNetwork(t)
	a, b := addHost(t, n), addHost(t, n)
	listener := listen(t, b, b.IP.String()+":0")
	began := time.Now()
	conn, err := a.dial("tcp", listener.Addr().String())
	must(t, err)
	defer conn.Close()
	if took := time.Since(began); took < n.RoundTrip {
		t.Errorf("the handshake took %s, want at least %s", took, n.RoundTrip)
	}
}

func TestOnlySilentHostLosesPackets(t *testing.T) {
	n := newNetwork(t)
	host := addHost(t, n)
	host.Silence()
	silent, a, b := listenUDP(t, host), listenUDP(t, addHost(t, n)), listenUDP(t, addHost(t, n))
	arrives := func(from, to net.PacketConn, limit time.Duration) bool {
		_, err := from.WriteTo([]byte{1}, to.LocalAddr())
		must(t, err)
		to.SetDeadline(time.Now().Add(limit))
		defer to.SetDeadline(time.Time{})
		_, _, err = to.ReadFrom(make([]byte, 1))
		return err == nil
	}
	if arrives(a, silent, 2*n.RoundTrip) || arrives(silent, a, 2*n.RoundTrip) {
		t.Error("a packet to or from the silent host has arrived")
	}
	if !arrives(a, b, time.Minute) {
		t.Error("a packet between the other hosts was lost")
	}
}

func TestClientReachesExposedAddress(t *testing.T) {
	var reserved ports.Set
	t.Cleanup(reserved.Release)
	address, err := reserved.Reserve(ports.Localhost)
	must(t, err)
	h := addHost(t, newNetwork(t))
	listener := listen(t, h, address)
	must(t, h.Expose(address))
	client, err := net.Dial("tcp", address)
	must(t, err)
	defer client.Close()
	server, err := listener.Accept()
	must(t, err)
	io.WriteString(server, "hello")
	server.Close()
	if got, err := io.ReadAll(client); string(got) != "hello" {
		t.Errorf("the client got %q, error %v", got, err)
	}
}
