package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"balsa/raft/platform"
)

const caKeyFile = "ca.key"

// How long new certificates are valid.
const (
	caLifetime    = 10 * 365 * 24 * time.Hour
	ownerLifetime = 2 * 365 * 24 * time.Hour
)

// Each function here writes the certificate last, and uses a key that is already there. So it
// can be repeated after a failure. To renew a certificate, the operator deletes the old one and
// keeps the key; those that a CA has signed stay valid if the CA is renewed.

// CreateCA creates a certificate authority and a gossip key in a directory. It fails if the
// directory already contains the certificate of a CA.
func CreateCA(dir string) error {
	if err := checkMissing(filepath.Join(dir, caFile)); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	gossipKey := make([]byte, 32)
	rand.Read(gossipKey)
	err := writeNew(filepath.Join(dir, GossipKeyFile), []byte(base64.StdEncoding.EncodeToString(gossipKey)+"\n"), 0o600)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	key, err := loadOrCreateKey(filepath.Join(dir, caKeyFile))
	if err != nil {
		return err
	}
	template := newTemplate("balsa CA", caLifetime)
	template.IsCA, template.BasicConstraintsValid, template.MaxPathLenZero = true, true, true
	template.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	return writeCertificate(filepath.Join(dir, caFile), template, template, key.Public(), key)
}

// CreateNode creates the subdirectory for a node. hosts are the host names and IP addresses at
// which clients reach its API; those of the loopback interface are always added. It returns the
// path of the subdirectory.
func CreateNode(dir string, id uint64, hosts []string) (string, error) {
	name := strconv.FormatUint(id, 10)
	template := newTemplate("node "+name, ownerLifetime)
	template.URIs = []*url.URL{nameURI(kindNode, name)}
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	template.DNSNames = []string{"localhost"}
	template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	for _, host := range hosts {
		ip := net.ParseIP(host)
		switch {
		case slices.Contains(template.DNSNames, host) || slices.ContainsFunc(template.IPAddresses, ip.Equal):
		case ip != nil && !ip.IsUnspecified():
			template.IPAddresses = append(template.IPAddresses, ip)
		case ip != nil || host == "" || strings.ContainsAny(host, ":/ "):
			return "", fmt.Errorf("%w %q: want a host name or an IP address at which clients reach the node, without a port", ErrInvalidName, host)
		default:
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return createOwner(dir, "node"+name, kindNode, template)
}

// ErrInvalidName means that a certificate cannot contain a name.
var ErrInvalidName = errors.New("invalid name")

// The name of a client is also that of its directory, next to those of the nodes.
var (
	clientName    = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,63}$`)
	nodeDirectory = regexp.MustCompile(`^node[0-9]+$`)
)

// CreateClient creates the subdirectory for a client. It returns its path.
func CreateClient(dir, name string) (string, error) { return createClient(dir, name, kindClient) }

func createClient(dir, name string, k kind) (string, error) {
	if !clientName.MatchString(name) || nodeDirectory.MatchString(name) {
		return "", fmt.Errorf("%w %q: want up to 64 letters, digits and . _ @ -, and not the name of a node", ErrInvalidName, name)
	}
	template := newTemplate(name, ownerLifetime)
	template.URIs = []*url.URL{nameURI(k, name)}
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	return createOwner(dir, name, kindClient, template)
}

func newTemplate(commonName string, lifetime time.Duration) *x509.Certificate {
	serial := make([]byte, 16)
	rand.Read(serial)
	return &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial),
		Subject:      pkix.Name{CommonName: commonName},
		NotBefore:    time.Now().Add(-time.Hour), // the clocks of other machines may be slow
		NotAfter:     time.Now().Add(lifetime),
		KeyUsage:     x509.KeyUsageDigitalSignature,
	}
}

// createOwner signs a certificate, and writes it with the files that its owner needs.
func createOwner(dir, name string, k kind, template *x509.Certificate) (string, error) {
	subdir := filepath.Join(dir, name)
	base := filepath.Join(subdir, string(k))
	if err := checkMissing(base + ".crt"); err != nil {
		return "", err
	}
	ca, err := readCA(dir)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(subdir, 0o700); err != nil {
		return "", err
	}
	copied := []string{caFile}
	if k == kindNode {
		copied = append(copied, GossipKeyFile)
	}
	for _, file := range copied {
		content, err := platform.ReadFile(filepath.Join(dir, file))
		if err != nil {
			return "", err
		}
		if err := os.WriteFile(filepath.Join(subdir, file), content, 0o600); err != nil {
			return "", err
		}
	}
	key, err := loadOrCreateKey(base + ".key")
	if err != nil {
		return "", err
	}
	return subdir, writeCertificate(base+".crt", template, ca.Leaf, key.Public(), ca.PrivateKey)
}

// readCA reads the certificate and the key of a CA that can still sign.
func readCA(dir string) (tls.Certificate, error) {
	path := filepath.Join(dir, caFile)
	ca, err := readKeyPair(path, filepath.Join(dir, caKeyFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return ca, fmt.Errorf("cannot read the CA: %w; create it with balsa cert ca", err)
	case err != nil:
		return ca, fmt.Errorf("cannot read the CA: %w", err)
	case time.Now().After(ca.Leaf.NotAfter):
		return ca, fmt.Errorf("the CA in %s expired on %s: to renew it, delete this file and run balsa cert ca, "+
			"which keeps the key; then give the new file to all nodes and clients", path, inUTC(ca.Leaf.NotAfter))
	}
	return ca, nil
}

func checkMissing(certificate string) error {
	if _, err := os.Stat(certificate); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s already exists: to renew it, delete this file and repeat the command; the key stays the same", certificate)
	}
	return nil
}

// loadOrCreateKey reads a private key, or creates it if the file does not exist.
func loadOrCreateKey(path string) (crypto.Signer, error) {
	text, err := readKey(path)
	if err == nil {
		if block, _ := pem.Decode(text); block != nil {
			parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
			if key, ok := parsed.(crypto.Signer); ok {
				return key, nil
			}
		}
		return nil, fmt.Errorf("%s is not a private key in the format PKCS #8: restore it from a copy, or delete it and repeat the command", path)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, writeNew(path, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}), 0o600)
}

// writeCertificate signs a certificate and writes it.
func writeCertificate(path string, template, parent *x509.Certificate, key crypto.PublicKey, signer crypto.PrivateKey) error {
	certificate, err := x509.CreateCertificate(rand.Reader, template, parent, key, signer)
	if err != nil {
		return err
	}
	return writeNew(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o644)
}

// writeNew writes a file that must not exist yet: a key that is overwritten is lost. After an
// error, there is no file.
func writeNew(path string, content []byte, mode os.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		os.Remove(path)
	}
	return err
}
