package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"balsa/linearizability_test/testcluster"
)

// TestRecord writes testdata/COMMIT and the list of names for the last release. It only runs with -record.
func TestRecord(t *testing.T) {
	if !*record {
		t.Skip("add -record to write the test data of the last release")
	}
	r := lastRelease()
	program, source := r.program(t), r.source(t)
	check(t, os.MkdirAll(r.file(""), 0o777))
	t.Run("stopped", func(t *testing.T) {
		recordDirectory(t, program, r.file("stopped.zip"), (*testcluster.Process).Terminate)
	})
	t.Run("killed", func(t *testing.T) { recordDirectory(t, program, r.file("killed.zip"), (*testcluster.Process).Kill) })
	t.Run("files", func(t *testing.T) { recordFiles(t, program, r.file("files.zip")) })
	t.Run("cluster", func(t *testing.T) { recordCluster(t, program, r.file(clusterArchive)) })
	t.Run("names", func(t *testing.T) { writeFile(t, namesFile, collectNames(t, program).String()) })
	t.Run("solved", func(t *testing.T) { recordSolved(t, program, source, r.file(solvedArchive)) })
	t.Run("secure", func(t *testing.T) { recordSecure(t, program, r.file(secureArchive)) })
	t.Run("replica", func(t *testing.T) { recordReplica(t, source, r.file(replicaArchive)) })
	t.Run("exercises", func(t *testing.T) { recordExercises(t, program, source, r.file(exercisesArchive)) })
	t.Run("python", func(t *testing.T) { recordPython(t, program, source, r.file(pythonArchive)) })
	t.Run("small server", func(t *testing.T) { recordSmallServer(t, source, r.file(smallServerArchive)) })
}

// recordDirectory archives the data directory of node 1, the only one of its cluster. The first
// half of the data is in the state only, because the log is compacted. After a kill, the second
// half is in the log only.
func recordDirectory(t *testing.T, program, archive string, end func(*testcluster.Process)) {
	dir := t.TempDir()
	n := startCluster(t, program, 1, shortLog)[0]
	var c contents
	c.write(t, n, "first/")
	n.Terminate() // flushes the state, so that the log can be compacted
	n.Start()
	testcluster.AwaitReady(n)
	c.write(t, n, "second/")
	if status := statusOf(t, n); status.FirstIndex < 100 {
		t.Fatalf("the log is not compacted: it begins at %d", status.FirstIndex)
	}
	end(n.Process)
	check(t, os.Rename(n.Dir, filepath.Join(dir, "data")))
	c.save(t, dir)
	zipDir(t, dir, archive)
}

func recordCluster(t *testing.T, program, archive string) {
	dir := t.TempDir()
	nodes := startCluster(t, program, 3, shortLog)
	var c contents
	c.write(t, nodes[0], "first/")
	nodes[2].Terminate()
	c.write(t, nodes[0], "second/")
	nodes[1].Kill()
	nodes[0].Terminate()
	for _, n := range nodes {
		check(t, os.Rename(n.Dir, filepath.Join(dir, fmt.Sprint("n", n.ID))))
	}
	c.save(t, dir)
	zipDir(t, dir, archive)
}

// recordFiles archives the files that the commands of a release write.
func recordFiles(t *testing.T, program, archive string) {
	dir := t.TempDir()
	n := startCluster(t, program, 1)[0]
	var c contents
	c.write(t, n, "first/")
	c.save(t, dir)
	mustRun(t, dir, program, "backup", "backup", "--endpoints", n.API)
	export := mustRun(t, dir, program, "export", "--include-expiring", "--endpoints", n.API)
	writeFile(t, filepath.Join(dir, "export.jsonl"), export)
	mustRun(t, dir, program, "torture", "--duration", "2s", "--rate", "150", "--record", "history.jsonl", "--endpoints", n.API)
	writeFile(t, filepath.Join(dir, "check.json"), mustRun(t, dir, program, "check", "history.jsonl", "--output", "json"))
	for seed := range 3 {
		mustRun(t, dir, program, "sim", "--seed", fmt.Sprint(seed+1), "--ticks", "100", "--record", fmt.Sprintf("scenario-%d.txt", seed+1))
	}
	zipDir(t, dir, archive)
}
