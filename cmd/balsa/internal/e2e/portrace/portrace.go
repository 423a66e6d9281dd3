// Package portrace lets a test compete for the ports that a program has chosen in advance.
package portrace

import (
	"net"
	"slices"
	"testing"

	"balsa/rpc/ports"
)

// TryToTake fails the test if the system gives one of the addresses on [ports.Localhost] to a
// listener that asks for any port. It asks about as often as there are ephemeral ports.
func TryToTake(t testing.TB, addresses ...string) {
	t.Helper()
	for range 20_000 {
		l, err := net.Listen("tcp", ports.Localhost+":0")
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close() // nothing was written
		if slices.Contains(addresses, l.Addr().String()) {
			t.Fatalf("another listener has got %s", l.Addr())
		}
	}
}
