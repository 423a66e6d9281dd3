package compat

import (
	"testing"

	"balsa/linearizability_test/level"
)

// The node is the only one, so that no other can hide a loss. After a kill, its write-ahead log has no trailer.
func TestLastReleaseOpensTodaysDirectory(t *testing.T) {
	level.CI(t)
	t.Parallel()
	programs := []string{lastRelease().program(t), ""}
	n := startCluster(t, "", 1)[0]
	var c contents
	stops := map[string]func(){"killed/": func() { n.Kill() }, "stopped/": func() { n.Terminate() }}
	for prefix, stop := range stops {
		c.write(t, n, prefix)
		for _, program := range programs {
			stop()
			n.Program = program
			n.Start()
			waitUntilReady(t, n)
			check(t, c.verify(t, n))
		}
	}
}
