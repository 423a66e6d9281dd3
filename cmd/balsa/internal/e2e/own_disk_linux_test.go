package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// The root of a new file system has a lost+found that only root may read.
func TestStorageMetricsWithOwnDisk(t *testing.T) {
	level.CI(t)
	t.Parallel()
	home := serviceHome(t)
	for name, script := range map[string]string{
		"mounted":       "mv disk data",
		"linked":        "ln -s disk data",
		"log-linked":    "mkdir data && ln -s ../disk data/log",
		"state-mounted": "mkdir data && mv disk data/state",
	} {
		t.Run(name, func(t *testing.T) {
			prepare := exec.Command("sh", "-ec", fmt.Sprintf(`mkdir -p %s/disk/lost+found; cd %[1]s; chmod 700 disk/lost+found
				%s; find . ! -name lost+found -exec chown %d {} +`, name, script, serviceUser))
			prepare.Dir = home
			noErrors(t, prepare.Run())
			n := &node{id: 1, dir: filepath.Join(home, name, "data"), api: anyPort, rpc: anyPort, gossip: anyPort}
			n.process = asServiceUser(t, home, "balsa", n.serve(t)...)
			n.waitUntilListening(t)
			put(t, clientOf(t, n), "key", "value")
			n.stopCleanly(t)
			n.damage(t, "truncate -s 500000000 log/file state/file")
			n.process = asServiceUser(t, home, "balsa", n.serve(t)...)
			n.waitUntilListening(t)
			want := regexp.MustCompile(`(?s)\nbalsa_storage_available_bytes [1-9].*\nbalsa_storage_size_bytes 1\.0\d+e\+09`)
			testcluster.Eventually(t, "the node reports its disk", func(context.Context) error {
				if metrics := metricsOf(t, n); !want.MatchString(metrics) {
					return fmt.Errorf("the metrics are %q", regexp.MustCompile(`\nbalsa_storage.*`).FindAllString(metrics, -1))
				}
				return nil
			})
		})
	}
}
