//go:build unix

package e2e

import (
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

func TestEndpointWithRPCPortIsExplained(t *testing.T) {
	level.CI(t)
	t.Parallel()
	plain, secure := aloneNode(t), startSecureCluster(t)
	// Clients must accept the certificate at the rpc address, too.
	n := secure.nodes[0]
	n.kill()
	n.rpc = secure.host + ":0"
	n.restart(t)
	for _, args := range [][]string{
		{"--endpoints", plain.rpc},
		{"--endpoints", n.rpc},
		{"--endpoints", n.rpc, "--certs-dir", secure.clientsDir},
	} {
		if out, code := runBalsa(t, append([]string{"put", "k", "v"}, args...)...); code != exitUnavailable || !strings.Contains(out, "rpc port") {
			t.Errorf("%v: exit code %d: %s", args, code, out)
		}
	}
	if out, code := runBalsa(t, "put", "k", "v", "--timeout", "1m", "--endpoints", plain.rpc+","+plain.api); code != exitOK {
		t.Errorf("with a second endpoint that works: exit code %d: %s", code, out)
	}
}
