package cli

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/balsa/balsatest"
	"balsa/kv"
	"balsa/linearizability_test/level"
)

// agedFile is a file that was written so many days ago.
type agedFile struct {
	name, content string
	days          int
}

func directoryWith(t *testing.T, files ...agedFile) string {
	t.Helper()
	dir := t.TempDir()
	for _, file := range files {
		path, then := filepath.Join(dir, file.name), time.Now().AddDate(0, 0, -file.days)
		if err := errors.Join(os.WriteFile(path, []byte(file.content), 0o600), os.Chtimes(path, then, then)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func namesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

// runOn runs a command against a cluster in this process.
func runOn(c *balsatest.Cluster, args ...string) (out, errs string, code int) {
	var stdout, stderr strings.Builder
	code = Run(append(args, "--endpoints", c.Addresses()[0]), strings.NewReader(""), &stdout, &stderr)
	return stdout.String(), stderr.String(), code
}

// nextBackup returns a backup with a higher revision than the last one.
func nextBackup(t *testing.T, c *balsatest.Cluster) string {
	t.Helper()
	if _, err := c.Client().Put(t.Context(), []byte("key"), []byte("value")); err != nil {
		t.Fatal(err)
	}
	out, errs, code := runOn(c, "backup", "-")
	if code != exitOK {
		t.Fatalf("exit code %d, %s", code, errs)
	}
	return out
}

func TestRotationFreesFullDisk(t *testing.T) {
	level.CI(t)
	if runtime.GOOS == "windows" {
		t.Skip("Windows has another error for a full disk")
	}
	t.Parallel()
	n := balsatest.Start(t, 1)
	a, b, c, latest := nextBackup(t, n), nextBackup(t, n), nextBackup(t, n), nextBackup(t, n)
	foreign := nextBackup(t, balsatest.Start(t, 1))
	contents, err := kv.VerifyBackup(strings.NewReader(a))
	if err != nil {
		t.Fatal(err)
	}
	recent := []agedFile{{"a.backup", a, 3}, {"b.backup", b, 2}, {"c.backup", c, 1}}
	old := []agedFile{{"a.backup", a, 50}, {"b.backup", b, 40}, {"renamed", a, 60}}
	for _, test := range []struct {
		name  string
		files []agedFile
		room  int   // for so many files
		other error // of the cluster
		want  string
		fails bool
	}{
		{name: "room", files: old, room: 9, want: "new.backup renamed"},
		{name: "full of expired backups", files: old, room: 3, want: "new.backup renamed"},
		{name: "full of recent backups", files: recent, room: 3, want: "b.backup c.backup new.backup"},
		{name: "one deletion is not enough", files: recent, room: 2, want: "c.backup new.backup"},
		{name: "room for one backup", files: old, room: 2, want: "b.backup renamed", fails: true},
		{name: "no room at all", fails: true},
		{name: "the cluster is down", files: old, room: 9, other: errors.New("no leader"), want: "a.backup b.backup renamed", fails: true},
		{name: "incomplete files", files: []agedFile{{"a.backup", a, 3}, {"b.backup", b, 2}, {"killed.backup.part", c, 1}, {"running.backup.part", c, 0}},
			room: 4, want: "a.backup b.backup new.backup running.backup.part"},
		{name: "the newest is damaged", files: []agedFile{{"a.backup", a, 50}, {"b.backup", b, 40}, {"c.backup", c[:len(c)-1], 1}},
			want: "b.backup", fails: true},
		{name: "the oldest was copied last", files: []agedFile{{"a.backup", a, 0}, {"b.backup", b, 40}}, want: "b.backup", fails: true},
		{name: "files of others", files: []agedFile{{"a.backup", a, 60}, {"cluster.backup", foreign, 50}, {"sql.backup", "PGDMP", 50}, {"sql.backup.part", "PGDMP", 50}},
			want: "a.backup cluster.backup sql.backup sql.backup.part", fails: true},
	} {
		dir := directoryWith(t, test.files...)
		r := rotation{file: filepath.Join(dir, "new.backup"), cluster: func() string { return contents.Cluster }, maxAge: 30 * 24 * time.Hour, log: io.Discard}
		busy := false // the node still sends the backup that was broken off
		err := r.around(func() error {
			if busy {
				busy = false
				return &client.Error{Kind: client.ErrUnavailable, Problem: wire.NewProblem(wire.Busy, "sending a backup")}
			}
			return createFile(r.file, func(file *os.File) error {
				if len(namesIn(t, dir)) > test.room {
					busy = true
					return &fs.PathError{Op: "write", Path: file.Name(), Err: syscall.ENOSPC}
				}
				_, err := file.WriteString(latest)
				return errors.Join(err, test.other)
			})
		})
		if got := strings.Join(namesIn(t, dir), " "); got != test.want || (err != nil) != test.fails {
			t.Errorf("%s: the files are %q, want %q; error: %v", test.name, got, test.want, err)
		}
	}
}

func TestBackupRotates(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := balsatest.Start(t, 1)
	dir := directoryWith(t, agedFile{"expired.backup", nextBackup(t, n), 31}, agedFile{"recent.backup", nextBackup(t, n), 29})
	file := filepath.Join(dir, "today.backup")
	for _, args := range [][]string{{"-", "30d"}, {filepath.Join(dir, "today"), "30d"}, {file, "0s"}, {file, "-1h"}, {file, "30"}} {
		if _, errs, code := runOn(n, "backup", args[0], "--rotate", args[1]); code != exitUsage {
			t.Errorf("%q: exit code %d, %s", args, code, errs)
		}
	}
	for _, test := range []struct{ file, age, want string }{
		{"today.backup", "30d", "recent.backup today.backup"},
		{"z.backup", "1ns", "z.backup"},
	} {
		_, errs, code := runOn(n, "backup", filepath.Join(dir, test.file), "--rotate", test.age)
		if got := strings.Join(namesIn(t, dir), " "); code != exitOK || got != test.want || !strings.Contains(errs, "deleted ") {
			t.Errorf("--rotate %s: exit code %d, files %s, %s", test.age, code, got, errs)
		}
	}
}
