package apitest

import (
	"crypto/tls"
	"path/filepath"
	"testing"

	"balsa/rpc/certs"
)

// NewCertificates returns the certificates of node 1, and the directory of the CA.
func NewCertificates(t *testing.T) (node *certs.Directory, dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "certs")
	if err := certs.CreateCA(dir); err != nil {
		t.Fatal(err)
	}
	path, err := certs.CreateNode(dir, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if node, err = certs.OpenNode(path); err != nil {
		t.Fatal(err)
	}
	return node, dir
}

// ClientConfig returns the TLS configuration of a client that uses the files in dir.
func ClientConfig(t *testing.T, dir string) *tls.Config {
	t.Helper()
	d, err := certs.OpenClient(dir)
	if err != nil {
		t.Fatal(err)
	}
	config := d.Client().Clone()
	config.ServerName = "localhost"
	return config
}
