//go:build unix

package compat

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/api/access"
	"balsa/api/client"
	"balsa/kv"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

// secure returns nodes with certificates from one CA, and a token file for each, in which shop is
// unlimited.
func secure(t *testing.T, size int) (nodes []*testcluster.Node, ca string) {
	t.Helper()
	nodes, ca = testcluster.New(t, size), filepath.Join(t.TempDir(), "certs")
	check(t, certs.CreateCA(ca))
	for _, n := range nodes {
		dir, err := certs.CreateNode(ca, uint64(n.ID), []string{strings.Split(n.API, ":")[0]})
		check(t, err)
		check(t, access.AddCertificate(tokensOf(ca, n), "shop", access.Write))
		n.Flags = []string{"--certs-dir", dir, "--token-file", tokensOf(ca, n)}
	}
	return nodes, ca
}

func tokensOf(ca string, n *testcluster.Node) string {
	return filepath.Join(ca, fmt.Sprint("tokens", n.ID))
}

func TestReleaseNeverTakesLimitedClientForUnlimited(t *testing.T) {
	level.CI(t)
	old := withVersion2.program(t)
	nodes, ca := secure(t, 1)
	n, tokens := nodes[0], tokensOf(ca, nodes[0])
	n.Program = old
	testcluster.Bootstrap(nodes)
	dir, err := certs.CreateClient(ca, "shop")
	check(t, err)
	waitUntilWritable(t, connect(t, n, dir, ""), "blog/a")

	// The operator limits shop, and keeps its name and its private key.
	check(t, errors.Join(os.Remove(tokens), os.Remove(filepath.Join(dir, "client.crt"))))
	_, err = certs.CreateLimitedClient(ca, "shop")
	check(t, err)
	check(t, access.AddCertificate(tokens, "shop", access.Write, access.Prefix{Bytes: "shop/"}))
	token, err := access.AddLimitedToken(tokens, "shop", access.Write, access.Prefix{Bytes: "shop/"})
	check(t, err)
	limited := readFile(t, tokens)
	refuses := func(when string) {
		t.Helper()
		for _, c := range []*client.Client{connect(t, n, dir, ""), connect(t, n, ca, token)} {
			if _, err := c.Get(t.Context(), []byte("blog/a")); !errors.Is(err, client.ErrUnauthenticated) {
				t.Errorf("%s: %v", when, err)
			}
		}
	}
	reload := func(message string) {
		t.Helper()
		n.Signal(syscall.SIGHUP)
		eventually(t, "the node logs "+message, func() error {
			if out := n.Output().String(); !strings.Contains(out, message) {
				return errors.New(out)
			}
			return nil
		})
		refuses(message)
	}
	reload("cannot read the tokens again")

	// Nor if the operator edits the lines until the release accepts them.
	writeFile(t, tokens, strings.NewReplacer("limited-token:", "sha256:", "limited-", "", `"shop/"`, "").Replace(limited))
	reload("INF read the tokens again")
	n.Terminate()
	n.Start()
	refuses("after a start with the edited file")
	n.Terminate()

	writeFile(t, tokens, limited)
	if r := run(t, "", old, n.Args()...); r.code == 0 || !strings.Contains(r.stderr, "line 1") {
		t.Errorf("a start with the file: exit code %d, %s", r.code, r.stderr)
	}
}

func TestSessionsOfLimitedClientsWaitForUpgrade(t *testing.T) {
	level.CI(t)
	old := withVersion2.program(t)
	nodes, ca := secure(t, 3)
	nodes[2].Program = old
	token, err := access.AddLimitedToken(tokensOf(ca, nodes[0]), "blog", access.Write, access.Prefix{Bytes: "blog/"})
	check(t, err)
	dir, err := certs.CreateClient(ca, "shop")
	check(t, err)
	testcluster.Bootstrap(nodes)
	limited := connect(t, nodes[0], ca, token)
	waitUntilWritable(t, connect(t, nodes[2], dir, ""), "shop/a")
	if _, err := limited.OpenSession(t.Context(), time.Hour); err == nil || !strings.Contains(err.Error(), kv.ErrUnknownCommand.Error()) {
		t.Errorf("a session in a mixed cluster: %v", err)
	}
	waitUntilWritable(t, connect(t, nodes[2], dir, ""), "shop/b") // the old node has not stopped
	nodes[2].Terminate()
	nodes[2].Program = ""
	nodes[2].Start()
	waitUntilWritable(t, limited, "blog/a")
	session, err := limited.OpenSession(t.Context(), time.Hour)
	check(t, err)
	defer session.Close(t.Context())
	_, err = session.Lock(t.Context(), []byte("blog/lock"), nil)
	check(t, err)

	// The way back, with these sessions in the backup.
	file, back := filepath.Join(t.TempDir(), "backup"), testcluster.New(t, 1)[0]
	mustRun(t, "", testcluster.Program(t), "backup", file, "--endpoints", nodes[0].API, "--certs-dir", dir)
	mustRun(t, "", old, "restore", file, "--id", "1", "--data-dir", back.Dir)
	back.Program = old
	back.Start()
	waitUntilReady(t, back)
	for key, want := range map[string]int{"blog/a": http.StatusOK, "blog/lock": http.StatusNotFound} {
		if got := send(t, back.API, "GET /api/kv/"+key, "").status; got != want {
			t.Errorf("%s after the restore: status %d, want %d", key, got, want)
		}
	}
}
