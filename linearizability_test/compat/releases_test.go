package compat

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"balsa/linearizability_test/level"
)

// releases lists all releases, oldest first.
var releases = []release{
	{commit: "743903b13127fc8a23a9fbf0af0d17cb18e96173", stopAll: true},
	{commit: "ce76c3820348d71674f90552895e8acc0298ebe5"},
	{commit: "fe347baa965cab190991b63bb0825031c26d7f36"},
	{commit: "e68a2cf200a4e6feaee09ad359cd80ed0062ed1a"},
	{commit: "8c4312788ac7500f935a273c9eef89dce1022963"},
	{commit: "16fe39fd18e5a84502d1a9db2d34831d2d8b30ba"},
	{commit: "98f9eeecc9b7ae27f6ab05f9a7a47b2148b755ec"},
	{commit: "d5ad7eba7018f20c429ec10ffea260bf881a09fc"},
	{commit: "ff462dbd8b18c446bd1311b8f68321aa173a07f4"},
}

// withVersion2 is the release that knows state version 2, and whose locks have no queue.
var withVersion2 = releases[1]

type release struct {
	commit string
	// stopAll means that its nodes cannot be in one cluster with those of later versions.
	stopAll bool
}

var record = flag.String("record", "", "write testdata/`COMMIT` again, with the program of that release")

func init() {
	flag.BoolFunc("releases", "the same as TEST_LEVEL=ci", func(string) error { return os.Setenv("TEST_LEVEL", "ci") })
}

// repository is the root of the module.
const repository = "../.."

// modulePath returns the path of the module in a directory. After .ci/rename, it differs from that of earlier releases.
func modulePath(t *testing.T, dir string) string {
	t.Helper()
	return strings.Fields(readFile(t, filepath.Join(dir, "go.mod")))[1]
}

func newestRelease() release { return releases[len(releases)-1] }

func (r release) String() string { return r.commit[:7] }

// file returns the path of a file that belongs to the release.
func (r release) file(name string) string { return filepath.Join("testdata", r.String(), name) }

func forEachRelease(t *testing.T, list []release, test func(*testing.T, release)) {
	for _, r := range list {
		t.Run(r.String(), func(t *testing.T) { test(t, r) })
	}
}

// forEachArchive runs a test for each release that has this archive, with the directory into which
// it is extracted. The newest release must have it.
func forEachArchive(t *testing.T, name string, test func(t *testing.T, dir string)) {
	for _, r := range releases {
		if _, err := os.Stat(r.file(name)); err != nil && r != newestRelease() {
			continue
		}
		t.Run(r.String(), func(t *testing.T) {
			dir := t.TempDir()
			unzip(t, r.file(name), dir)
			test(t, dir)
		})
	}
}

// source returns a directory with the source code of the release. It is the same in every run, so
// that Go's build cache applies.
//
// To keep CI from growing with each release, source skips the test below level night, unless r is the newest release or
// withVersion2, the oldest that can share a cluster with today's nodes. Call it in one subtest per release, or the skip
// also drops the remaining releases.
func (r release) source(t *testing.T) string {
	t.Helper()
	if r != newestRelease() && r != withVersion2 && *record == "" {
		level.Night(t)
	}
	if err := exec.Command("git", "cat-file", "-e", r.commit+"^{commit}").Run(); err != nil {
		t.Skipf("needs the releases: Git does not find commit %s (%v); in a shallow clone, run git fetch --unshallow", r, err)
	}
	cache, err := os.UserCacheDir()
	check(t, err)
	dir := filepath.Join(cache, "balsa", r.commit)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	check(t, os.MkdirAll(filepath.Dir(dir), 0o777))
	partial, err := os.MkdirTemp(filepath.Dir(dir), "partial")
	check(t, err)
	defer os.RemoveAll(partial)
	archive := filepath.Join(t.TempDir(), "source.zip")
	mustRun(t, repository, "git", "archive", "--output", archive, r.commit)
	unzip(t, archive, partial)
	if err := os.Rename(partial, dir); !errors.Is(err, os.ErrExist) { // another test run was faster
		check(t, err)
	}
	return dir
}

// building keeps parallel tests from writing the same program.
var building sync.Mutex

// program builds the release, and returns the path of its program.
func (r release) program(t *testing.T) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	dir := r.source(t)
	mustRun(t, dir, "go", "build", "-buildvcs=false", "./cmd/balsa")
	path, err := exec.LookPath(filepath.Join(dir, "balsa")) // adds .exe on Windows
	check(t, err)
	return path
}
