package compat

import (
	"testing"

	"balsa/linearizability_test/level"
)

// withTodaysFormats are the releases to which a node can go back, as docs/reference/upgrading.md says.
var withTodaysFormats = releases[3:]

// The node is the only one, so that no other can hide a loss. After a kill, its write-ahead log has no trailer.
func TestReleasesOpenTodaysDirectory(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachRelease(t, withTodaysFormats, func(t *testing.T, r release) {
		n := startCluster(t, "", 1)[0]
		var c contents
		stops := map[string]func(){"killed/": func() { n.Kill() }, "stopped/": func() { n.Terminate() }}
		for prefix, stop := range stops {
			c.write(t, n, prefix)
			for _, program := range []string{r.program(t), ""} {
				stop()
				n.Program = program
				n.Start()
				waitUntilReady(t, n)
				check(t, c.verify(t, n))
			}
		}
	})
}
