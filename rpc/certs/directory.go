package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"
)

// The files in the directory of a node or client. Its own certificate and key are called after
// its kind: node.crt, node.key.
const (
	caFile        = "ca.crt"
	GossipKeyFile = "gossip.key"
)

// errNotANode means that a valid certificate does not name a node.
var errNotANode = errors.New("the certificate does not name a node")

// Directory contains the certificates that a node or client uses. It is safe for concurrent use.
type Directory struct {
	files    Files // with all paths that Dir implies
	optional bool  // the own certificate and key may both be missing
	kind     kind
	current  atomic.Pointer[certificates]
}

// certificates is the content of a directory.
type certificates struct {
	roots *x509.CertPool
	own   *tls.Certificate    // nil for a client that has none
	chain []*x509.Certificate // from own to a trusted CA; nil without own

	peer, server, client *tls.Config
}

// Files names the PEM files of a node or client.
type Files struct {
	// Dir is a directory that [CreateNode] or [CreateClient] has created. It provides the files that the
	// other fields do not name.
	Dir string
	// CA has the trusted certificates, Cert the own one and then its intermediate CAs, and Key the private key.
	CA, Cert, Key string
}

// OpenNode reads ca.crt, node.crt and node.key.
func OpenNode(path string) (*Directory, error) { return Files{Dir: cmp.Or(path, ".")}.OpenNode() }

// OpenClient reads ca.crt and, if they exist, client.crt and client.key.
func OpenClient(path string) (*Directory, error) { return Files{Dir: cmp.Or(path, ".")}.OpenClient() }

// OpenNode reads the files of a node.
func (f Files) OpenNode() (*Directory, error) { return f.open(kindNode) }

// OpenClient reads the files of a client, which needs no certificate of its own.
func (f Files) OpenClient() (*Directory, error) { return f.open(kindClient) }

// NodePaths returns the paths of the files that [Files.OpenNode] reads.
func (f Files) NodePaths() []string { return f.paths(kindNode) }

// ClientPaths returns the paths of the files that [Files.OpenClient] reads.
func (f Files) ClientPaths() []string { return f.paths(kindClient) }

func (f Files) paths(k kind) []string {
	f = f.complete(k)
	return []string{f.CA, f.Cert, f.Key}
}

func (f Files) complete(k kind) Files {
	if f.Dir != "" {
		f.CA = cmp.Or(f.CA, filepath.Join(f.Dir, caFile))
		f.Cert = cmp.Or(f.Cert, filepath.Join(f.Dir, string(k)+".crt"))
		f.Key = cmp.Or(f.Key, filepath.Join(f.Dir, string(k)+".key"))
	}
	return f
}

// ErrIncomplete means that [Files] names neither a directory nor all files that are needed.
var ErrIncomplete = errors.New("not all files for TLS are set")

func (f Files) open(k kind) (*Directory, error) {
	d := &Directory{files: f.complete(k), kind: k, optional: k == kindClient && f.Cert == "" && f.Key == ""}
	switch {
	case d.files.CA == "":
		return nil, fmt.Errorf("%w: the certificate of the CA of the cluster is missing", ErrIncomplete)
	case !d.optional && (d.files.Cert == "" || d.files.Key == ""):
		return nil, fmt.Errorf("%w: the certificate or its key is missing", ErrIncomplete)
	}
	if err := d.Reload(); err != nil {
		return nil, err
	}
	return d, nil
}

// Reload reads the files again. After an error, for example because a new certificate has
// already expired or belongs to another node, the old certificates stay in use.
func (d *Directory) Reload() error {
	old := d.current.Load()
	cas, err := readPEM(d.files.CA)
	if err != nil {
		return d.explainRead(err, "balsa cert")
	}
	read := &certificates{roots: x509.NewCertPool()}
	if !read.roots.AppendCertsFromPEM(cas) {
		return fmt.Errorf("%s contains no certificate: copy it from the directory of the CA again", d.files.CA)
	}
	if old != nil && isCutOff(cas) {
		return fmt.Errorf("%s ends within a certificate: copy it again", d.files.CA)
	}
	if err := d.loadOwn(read); err != nil {
		return err
	}
	// Package gossip reads this key, and reports if it is missing.
	if d.files.Dir != "" {
		if err := CheckPrivate(filepath.Join(d.files.Dir, GossipKeyFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if old != nil && d.kind == kindNode {
		was, _ := NodeID(old.own.Leaf)
		if is, _ := NodeID(read.own.Leaf); is != was {
			return fmt.Errorf("the certificate in %s is now that of node %d, but this is node %d", d.files.Cert, is, was)
		}
	}
	read.configure()
	d.current.Store(read)
	return nil
}

// explainRead adds the next step to the error of a file that a command creates.
func (d *Directory) explainRead(err error, command string) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: let the user or the group of this process read it%s", err,
			inPod("; in a pod, set fsGroup, or csi.cert-manager.io/fs-group for that driver"))
	case d.files.Dir == "" || !errors.As(err, new(*fs.PathError)):
		return err
	}
	return fmt.Errorf("%w: %s creates a directory with this file", err, command)
}

// loadOwn reads the own certificate and key into c. It reports the same faults that others would find in
// the certificate: here the operator sees them first.
func (d *Directory) loadOwn(c *certificates) error {
	k, cert, key := d.kind, d.files.Cert, d.files.Key
	own, err := readKeyPair(cert, key)
	switch {
	case d.optional && isMissing(cert) && isMissing(key):
		return nil
	case err != nil:
		return d.explainRead(err, "balsa cert "+string(k))
	}
	if err := CheckPrivate(key); err != nil {
		return err
	}
	if k == kindNode {
		if _, err := NodeID(own.Leaf); err != nil {
			return fmt.Errorf("%s: %w; one from another CA needs a URI such as balsa:node:1 as its alternative name", cert, err)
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
		if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.IncompatibleUsage {
			return fmt.Errorf("%s: %s; one from another CA needs the usage client auth, and for a node also server auth", cert, Explain(err))
		}
		if err != nil {
			return fmt.Errorf("%s: %s", cert, Explain(err))
		}
		c.chain = longestValid(chains)
	}
	c.own = &own
	return nil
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

// longestValid returns the chain that expires last. There are several while a CA is being renewed.
func longestValid(chains [][]*x509.Certificate) []*x509.Certificate {
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return expiry(a).Compare(expiry(b)) })
}

// expiry returns when the first certificate of a chain expires, or zero for an empty chain.
func expiry(chain []*x509.Certificate) (first time.Time) {
	for i, certificate := range chain {
		if i == 0 || certificate.NotAfter.Before(first) {
			first = certificate.NotAfter
		}
	}
	return first
}

// NodeID returns the ID of the node whose certificate [OpenNode] has read.
func (d *Directory) NodeID() uint64 {
	id, _ := NodeID(d.current.Load().own.Leaf)
	return id
}

// Expires returns when the current certificate of this node, or that of its CA, expires.
func (d *Directory) Expires() time.Time { return expiry(d.Chain()) }

// Chain returns the current certificate of this node or client, followed by its intermediate CAs and
// the trusted CA. It returns nil for a client without a certificate. The caller must not change the chain.
func (d *Directory) Chain() []*x509.Certificate { return d.current.Load().chain }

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
	if err != nil { // the certificate of the CA may have been renewed since then
		options.CurrentTime = time.Now()
		if _, errNow := chain[0].Verify(options); errNow == nil {
			return nil
		}
	}
	return err
}
