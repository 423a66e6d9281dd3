// Package portstest reserves ports for the duration of a test. It is public because tests in other folders
// import it.
package portstest

import (
	"testing"

	"balsa/rpc/ports"
)

// Reserve returns an address on a loopback host. Until the test ends, only a server that the test
// starts there responds on it.
func Reserve(t testing.TB, host string) string {
	t.Helper()
	var set ports.Set
	t.Cleanup(set.Release)
	address, err := set.Reserve(host)
	if err != nil {
		t.Fatal(err)
	}
	return address
}
