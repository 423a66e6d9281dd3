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
	"743903b13127fc8a23a9fbf0af0d17cb18e96173",
	"ce76c3820348d71674f90552895e8acc0298ebe5",
	"fe347baa965cab190991b63bb0825031c26d7f36",
	"e68a2cf200a4e6feaee09ad359cd80ed0062ed1a",
	"8c4312788ac7500f935a273c9eef89dce1022963",
	"16fe39fd18e5a84502d1a9db2d34831d2d8b30ba",
	"98f9eeecc9b7ae27f6ab05f9a7a47b2148b755ec",
	"d5ad7eba7018f20c429ec10ffea260bf881a09fc",
	"ff462dbd8b18c446bd1311b8f68321aa173a07f4",
	"a4aba3ee525b90b3ae1ffafef60ef2a4e5f02e6d",
	"38c68dff9c7ccd18c324344cbec3376ac2c26ab5",
}

// release is the hash of a released commit.
type release string

var record = flag.Bool("record", false, "write the test data of the last release, with its program")

// repository is the root of the module.
const repository = "../../.."

// modulePath returns the path of the module in a directory. After .ci/rename, it differs from that of earlier releases.
func modulePath(t *testing.T, dir string) string {
	t.Helper()
	return strings.Fields(readFile(t, filepath.Join(dir, "go.mod")))[1]
}

func lastRelease() release { return releases[len(releases)-1] }

func (r release) String() string { return string(r[:7]) }

// file returns the path of a file that belongs to the release.
func (r release) file(name string) string { return filepath.Join("testdata", r.String(), name) }

// extract returns a new directory with the contents of one of the release's archives.
func (r release) extract(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	unzip(t, r.file(name), dir)
	return dir
}

func forEachRelease(t *testing.T, list []release, test func(*testing.T, release)) {
	for _, r := range list {
		t.Run(r.String(), func(t *testing.T) { test(t, r) })
	}
}

// firstAndLast leaves the releases in between to the level night, so that CI does not grow with each release.
func firstAndLast(list []release) []release {
	return level.Pick(nil, []release{list[0], list[len(list)-1]}, list)
}

// forEachArchive runs a test for each release that has this archive, with the directory into which
// it is extracted. The last release must have it.
func forEachArchive(t *testing.T, name string, test func(t *testing.T, dir string)) {
	for _, r := range releases {
		if _, err := os.Stat(r.file(name)); err != nil && r != lastRelease() {
			continue
		}
		t.Run(r.String(), func(t *testing.T) { test(t, r.extract(t, name)) })
	}
}

// source returns a directory with the source code of the release. It is the same in every run, so
// that Go's build cache applies.
func (r release) source(t *testing.T) string {
	t.Helper()
	if err := exec.Command("git", "cat-file", "-e", string(r)+"^{commit}").Run(); err != nil {
		t.Skipf("needs the releases: Git does not find commit %s (%v); in a shallow clone, run git fetch --unshallow", r, err)
	}
	cache, err := os.UserCacheDir()
	check(t, err)
	dir := filepath.Join(cache, "balsa", string(r))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	check(t, os.MkdirAll(filepath.Dir(dir), 0o777))
	partial, err := os.MkdirTemp(filepath.Dir(dir), "partial")
	check(t, err)
	defer os.RemoveAll(partial)
	archive := filepath.Join(t.TempDir(), "source.zip")
	mustRun(t, repository, "git", "archive", "--output", archive, string(r))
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
