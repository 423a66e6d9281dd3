package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// newCA creates a CA and returns its directory.
func newCA(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	if err := CreateCA(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

func createNode(t *testing.T, dir string, id uint64) (path string) {
	t.Helper()
	path, err := CreateNode(dir, id, []string{"db1.example.com", "10.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func openNode(t *testing.T, path string) *Directory {
	t.Helper()
	d, err := OpenNode(path)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestNodesAuthenticateEachOther(t *testing.T) {
	dir := newCA(t)
	one, two := openNode(t, createNode(t, dir, 1)), openNode(t, createNode(t, dir, 2))
	var peers []uint64
	recording := func(d *Directory) *tls.Config {
		config := d.Peer().Clone()
		config.VerifyConnection = func(state tls.ConnectionState) error {
			id, err := NodeID(state.PeerCertificates[0])
			peers = append(peers, id)
			return errors.Join(err, d.Peer().VerifyConnection(state))
		}
		return config
	}
	// The listening side verifies last.
	if c, s := handshakeErrors(t, recording(one), recording(two)); c != nil || s != nil || len(peers) != 2 || peers[0] != 2 || peers[1] != 1 {
		t.Errorf("the errors are %v and %v, the peers %v", c, s, peers)
	}
}

func TestClientsNeedNoCertificate(t *testing.T) {
	dir := newCA(t)
	node := openNode(t, createNode(t, dir, 1))
	alice, err := CreateClient(dir, "alice")
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{dir: "", alice: "alice"} { // dir contains only the CA
		client, err := OpenClient(path)
		if err != nil {
			t.Fatal(err)
		}
		name := ""
		server := node.Server().Clone()
		server.VerifyConnection = func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) > 0 {
				name = ClientName(state.PeerCertificates[0])
			}
			return nil
		}
		if c, s := handshakeErrors(t, client.Client(), server); c != nil || s != nil || name != want {
			t.Errorf("the errors are %v and %v, the client is %q, want %q", c, s, name, want)
		}
	}
}

// A failure can leave a key without its certificate. The same happens if an operator deletes a
// certificate to renew it. The next attempt keeps the key, so other certificates stay valid.
func TestInterruptedCommandCanBeRepeated(t *testing.T) {
	dir := newCA(t)
	node := openNode(t, createNode(t, dir, 1))
	for certificate, create := range map[string]func() error{
		"ca.crt":         func() error { return CreateCA(dir) },
		"node1/node.crt": func() error { _, err := CreateNode(dir, 1, nil); return err },
	} {
		path := filepath.Join(dir, certificate)
		key := strings.TrimSuffix(path, ".crt") + ".key"
		before := read(t, key)
		if err := create(); err == nil || !strings.Contains(err.Error(), "already exists") {
			t.Errorf("%s was written again: %v", certificate, err)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := create(); err != nil || read(t, key) != before {
			t.Errorf("%s is not created from the existing key: %v", certificate, err)
		}
	}
	renewed := openNode(t, createNode(t, dir, 2))
	if c, s := handshakeErrors(t, renewed.Peer(), node.Peer()); c != nil || s != nil {
		t.Errorf("after a renewal, nodes reject each other: %v, %v", c, s)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestTruncatedKeyIsNotReplaced(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, caKeyFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := CreateCA(dir); err == nil || !strings.Contains(err.Error(), "restore it from a copy, or delete it") {
		t.Errorf("the error is %v", err)
	}
}

func TestInvalidNamesAreRejected(t *testing.T) {
	dir := newCA(t)
	for _, name := range []string{"", "..", "a/b", "-v", "node1", "two words", strings.Repeat("a", 65)} {
		if _, err := CreateClient(dir, name); !errors.Is(err, ErrInvalidName) {
			t.Errorf("client %q: %v", name, err)
		}
	}
	for _, host := range []string{"", "10.0.0.1:3001", "https://db1", "0.0.0.0", "::"} {
		if _, err := CreateNode(dir, 1, []string{host}); !errors.Is(err, ErrInvalidName) {
			t.Errorf("host %q: %v", host, err)
		}
	}
}

func TestCertificateContainsEachHostOnce(t *testing.T) {
	path, err := CreateNode(newCA(t), 1, []string{"127.0.0.1", "10.0.0.1", "db1", "localhost", "10.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(path, "node.crt"), filepath.Join(path, "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := hostsOf(pair.Leaf), "localhost, db1, 127.0.0.1, ::1, 10.0.0.1"; got != want {
		t.Errorf("the hosts are %s, want %s", got, want)
	}
}

// A node reports the mistakes of its operator at the start, not when other nodes reject it.
func TestInvalidDirectoryIsReported(t *testing.T) {
	for _, test := range []struct {
		name   string
		damage func(t *testing.T, path string) error
		want   string
	}{
		{"directory of the CA", func(_ *testing.T, path string) error { return os.Remove(filepath.Join(path, "node.crt")) }, "balsa cert node creates"},
		{"no CA", func(_ *testing.T, path string) error { return os.Remove(filepath.Join(path, caFile)) }, "balsa cert creates"},
		{"empty CA", func(_ *testing.T, path string) error { return os.Truncate(filepath.Join(path, caFile), 0) }, "contains no certificate"},
		{"key of another certificate", func(t *testing.T, path string) error {
			return os.Rename(filepath.Join(createNode(t, newCA(t), 1), "node.key"), filepath.Join(path, "node.key"))
		}, "private key does not match"},
		{"CA of another cluster", func(t *testing.T, path string) error {
			return os.Rename(filepath.Join(newCA(t), caFile), filepath.Join(path, caFile))
		}, "comes from another CA"},
		{"expired certificate", func(_ *testing.T, path string) error {
			if err := os.Remove(filepath.Join(path, "node.crt")); err != nil {
				return err
			}
			template := newTemplate("node 1", -time.Minute)
			template.URIs = []*url.URL{nameURI(kindNode, "1")}
			_, err := createOwner(filepath.Dir(path), "node1", kindNode, template)
			return err
		}, "the certificate of node 1 expired on"},
		{"key that others can read", func(_ *testing.T, path string) error { return os.Chmod(filepath.Join(path, "node.key"), 0o644) }, "run chmod 600"},
		{"gossip key that others can read", func(_ *testing.T, path string) error { return os.Chmod(filepath.Join(path, GossipKeyFile), 0o644) }, "run chmod 600"},
	} {
		t.Run(test.name, func(t *testing.T) {
			path := createNode(t, newCA(t), 1)
			if err := test.damage(t, path); err != nil {
				t.Fatal(err)
			}
			if _, err := OpenNode(path); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("the error is %v, want %q", err, test.want)
			}
		})
	}
}

func TestInvalidCertificateIsNotLoaded(t *testing.T) {
	dir := newCA(t)
	path := createNode(t, dir, 1)
	node := openNode(t, path)
	before := node.Peer()
	if err := os.Remove(filepath.Join(path, "node.key")); err != nil {
		t.Fatal(err)
	}
	if err := node.Reload(); !errors.Is(err, fs.ErrNotExist) || node.Peer() != before {
		t.Errorf("without a key: %v", err)
	}
	if err := os.Rename(filepath.Join(createNode(t, dir, 2), "node.key"), filepath.Join(path, "node.key")); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(dir, "node2", "node.crt"), filepath.Join(path, "node.crt")); err != nil {
		t.Fatal(err)
	}
	if err := node.Reload(); err == nil || !strings.Contains(err.Error(), "node 2, but this is node 1") || node.Peer() != before {
		t.Errorf("with the certificate of another node: %v", err)
	}
}

// A CA is replaced in three steps, with a reload after each: all nodes learn the new one, get
// new certificates, and forget the old one. Nodes accept each other after every step.
func TestCAIsReplacedWithoutInterruption(t *testing.T) {
	oldCA, newCA := newCA(t), newCA(t)
	paths := []string{createNode(t, oldCA, 1), createNode(t, oldCA, 2)}
	nodes := []*Directory{openNode(t, paths[0]), openNode(t, paths[1])}
	copyTo := func(file string, content string) func(int) {
		return func(i int) {
			if err := os.WriteFile(filepath.Join(paths[i], file), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	steps := []func(i int){
		copyTo(caFile, read(t, filepath.Join(newCA, caFile))+read(t, filepath.Join(oldCA, caFile))),
		func(i int) {
			created := createNode(t, newCA, uint64(i+1))
			copyTo("node.key", read(t, filepath.Join(created, "node.key")))(i)
			copyTo("node.crt", read(t, filepath.Join(created, "node.crt")))(i)
		},
		copyTo(caFile, read(t, filepath.Join(newCA, caFile))),
	}
	for number, step := range steps {
		for i, node := range nodes {
			step(i)
			if err := node.Reload(); err != nil {
				t.Fatalf("step %d, node %d: %v", number+1, i+1, err)
			}
			if c, s := handshakeErrors(t, nodes[0].Peer(), nodes[1].Peer()); c != nil || s != nil {
				t.Errorf("step %d, node %d: %v, %v", number+1, i+1, c, s)
			}
		}
	}
	if c, s := handshakeErrors(t, openNode(t, createNode(t, oldCA, 3)).Peer(), nodes[0].Peer()); c == nil || s == nil {
		t.Error("the old CA is still accepted")
	}
}

// A client can resume a session without its certificate being verified again.
func TestReloadEndsSessionsOfClients(t *testing.T) {
	oldCA, newCA := newCA(t), newCA(t)
	path := createNode(t, newCA, 1)
	alice, err := CreateClient(oldCA, "alice")
	if err != nil {
		t.Fatal(err)
	}
	onlyNew := read(t, filepath.Join(newCA, caFile))
	both := onlyNew + read(t, filepath.Join(oldCA, caFile))
	for _, dir := range []string{path, alice} {
		if err := os.WriteFile(filepath.Join(dir, caFile), []byte(both), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	node := openNode(t, path)
	opened, err := OpenClient(alice)
	if err != nil {
		t.Fatal(err)
	}
	client := opened.Client().Clone()
	client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	resumed := false
	client.VerifyConnection = func(state tls.ConnectionState) error {
		resumed = state.DidResume
		return nil
	}
	for _, want := range []bool{false, true} {
		if c, s := handshakeErrors(t, client, node.Server()); c != nil || s != nil || resumed != want {
			t.Fatalf("errors %v and %v, resumed %v, want %v", c, s, resumed, want)
		}
	}
	if err := os.WriteFile(filepath.Join(path, caFile), []byte(onlyNew), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := node.Reload(); err != nil {
		t.Fatal(err)
	}
	if _, err := handshakeErrors(t, client, node.Server()); !strings.Contains(Explain(err), "alice\" comes from another CA") {
		t.Errorf("without the CA of the client: %v", err)
	}
}

func TestExpiryIsThatOfTheWholeChain(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2030, 1, n, 0, 0, 0, 0, time.UTC) }
	chain := func(days ...int) (chain []*x509.Certificate) {
		for _, d := range days {
			chain = append(chain, &x509.Certificate{NotAfter: day(d)})
		}
		return chain
	}
	if got := expiry(longestValid([][]*x509.Certificate{chain(9, 3), chain(9, 5), chain(9, 4)})); !got.Equal(day(5)) {
		t.Errorf("the certificates expire on %v", got)
	}
}
