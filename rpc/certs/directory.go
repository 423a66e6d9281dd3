package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"balsa/raft/platform"
)

// The files in the directory of a node or client. Its own certificate and key are called after
// its kind: node.crt, node.key.
const (
	caFile        = "ca.crt"
	GossipKeyFile = "gossip.key"
)

// ErrNotANode means that a valid certificate does not name a node.
var ErrNotANode = errors.New("the certificate does not name a node")

// Directory contains the certificates that a node or client uses. It is safe for concurrent use.
type Directory struct {
	path    string
	kind    kind
	current atomic.Pointer[certificates]
}

// certificates is the content of a directory.
type certificates struct {
	roots   *x509.CertPool
	own     *tls.Certificate // nil for a client that has none
	expires time.Time        // zero without own

	peer, server, client *tls.Config
}

// OpenNode reads ca.crt, node.crt and node.key.
func OpenNode(path string) (*Directory, error) { return open(path, kindNode) }

// OpenClient reads ca.crt and, if they exist, client.crt and client.key.
func OpenClient(path string) (*Directory, error) { return open(path, kindClient) }

func open(path string, k kind) (*Directory, error) {
	d := &Directory{path: path, kind: k}
	if err := d.Reload(); err != nil {
		return nil, err
	}
	return d, nil
}

