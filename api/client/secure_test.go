package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/access"
	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/rpc/certs"
)

// secureNode is a node with TLS and access control.
type secureNode struct {
	address string
	dir     string // with the CA
	tokens  string // the token file
	access  *access.File
}

func startSecure(t *testing.T) *secureNode {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	if err := certs.CreateCA(dir); err != nil {
		t.Fatal(err)
	}
	path, err := certs.CreateNode(dir, 1, []string{"127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	own, err := certs.OpenNode(path)
	if err != nil {
		t.Fatal(err)
	}
	n := &secureNode{dir: dir, tokens: filepath.Join(dir, "tokens")}
	if _, err := access.AddToken(n.tokens, "reader", access.Read); err != nil {
		t.Fatal(err)
	}
	if n.access, err = access.Open(n.tokens); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n.address = listener.Addr().String()
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	handler := api.New(api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, NodeID: 1, Access: n.access})
	go func() {
		ended <- api.Serve(ctx, listener, own.Server, handler, api.Limits{}, slog.New(slog.DiscardHandler))
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return n
}

// grant returns a new token.
func (n *secureNode) grant(t *testing.T, right access.Right) string {
	t.Helper()
	token, err := access.AddToken(n.tokens, "alice", right)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.access.Reload(); err != nil {
		t.Fatal(err)
	}
	return token
}

func clientTLS(t *testing.T, dir string) *tls.Config {
	t.Helper()
	d, err := certs.OpenClient(dir)
	if err != nil {
		t.Fatal(err)
	}
	return d.Client()
}

func TestClientProvesItsName(t *testing.T) {
	n := startSecure(t)
	certificate, err := certs.CreateClient(n.dir, "bob")
	if err != nil {
		t.Fatal(err)
	}
	read, write := n.grant(t, access.Read), n.grant(t, access.Write)
	for name, test := range map[string]struct {
		dir, token string
		want       error
	}{
		"token":                     {n.dir, write, nil},
		"weak token":                {n.dir, read, client.ErrForbidden},
		"wrong token":               {n.dir, "x", client.ErrUnauthenticated},
		"nothing":                   {n.dir, "", client.ErrUnauthenticated},
		"certificate without right": {certificate, "", client.ErrForbidden},
		"certificate and token":     {certificate, write, nil},
	} {
		c := openClient(t, client.Config{Addresses: []string{n.address}, TLS: clientTLS(t, test.dir), Token: test.token})
		if _, err := c.Put(t.Context(), []byte("k"), []byte("v")); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

// A wrong certificate does not become right while the client waits, so it fails at once, with the
// remedy.
func TestCertificateProblemsAreExplained(t *testing.T) {
	n, other := startSecure(t), startSecure(t)
	foreign, err := certs.CreateClient(other.dir, "bob")
	if err != nil {
		t.Fatal(err)
	}
	mixed := clientTLS(t, n.dir)
	mixed.Certificates = clientTLS(t, foreign).Certificates
	for name, test := range map[string]struct {
		config client.Config
		want   string
	}{
		"node of another CA":   {client.Config{TLS: clientTLS(t, other.dir)}, "ca.crt"},
		"client of another CA": {client.Config{TLS: mixed}, "ca.crt"},
		"no TLS":               {client.Config{}, "HTTPS server"},
	} {
		test.config.Addresses, test.config.WithoutSessions, test.config.Timeout = []string{n.address}, true, time.Minute
		began := time.Now()
		_, err := openClient(t, test.config).Put(t.Context(), []byte("k"), []byte("v"))
		if err == nil || !strings.Contains(err.Error(), test.want) || errors.Is(err, client.ErrOutcomeUnknown) {
			t.Errorf("%s: %v; want %q", name, err, test.want)
		}
		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("%s: the client gave up only after %v", name, took)
		}
	}
}

func TestTokenIsNotSentWithoutTLS(t *testing.T) {
	for address, allowed := range map[string]bool{
		"db1.example.com:3001": false, "http://10.0.0.1:3001": false, "http://localhost.example.com": false,
		"https://db1.example.com:3001": true, "localhost:3001": true, "127.0.0.1:3001": true, "http://[::1]:3001": true,
	} {
		c, err := client.New(client.Config{Addresses: []string{address}, Token: "secret"})
		if allowed != (err == nil) || err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", address, err)
		}
		if err == nil {
			c.Close()
		}
	}
}

func TestRefreshedCredentialsReplaceThoseOfConfig(t *testing.T) {
	n := startSecure(t)
	config := client.Config{Addresses: []string{n.address}, TLS: clientTLS(t, n.dir), Token: n.grant(t, access.Write)}
	put := func(secure *tls.Config, token string) error {
		c := openClient(t, config)
		c.RefreshCredentials(func() (*tls.Config, string) { return secure, token })
		_, err := c.Put(t.Context(), []byte("k"), nil)
		return err
	}
	if err := put(config.TLS, config.Token); err != nil {
		t.Error(err)
	}
	if err := put(config.TLS, ""); !errors.Is(err, client.ErrUnauthenticated) {
		t.Errorf("without a token: %v", err)
	}
	if e, ok := errors.AsType[*client.Error](put(nil, config.Token)); !ok || !e.HandshakeFailed() {
		t.Errorf("without the CA: %v", e)
	}
}
