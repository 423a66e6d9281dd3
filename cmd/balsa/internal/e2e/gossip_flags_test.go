package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

func TestInvalidGossipSettingNamesItsFlag(t *testing.T) {
	level.CI(t)
	t.Parallel()
	long := strings.Repeat("x", 300)
	for flag, value := range map[string]string{
		"--node-name": long, "--cluster-name": long, "--seed-gossip-addrs": long + ":1",
		"--advertise-rpc-addr": long + ":1", "--advertise-api-addr": long + ":1", "--advertise-gossip-addr": "0.0.0.0:1",
	} {
		n := &node{id: 1, dir: filepath.Join(t.TempDir(), "n1"), api: anyPort, rpc: anyPort, gossip: anyPort}
		wantExit(t, exitUsage, append(n.serve(t), flag, value), "balsa: "+flag+": ")
	}
}
