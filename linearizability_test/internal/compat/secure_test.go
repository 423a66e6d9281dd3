package compat

import (
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

// secureArchive has certificates, a token file with each kind of line, the tokens, and a data
// directory in which a session of the limited client shop holds a lock.
const secureArchive = "secure.zip"

// createCertificates creates those of node 1 and of two clients in dir/certs.
func createCertificates(t *testing.T, program, dir string, n *testcluster.Node) {
	host, _, _ := strings.Cut(n.API, ":")
	for _, line := range []string{"cert ca", "cert node 1 " + host, "cert client alice", "cert client blog --limited"} {
		mustRun(t, dir, program, strings.Fields(line)...)
	}
}

func recordSecure(t *testing.T, program, archive string) {
	dir, n := t.TempDir(), testcluster.New(t, 1)[0]
	createCertificates(t, program, dir, n)
	for file, line := range map[string]string{
		"admin.token": "token admin admin",
		"shop.token":  "token shop write --prefix shop/ --read-prefix prices/",
	} {
		writeFile(t, filepath.Join(dir, file), mustRun(t, dir, program, strings.Fields(line)...))
	}
	mustRun(t, dir, program, "token", "alice", "write", "--certificate")
	mustRun(t, dir, program, "token", "blog", "write", "--certificate", "--prefix", "blog/")
	n.Program, n.Dir = program, filepath.Join(dir, "data")
	n.Flags = []string{"--certs-dir", filepath.Join(dir, "certs", "node1"), "--token-file", filepath.Join(dir, "tokens")}
	n.Start()
	waitUntilWritable(t, connect(t, n, filepath.Join(dir, "certs"), tokenIn(t, dir, "admin")), "prices/a")
	shop := connect(t, n, filepath.Join(dir, "certs"), tokenIn(t, dir, "shop"))
	session, err := shop.OpenSession(t.Context(), 720*time.Hour)
	check(t, err)
	_, err = session.Lock(t.Context(), []byte("shop/lock"), nil)
	check(t, err)
	n.Terminate()
	zipDir(t, dir, archive)
}

func tokenIn(t *testing.T, dir, name string) string {
	return strings.TrimSpace(readFile(t, filepath.Join(dir, name+".token")))
}

// The recorded certificates expire, so this test uses new ones with the same names.
func TestClientsKeepTheirRights(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachSecureArchive(t, func(t *testing.T, dir string) {
		fresh, n := t.TempDir(), testcluster.New(t, 1)[0]
		createCertificates(t, testcluster.Program(t), fresh, n)
		ca := filepath.Join(fresh, "certs")
		n.Dir = filepath.Join(dir, "data")
		n.Flags = []string{"--certs-dir", filepath.Join(ca, "node1"), "--token-file", filepath.Join(dir, "tokens")}
		n.Start()
		clients := map[string]*client.Client{
			"admin": connect(t, n, ca, tokenIn(t, dir, "admin")),
			"shop":  connect(t, n, ca, tokenIn(t, dir, "shop")),
			"alice": connect(t, n, filepath.Join(ca, "alice"), ""),
			"blog":  connect(t, n, filepath.Join(ca, "blog"), ""),
		}
		waitUntilWritable(t, clients["admin"], "a")
		for name, c := range clients {
			for _, owner := range []string{"shop", "blog", "prices"} {
				var want error
				if name != owner && name != "admin" && name != "alice" {
					want = client.ErrForbidden
				}
				if _, err := c.Put(t.Context(), []byte(owner+"/b"), nil); !errors.Is(err, want) {
					t.Errorf("%s writes %s/b: %v, want %v", name, owner, err, want)
				}
			}
		}
		_, err := clients["shop"].Get(t.Context(), []byte("prices/a"))
		check(t, err)

		// A limited client can write keys only in its own sessions.
		lock, err := clients["shop"].Get(t.Context(), []byte("shop/lock"))
		check(t, err)
		for _, name := range []string{"shop", "blog"} {
			_, err := clients[name].Txn(t.Context(), client.Txn{Then: []client.Op{{Key: []byte(name + "/c"), Session: lock.Session}}})
			if (err == nil) != (name == "shop") {
				t.Errorf("%s uses the session of shop: %v", name, err)
			}
		}
	})
}

// A backup has the name of a limited client in the record of its session.
func TestLastReleaseRestoresSessionsOfLimitedClients(t *testing.T) {
	level.Night(t)
	t.Parallel()
	program := lastRelease().program(t)
	n := startHeldBack(t, filepath.Join(lastRelease().extract(t, secureArchive), "data"))
	back := restoreWith(t, program, n)
	for key, want := range map[string]int{"prices/a": http.StatusOK, "shop/lock": http.StatusNotFound} {
		if got := send(t, back.API, "GET /api/kv/"+key, "").status; got != want {
			t.Errorf("%s after the restore: status %d, want %d", key, got, want)
		}
	}
}

// Virtual time lets the handshake happen while the certificates are valid.
func TestCertificatesAreAccepted(t *testing.T) {
	t.Parallel()
	forEachSecureArchive(t, func(t *testing.T, dir string) {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(dir, "certs", "node1")
			pair, err := tls.LoadX509KeyPair(filepath.Join(path, "node.crt"), filepath.Join(path, "node.key"))
			check(t, err)
			time.Sleep(time.Until(pair.Leaf.NotBefore) + 24*time.Hour)
			node, err := certs.OpenNode(path)
			check(t, err)
			for name, want := range map[string][2]string{"alice": {"alice", ""}, "blog": {"", "blog"}} {
				c, err := certs.OpenClient(filepath.Join(dir, "certs", name))
				check(t, err)
				config := c.Client()
				config.ServerName = "localhost"
				here, there := net.Pipe()
				server, sent := tls.Server(there, node.Server()), make(chan error, 1)
				go func() {
					sent <- tls.Client(here, config).Handshake()
					_, _ = io.Copy(io.Discard, here) // a pipe has no buffer for the server's tickets
				}()
				err = server.Handshake()
				there.Close()
				check(t, errors.Join(err, <-sent))
				shown := server.ConnectionState().PeerCertificates[0]
				if got := [2]string{certs.ClientName(shown), certs.LimitedClientName(shown)}; got != want {
					t.Errorf("the unlimited and the limited name of %s are %q, want %q", name, got, want)
				}
			}
		})
	})
}

// forEachSecureArchive makes the files private again, because balsa refuses secrets that others can read.
func forEachSecureArchive(t *testing.T, test func(t *testing.T, dir string)) {
	forEachArchive(t, secureArchive, func(t *testing.T, dir string) {
		check(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error { return errors.Join(err, os.Chmod(path, 0o700)) }))
		test(t, dir)
	})
}
