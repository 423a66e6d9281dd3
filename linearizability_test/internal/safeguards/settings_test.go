//go:build unix

package safeguards

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// A node that fails to start must leave no files. They would bind the directory to an ID, or even to a cluster.
func TestWrongSettingsAndBusyPortsLeaveNoFiles(t *testing.T) {
	level.CI(t)
	t.Parallel()
	free := testcluster.FreeAddresses(t, 3)
	busyTCP, busyUDP, twice := free[0], free[1], free[2]
	tcp, tcpErr := net.Listen("tcp", busyTCP)
	udp, udpErr := net.ListenPacket("udp", busyUDP)
	check(t, tcpErr, udpErr)
	t.Cleanup(func() { check(t, tcp.Close(), udp.Close()) })

	mistakes := []struct {
		flags string
		code  int
		text  string
	}{
		{"--rpc-addr=", exitUsage, "is required"},
		{"--rpc-addr 21001", exitUsage, "want host:port"},
		{"--rpc-addr 127.0.0.1:99999", exitUsage, "want a port from 0 to 65535"},
		{"--seed-gossip-addrs 127.0.0.1:99999", exitUsage, "want a port from 1 to 65535"},
		{"--seed-gossip-addrs 127.0.0.1:0", exitUsage, "want a port from 1 to 65535"},
		{"--seed-gossip-addrs :20001", exitUsage, "want a host"},
		{"--advertise-gossip-addr 0.0.0.0:20001", exitUsage, "want a host"},
		{"--advertise-rpc-addr " + strings.Repeat("a", 300) + ":1", exitUsage, "the address has 302 bytes"},
		{"--rpc-addr :0 --insecure", exitUsage, "listens on every interface"},
		{"--gossip-addr :0 --advertise-gossip-addr " + twice, exitUsage, "is reachable from other machines"},
		{"--rpc-addr " + twice + " --gossip-addr " + twice, exitUsage, "use different ports"},
		{"--node-name a/b", exitUsage, "a/b"},
		{"--cluster-name " + strings.Repeat("a", 300), exitUsage, "the cluster name has 300 bytes"},
		{"--max-voters 2", exitUsage, "must be odd"},
		{"--stabilization-time 1ms", exitUsage, ": the stabilization time is 1ms"},
		{"--rpc-addr " + busyTCP, exitError, busyTCP + ": the port is in use"},
		{"--gossip-addr " + busyTCP, exitError, busyTCP + ": the port is in use"},
		{"--gossip-addr " + busyUDP, exitError, busyUDP + ": the port is in use"},
	}
	forBothPrograms(t, func(t *testing.T, p *program, path string) {
		for _, m := range mistakes {
			n := fixture{t, p, [3]string{path, path, path}}.newNodes(1)[0]
			n.flags = strings.Fields(m.flags)
			n.start()
			if code := n.Wait(); code != m.code || !n.hasLogged(m.text) {
				t.Errorf("%s: code %d, want %d and %q: %s", m.flags, code, m.code, m.text, n.Output())
			}
			// Each program names its own settings.
			if foreign := map[string]string{"balsa": "Config.", "replica": " --"}[p.name]; n.hasLogged(foreign) {
				t.Errorf("%s: the error contains %q: %s", m.flags, foreign, n.Output())
			}
			if _, err := os.Stat(n.dir); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: the data directory exists: %v", m.flags, err)
			}
		}
	})
}
