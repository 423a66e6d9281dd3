package e2e

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// Silent connections to any port must leave the node enough descriptors for its own files.
func TestSilentConnectionsDoNotEndNode(t *testing.T) {
	level.Alone(t)
	n := &node{id: 1, dir: filepath.Join(t.TempDir(), "n1"), api: anyPort, rpc: anyPort, gossip: anyPort}
	limited := append([]string{"-c", `ulimit -n 1024; exec balsa "$@"`, "balsa"}, n.serve(t)...)
	n.process = startProgram(t, "bash", limited...)
	n.waitUntilListening(t)
	if log := n.out.String(); !strings.Contains(log, "ulimit -n") {
		t.Errorf("the node does not warn about the limit:\n%s", log)
	}
	c := clientOf(t, n)
	value := strings.Repeat("v", 1<<20)
	for _, address := range []string{n.api, n.rpc, n.gossip} {
		for i := range 1200 {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if i%60 == 0 {
				put(t, c, "key", value) // makes the stores open new files
			}
		}
	}
	wantValue(t, c, "key", value)
}
