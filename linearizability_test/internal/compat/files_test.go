package compat

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// clusterArchive has the data directories n1 to n3 of one cluster. Node 1 was stopped, node 2 was killed, and node 3
// lacks the second half of the data.
const clusterArchive = "cluster.zip"

func TestDataDirectoriesOpen(t *testing.T) {
	t.Parallel()
	forEachRelease(t, releases, func(t *testing.T, r release) {
		for _, name := range []string{"stopped", "killed"} {
			t.Run(name, func(t *testing.T) {
				if r != lastRelease() {
					level.CI(t)
				}
				dir, c := r.unpack(t, name+".zip")
				n := startAlone(t, filepath.Join(dir, "data"))
				check(t, c.verify(t, n))
				if output := n.Output().String(); strings.Contains(output, "damaged") || strings.Contains(output, "recovery_target") {
					t.Error("the node reports a loss")
				}

				// The directory must also be sound after today's program has written to it.
				c.write(t, n, "new/")
				n.Kill()
				n.Start()
				testcluster.AwaitReady(n)
				check(t, c.verify(t, n))
			})
		}
	})
}

// forEachFile runs a test for the files of each release that match a pattern.
func forEachFile(t *testing.T, pattern string, test func(t *testing.T, path string, c contents)) {
	found := false
	for _, r := range releases {
		dir, c := r.unpack(t, "files.zip")
		paths, err := fs.Glob(os.DirFS(dir), pattern)
		check(t, err)
		for _, path := range paths {
			found = true
			t.Run(r.String()+"/"+path, func(t *testing.T) { test(t, filepath.Join(dir, path), c) })
		}
	}
	if !found {
		t.Errorf("no release has a file %s", pattern)
	}
}

func TestBackupsAreRestored(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachFile(t, "backup", func(t *testing.T, path string, c contents) {
		dir := filepath.Join(t.TempDir(), "data")
		mustRun(t, "", testcluster.Program(t), "inspect", path)
		mustRun(t, "", testcluster.Program(t), "restore", path, "--id", "1", "--data-dir", dir)
		check(t, c.verifyRestored(t, startAlone(t, dir)))
	})
}

func TestExportsAreImported(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachFile(t, "export.jsonl", func(t *testing.T, path string, c contents) {
		n := startCluster(t, "", 1)[0]
		waitForTransactions(t, n)
		mustRun(t, "", testcluster.Program(t), "import", path, "--endpoints", n.API, "--timeout", "1m")
		hasTTLs := strings.Contains(readFile(t, path), `"ttl":`) // since export version 2
		for i, item := range c.Items {
			c.Items[i].Revision, c.Items[i].Session = 0, 0 // an import keeps neither
			if hasTTLs && item.Session == item.Revision {
				got, err := clientOf(t, n).Get(t.Context(), item.Key)
				check(t, err)
				c.Items[i].Session = got.Revision // a write with a ttl opens a session for its key
			}
		}
		check(t, c.verifyKeys(t, n))
	})
}

func TestHistoriesHaveTheSameResult(t *testing.T) {
	level.CI(t)
	t.Parallel()
	type report struct {
		Result           string
		Recorded, Judged int
	}
	forEachFile(t, "history.jsonl", func(t *testing.T, path string, _ contents) {
		want := decode[report](t, readFile(t, filepath.Join(filepath.Dir(path), "check.json")))
		if got := decode[report](t, mustRun(t, "", testcluster.Program(t), "check", path, "--output", "json")); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// The last line of a scenario has a hash of the final state. Any change to Raft changes it, so the
// test omits that line.
func TestScenariosAreReplayed(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachFile(t, "scenario-*.txt", func(t *testing.T, path string, _ contents) {
		actions, _, _ := strings.Cut(readFile(t, path), "\nend ")
		writeFile(t, path, actions)
		mustRun(t, "", testcluster.Program(t), "sim", "--scenario", path)
	})
}
