package compat

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// smallServerArchive contains the data directory of a single-server balsa-mini cluster. The server wrote
// smallServerKeys keys, enough that the first ones are no longer in its log.
const (
	smallServerArchive = "mini.zip"
	smallServerKeys    = 250
)

// startSmallServer starts a balsa-mini, and waits until it leads.
func startSmallServer(t *testing.T, program, dir string) (p *testcluster.Process, api string) {
	a := testcluster.FreeAddresses(t, 3)
	// The advertised RPC address must stay the same across restarts. A fixed port is safe, because no peer dials it.
	p = testcluster.Start(t, exec.Command(program, "--id", "1", "--data-dir", dir,
		"--api-addr", a[0], "--rpc-addr", a[1], "--gossip-addr", a[2], "--advertise-rpc-addr", "127.0.0.1:21001"))
	testcluster.Eventually(t, "the small server leads", func(context.Context) error {
		r, err := http.Get("http://" + a[0] + "/api/consistent_read/missing")
		if err == nil && (r.Body.Close() != nil || r.StatusCode != http.StatusNotFound) {
			return errors.New(r.Status)
		}
		return err
	})
	return p, a[0]
}

func writeToSmallServer(t *testing.T, api string, i int) {
	t.Helper()
	if r := send(t, api, "POST /api/write", fmt.Sprintf(`{"key":"k%d","value":"v%[1]d"}`, i)); r.status != http.StatusOK {
		t.Fatalf("write %d: %s", i, r.body)
	}
}

func recordSmallServer(t *testing.T, module, archive string) {
	dir := t.TempDir()
	p, api := startSmallServer(t, build(t, module, "./cmd/balsa-mini"), dir)
	for i := range smallServerKeys {
		writeToSmallServer(t, api, i)
	}
	p.Kill()
	zipDir(t, dir, archive)
}

func TestDirectoriesOfSmallServerOpen(t *testing.T) {
	level.CI(t)
	t.Parallel()
	program := build(t, repository, "./cmd/balsa-mini")
	forEachArchive(t, smallServerArchive, func(t *testing.T, dir string) {
		_, api := startSmallServer(t, program, dir)
		writeToSmallServer(t, api, smallServerKeys)
		for i := range smallServerKeys + 1 {
			r := send(t, api, fmt.Sprint("GET /api/consistent_read/k", i), "")
			if decode[struct{ Value string }](t, r.body).Value != fmt.Sprint("v", i) {
				t.Fatalf("key %d: %s", i, r.body)
			}
		}
	})
}
