package linearizability_test

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/testcluster"
)

const languagesDir = "../docs/languages"

// language is the command that runs testdata/outlive in docs/languages.
type language struct {
	name    string
	command []string
}

// otherLanguages returns those that can run on this machine.
func otherLanguages(t *testing.T) (found []language) {
	if exec.Command("python3", "-c", "from typing import NotRequired").Run() == nil {
		found = append(found, language{"python", []string{"python3", "-B", languagesDir + "/testdata/outlive.py"}})
	} else {
		t.Run("python", func(t *testing.T) { t.Skip("this needs python3, version 3.11 or later") })
	}
	modules := filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache")), "balsa-lint", "npm", "node_modules")
	if _, err := os.Stat(filepath.Join(modules, "openapi-fetch")); err != nil {
		t.Run("typescript", func(t *testing.T) { t.Skip("this needs packages from npm: run bash .ci/lint install") })
		return found
	}
	dir := t.TempDir()
	out, err := exec.Command("node", filepath.Join(modules, "typescript/lib/tsc.js"), "--noCheck", "--rewriteRelativeImportExtensions",
		"--target", "es2022", "--module", "es2022", "--moduleResolution", "bundler", "--outDir", dir, languagesDir+"/testdata/outlive.ts").CombinedOutput()
	if err := errors.Join(err, os.Symlink(modules, filepath.Join(dir, "node_modules")),
		os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type": "module"}`), 0o600)); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return append(found, language{"typescript", []string{"node", filepath.Join(dir, "testdata/outlive.js")}})
}

// start starts the program as a client of the given nodes. The returned function waits until its counter and its
// watch have advanced, and checks that neither has skipped or repeated a number, and that it still has its lock.
func (l language) start(t *testing.T, endpoints []string, healthy *process) (continues func()) {
	cmd := exec.Command(l.command[0], slices.Concat(l.command[1:], []string{l.name})...)
	scheme, ca := "https://", filepath.Join(secrets.dir, "ca.crt")
	if *plain {
		scheme, ca = "http://", ""
	}
	cmd.Env = append(append(os.Environ(), securityEnvironment()...), "NODES="+scheme+strings.Join(endpoints, ","+scheme),
		"SSL_CERT_FILE="+ca, "NODE_EXTRA_CA_CERTS="+ca, "PYTHONPATH="+languagesDir)
	p := testcluster.Start(t, cmd)
	token := healthy.awaitRevision(l.name)
	printed := func(word string) (count int) {
		for line := range strings.Lines(p.Output().String()) {
			if strings.HasPrefix(line, word) && strings.HasSuffix(line, "\n") {
				if count++; strings.TrimSpace(line) != fmt.Sprint(word, count) {
					t.Fatalf("%s has printed %q, want %s%d", l.name, line, word, count)
				}
			}
		}
		return count
	}
	return func() {
		next := printed("counted ") + 1
		testcluster.Until(t, "the counter and the watch in "+l.name, func() bool {
			select {
			case <-p.Exited():
				t.Fatalf("the program in %s has ended", l.name)
			default:
			}
			return printed("counted ") >= next && printed("saw ") >= next
		})
		if now := healthy.awaitRevision(l.name); now != token {
			t.Errorf("the lock of %s has revision %d, and had %d", l.name, now, token)
		}
	}
}
