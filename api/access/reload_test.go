package access_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/access"
	"balsa/raft/platform"
	"balsa/raft/platform/texttest"
)

const (
	alice = "alice write certificate\n"
	bob   = "bob admin certificate\n"
	carol = "carol read certificate\n"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, text string) (file *access.File, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "tokens")
	write(t, path, text)
	file, err := access.Open(path)
	check(t, err)
	return file, path
}

// wantRights compares the rights of alice, bob and carol.
func wantRights(t *testing.T, file *access.File, want string) {
	t.Helper()
	var rights []string
	for _, name := range []string{"alice", "bob", "carol"} {
		client, _ := file.ByCertificate(name)
		rights = append(rights, client.Right.String())
	}
	if got := strings.Join(rights, " "); got != want {
		t.Errorf("the rights are %q, want %q", got, want)
	}
}

func wantIgnored(t *testing.T, err error, text string) {
	t.Helper()
	if !errors.As(err, new(access.IgnoredError)) || !strings.Contains(err.Error(), text) {
		t.Errorf("the error is %v, want an IgnoredError with %q", err, text)
	}
}

func needFileModes(t *testing.T) {
	if !platform.HasFileModes {
		t.Skip("this system has no file modes")
	}
}

func TestInvalidLineGrantsNothingAndOthersCount(t *testing.T) {
	for _, invalid := range []string{"bob amdin certificate\n", "bob admin\n", "alice admin certificate\n"} {
		for encoding, text := range texttest.Encodings(alice + invalid + carol) {
			t.Run(encoding, func(t *testing.T) {
				file, path := open(t, bob)
				write(t, path, text)
				wantIgnored(t, file.Reload(), "tokens, line 2: ")
				wantRights(t, file, "write none read")

				file, err := access.Open(path)
				wantIgnored(t, err, "tokens, line 2: ")
				wantRights(t, file, "write none read")
			})
		}
	}
}

func TestErrorDescribesOnlyFirstInvalidLines(t *testing.T) {
	_, err := openText(t, strings.Repeat("x\n", 1000))
	wantIgnored(t, err, "line 3: 1 words; want NAME RIGHT PROOF; and 997 more")
}

func TestFileThatOthersCanReadTakesEffect(t *testing.T) {
	file, path := open(t, alice+bob)
	write(t, path+".new", bob+carol)
	check(t, os.Chmod(path+".new", 0o644), os.Rename(path+".new", path), file.Reload())
	wantRights(t, file, "none admin read")
}

func TestFileThatOthersCanWriteOnlyRevokes(t *testing.T) {
	needFileModes(t)
	file, path := open(t, alice+bob)
	check(t, os.Chmod(path, 0o664))
	for _, step := range []struct{ text, want string }{
		{alice + bob + carol, "write admin none"},
		{"alice admin certificate\nbob read certificate\ntypo", "write read none"},
		{bob, "none read none"},
		{alice + bob + carol, "none read none"},
	} {
		write(t, path, step.text)
		wantIgnored(t, file.Reload(), "can only revoke")
		wantRights(t, file, step.want)
	}
	check(t, os.Chmod(path, 0o600), file.Reload())
	wantRights(t, file, "write admin read")
}

func TestFileThatOthersCanWriteOnlyNarrowsPrefixes(t *testing.T) {
	needFileModes(t)
	const shop, gone = "shop read limited-certificate ", "gone"
	for _, test := range []struct{ before, after, want string }{
		{`"a/" "b/"`, `"b/" "c/"`, `"b/"`},
		{`"a/b/"`, `"a/"`, `"a/b/"`},
		{`read:"a/"`, `"a/b/"`, `read:"a/b/"`},
		{`"a/"`, `read:"a/"`, `read:"a/"`},
		{`"a/"`, `"b/"`, gone},
		{`"a/"`, ``, gone},
		{``, `"a/"`, gone},
		{``, ``, ``},
	} {
		file, path := open(t, shop+test.before)
		write(t, path, shop+test.after)
		check(t, os.Chmod(path, 0o666))
		wantIgnored(t, file.Reload(), "chmod 600")
		client, ok := file.ByLimitedCertificate("shop")
		if ok != (test.want != gone) || ok && client.Prefixes() != test.want {
			t.Errorf("from %s to %s: %s (%v), want %s", test.before, test.after, client.Prefixes(), ok, test.want)
		}
	}
}

// Kubernetes replaces a Secret by swapping a symbolic link. Only the pod sees the files, whatever their mode.
func TestSecretOfKubernetesTakesEffect(t *testing.T) {
	needFileModes(t)
	for _, mode := range []os.FileMode{0o440, 0o644, 0o660} {
		dir := t.TempDir()
		in := func(name string) string { return filepath.Join(dir, name) }
		mount := func(version, text string) {
			check(t, os.Mkdir(in(version), 0o755))
			write(t, in(version+"/tokens"), text)
			check(t, os.Chmod(in(version+"/tokens"), mode))
			check(t, os.Symlink(version, in("new")), os.Rename(in("new"), in("..data")))
		}
		mount("..1", alice)
		check(t, os.Symlink("..data/tokens", in("tokens")))
		file, err := access.Open(in("tokens"))
		check(t, err)
		mount("..2", bob)
		check(t, file.Reload())
		wantRights(t, file, "none admin none")
	}
}

func TestSlowCopyDisturbsNoOtherClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, path := open(t, alice+bob+carol)
		write(t, path, "")
		var reloading sync.WaitGroup
		reloading.Go(func() {
			if err := file.ReloadWhenComplete(t.Context()); err != nil {
				t.Error(err)
			}
		})
		const text = bob + carol
		for i := range len(text) {
			time.Sleep(1501 * time.Millisecond)
			if _, ok := file.ByCertificate("carol"); !ok {
				t.Errorf("after %d bytes, carol has no right", i)
			}
			if !file.IsReloading() && !strings.Contains(text[:i], strings.TrimSpace(carol)) {
				t.Errorf("after %d bytes, the file seems to be loaded", i)
			}
			write(t, path, text[:i+1])
		}
		if reloading.Wait(); file.IsReloading() {
			t.Error("the reload has not ended")
		}
		wantRights(t, file, "none admin read")
	})
}

func TestOnlyRevocationOfLastClientWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, path := open(t, alice+bob+carol+"# the end\n")
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		write(t, path, bob+carol)
		check(t, file.ReloadWhenComplete(ended))
		wantRights(t, file, "none admin read")

		write(t, path, "")
		if err := file.ReloadWhenComplete(ended); !errors.Is(err, context.Canceled) {
			t.Errorf("the error is %v, want that of the context", err)
		}
		wantRights(t, file, "none admin read")
		check(t, file.ReloadWhenComplete(t.Context()))
		wantRights(t, file, "none none none")
	})
}
