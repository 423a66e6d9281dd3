//go:build unix

package compat

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

func TestOldAndNewWaitersAreServedInOrder(t *testing.T) {
	level.Night(t)
	programs := []string{lastRelease().program(t), testcluster.Program(t)}
	for _, server := range programs {
		n := startCluster(t, server, 1)[0]
		waitForTransactions(t, n)
		c, err := client.New(client.Config{Addresses: []string{n.API}})
		check(t, err)
		defer c.Close()
		holder, err := c.OpenSession(t.Context(), time.Hour)
		check(t, err)
		_, err = holder.Lock(t.Context(), []byte("job"), nil)
		check(t, err)
		dir := t.TempDir()
		var jobs []*testcluster.Process
		for i, program := range []int{0, 1, 1, 0, 0, 1, 0, 1, 1} {
			cmd := exec.Command(programs[program], "lock", "job", "--endpoints", n.API, "--ttl", "1m", "--", "sh", "-c", fmt.Sprintf("printf %d >>order", i))
			cmd.Dir = dir
			jobs = append(jobs, testcluster.Start(t, cmd))
			testcluster.Eventually(t, "the job waits", func(context.Context) error {
				if page := decode[wire.Page](t, send(t, n.API, "GET /api/kv?prefix="+wire.WaitersPrefix("job"), "").body); len(page.Items) != len(jobs) {
					return fmt.Errorf("there are %d waiters", len(page.Items))
				}
				return nil
			})
		}
		check(t, holder.Close(t.Context()))
		for _, job := range jobs {
			if code := job.Wait(); code != 0 {
				t.Errorf("exit code %d: %s", code, job.Output())
			}
		}
		if order := readFile(t, filepath.Join(dir, "order")); order != "012345678" {
			t.Errorf("the jobs ran in the order %s", order)
		}
	}
}