// Reload reads the files again. After an error, for example because a new certificate has
// already expired or belongs to another node, the old certificates stay in use.
func (d *Directory) Reload() error {
	pem, err := os.ReadFile(filepath.Join(d.path, caFile))
	if err != nil {
		return fmt.Errorf("%w: balsa cert creates a directory with this file", err)
	}
	read := &certificates{roots: x509.NewCertPool()}
	if !read.roots.AppendCertsFromPEM(pem) {
		return fmt.Errorf("%s contains no certificate: copy it from the directory of the CA again", filepath.Join(d.path, caFile))
	}
	if err := read.loadOwn(filepath.Join(d.path, string(d.kind)), d.kind); err != nil {
		return err
	}
	// Package gossip reads this key, and reports if it is missing.
	if err := CheckPrivate(filepath.Join(d.path, GossipKeyFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if old := d.current.Load(); old != nil && d.kind == kindNode {
		was, _ := NodeID(old.own.Leaf)
		if is, _ := NodeID(read.own.Leaf); is != was {
			return fmt.Errorf("the certificate in %s is now that of node %d, but this is node %d", d.path, is, was)
		}
	}
	read.configure()
	d.current.Store(read)
	return nil
}

// loadOwn reads base.crt and base.key. It reports the same faults that others would find in the
// certificate: here the operator sees them first.
func (c *certificates) loadOwn(base string, k kind) error {
	own, err := tls.LoadX509KeyPair(base+".crt", base+".key")
	switch {
	case k == kindClient && isMissing(base+".crt") && isMissing(base+".key"):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: balsa cert %s creates a directory with this file", err, k)
	case err != nil:
		return fmt.Errorf("cannot use %s.crt: %w", base, err)
	}
	if err := CheckPrivate(base + ".key"); err != nil {
		return err
	}
	if k == kindNode {
		if _, err := NodeID(own.Leaf); err != nil {
			return fmt.Errorf("%s.crt: %w", base, err)
		}
	}
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if k == kindNode {
		usages = append(usages, x509.ExtKeyUsageServerAuth) // a node is both
	}
	for _, usage := range usages {
		chains, err := own.Leaf.Verify(x509.VerifyOptions{
			Roots: c.roots, Intermediates: intermediates(own.Certificate[1:]), KeyUsages: []x509.ExtKeyUsage{usage},
		})
		if err != nil {
			return fmt.Errorf("%s.crt: %s", base, Explain(err))
		}
		c.expires = expiry(chains)
	}
	c.own = &own
	return nil
}

// CheckPrivate rejects a file with a secret that other users can read or change. Its group may read
// it: Kubernetes and systemd pass files to a service in this way.
func CheckPrivate(path string) error {
	info, err := os.Stat(path)
	if err == nil && platform.HasFileModes && info.Mode().Perm()&0o027 != 0 {
		err = fmt.Errorf("other users can read or change %s: run chmod 600 %[1]s", path)
	}
	return err
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

func intermediates(encoded [][]byte) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, der := range encoded {
		if certificate, err := x509.ParseCertificate(der); err == nil { // otherwise Verify reports an unknown CA
			pool.AddCert(certificate)
		}
	}
	return pool
}

// expiry returns when the last of the chains becomes invalid. A chain is valid as long as all of
// its certificates, including that of the CA.
func expiry(chains [][]*x509.Certificate) (last time.Time) {
	for _, chain := range chains {
		first := chain[0].NotAfter
		for _, certificate := range chain[1:] {
			if certificate.NotAfter.Before(first) {
				first = certificate.NotAfter
			}
		}
		if first.After(last) {
			last = first
		}
	}
	return last
}

// NodeID returns the ID of the node whose certificate [OpenNode] has read.
func (d *Directory) NodeID() uint64 {
	id, _ := NodeID(d.current.Load().own.Leaf)
	return id
}

// Expires returns when the current certificate of this node, or that of its CA, expires.
func (d *Directory) Expires() time.Time { return d.current.Load().expires }

// Peer returns the current configuration for both ends of connections between nodes. Each end
// verifies that the other has a certificate of this cluster that names a node. The caller must
// check which one: see [NodeID]. It must not change the configuration.
func (d *Directory) Peer() *tls.Config { return d.current.Load().peer }

// Server returns the current configuration of a node for its clients. They may present a
// certificate, which is verified, but need none: see [ClientName]. The caller must not change
// the configuration.
func (d *Directory) Server() *tls.Config { return d.current.Load().server }

// Client returns the current configuration of a client. It verifies that the certificate of a
// node names the host that the client uses. The caller must not change the configuration.
func (d *Directory) Client() *tls.Config { return d.current.Load().client }

// configure creates the configurations once for all connections. So a client can resume its
// session with a node: crypto/tls has the keys for that in the configuration. After Reload,
// sessions end, because a CA may be missing that has signed the certificate of a client.
func (c *certificates) configure() {
	c.client = &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: c.roots}
	if c.own == nil {
		return
	}
	own := []tls.Certificate{*c.own}
	c.client.Certificates = own
	c.server = &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: own,
		ClientAuth:   tls.VerifyClientCertIfGiven,
		ClientCAs:    c.roots,
		// With HTTP/2, one connection could carry any number of requests, and the limits on
		// connections would mean nothing.
		NextProtos: []string{"http/1.1"},
	}
	c.peer = &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: own,
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    c.roots,
		// Without a session, each connection verifies the certificate with the current time.
		SessionTicketsDisabled: true,
		// This only turns off the check of the host name: a node is known by its ID, not by its
		// address. VerifyConnection verifies the certificate.
		InsecureSkipVerify: true,
		VerifyConnection:   c.verifyNode,
	}
}

func (c *certificates) verifyNode(state tls.ConnectionState) error {
	pool := x509.NewCertPool()
	for _, certificate := range state.PeerCertificates[1:] {
		pool.AddCert(certificate)
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots: c.roots, Intermediates: pool, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	if err != nil {
		return err
	}
	_, err = NodeID(state.PeerCertificates[0])
	return err
}

// CheckAuthority returns an error if a node whose current configuration is config no longer trusts the
// CA of a peer, whose certificate it verified at the given time. A certificate that has expired since
// then is no error: that could end all connections of a cluster at once.
func CheckAuthority(chain []*x509.Certificate, config *tls.Config, verified time.Time) error {
	options := x509.VerifyOptions{
		Roots: config.ClientCAs, Intermediates: x509.NewCertPool(),
		CurrentTime: verified, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}
	for _, intermediate := range chain[1:] {
		options.Intermediates.AddCert(intermediate)
	}
	_, err := chain[0].Verify(options)
	return err
}
