package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
)

// authority is a CA whose certificates can have any content.
type authority struct {
	t           *testing.T
	key         *ecdsa.PrivateKey
	certificate *x509.Certificate
}

func newAuthority(t *testing.T, change func(*x509.Certificate)) *authority {
	t.Helper()
	a := &authority{t: t}
	template := newTemplate("balsa CA", time.Hour)
	template.IsCA, template.BasicConstraintsValid = true, true
	template.KeyUsage = x509.KeyUsageCertSign
	change(template)
	a.certificate, a.key = a.sign(template)
	return a
}

func (a *authority) sign(template *x509.Certificate) (*x509.Certificate, *ecdsa.PrivateKey) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	parent, signer := a.certificate, a.key
	if parent == nil {
		parent, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		a.t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return certificate, key
}

// node returns the certificates of node 1, as if it had loaded them while they were valid.
func (a *authority) node(change func(*x509.Certificate)) *certificates {
	a.t.Helper()
	template := newTemplate("node 1", time.Hour)
	template.URIs = []*url.URL{nameURI(kindNode, "1")}
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	template.DNSNames = []string{"localhost"}
	change(template)
	certificate, key := a.sign(template)
	c := &certificates{roots: x509.NewCertPool(), own: &tls.Certificate{Certificate: [][]byte{certificate.Raw}, PrivateKey: key, Leaf: certificate}}
	c.roots.AddCert(a.certificate)
	c.configure()
	return c
}

// client returns the certificates of a client that has only the CA.
func (a *authority) client() *certificates {
	c := &certificates{roots: x509.NewCertPool()}
	c.roots.AddCert(a.certificate)
	c.configure()
	return c
}

func unchanged(*x509.Certificate) {}

func expired(c *x509.Certificate) {
	c.NotBefore, c.NotAfter = time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)
}

// handshakeErrors returns the errors of both ends of a TCP connection, which end with the first
// byte that each receives from the other. A side without a configuration does not use TLS.
func handshakeErrors(t *testing.T, client, server *tls.Config) (atClient, atServer error) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	exchange := func(c net.Conn, err error) error {
		if err != nil {
			return err
		}
		// In TLS 1.3, the client writes before it learns that its certificate was rejected. If the server had
		// closed the connection by then, that write would fail with a reset instead of the alert.
		socket := c
		if secure, ok := c.(*tls.Conn); ok {
			socket = secure.NetConn()
		}
		t.Cleanup(func() { socket.Close() })
		defer func() { _ = socket.(*net.TCPConn).CloseWrite() }()
		if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			return err
		}
		if _, err := c.Write([]byte("hello")); err != nil {
			return err
		}
		_, err = io.ReadFull(c, make([]byte, 5))
		return err
	}
	served := make(chan error)
	go func() {
		c, err := listener.Accept()
		if err == nil && server != nil {
			c = tls.Server(c, server)
		}
		served <- exchange(c, err)
	}()
	c, err := net.Dial("tcp", listener.Addr().String())
	if err == nil && client != nil {
		client = client.Clone()
		client.ServerName = "localhost"
		c = tls.Client(c, client)
	}
	atClient = exchange(c, err)
	return atClient, <-served
}

func TestBothSidesExplainFailedHandshakes(t *testing.T) {
	ca, other := newAuthority(t, unchanged), newAuthority(t, unchanged)
	valid := ca.node(unchanged)
	oldTLS := valid.peer.Clone()
	oldTLS.MinVersion, oldTLS.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	for _, test := range []struct {
		name               string
		client, server     *tls.Config
		atClient, atServer string // parts of the explanations
	}{
		{"valid nodes", valid.peer, valid.peer, "", ""},
		{"client with only the CA", ca.client().client, valid.server, "", ""},
		{"expired dialling node", ca.node(expired).peer, valid.peer, "certificate of this one has expired", "certificate of node 1 expired on"},
		{"expired listening node", valid.peer, ca.node(expired).peer, "certificate of node 1 expired on", "rejects the certificate of this one"},
		{"expired node, for a client", ca.client().client, ca.node(expired).server, "certificate of node 1 expired on", "rejects the certificate of this one"},
		{"slow clock", valid.peer, ca.node(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) }).peer, "correct the clock", "rejects the certificate of this one"},
		{"dialling node of another cluster", trusting(other.node(unchanged)), valid.peer, "does not know the CA of this one", "certificate of node 1 comes from another CA"},
		{"listening node of another cluster", ca.client().client, other.node(unchanged).server, "certificate of node 1 comes from another CA", "rejects the certificate of this one"},
		{"client without a certificate at the port for nodes", &tls.Config{InsecureSkipVerify: true}, valid.peer, "requires a certificate", "presented no certificate"},
		{"certificate of a client at the port for nodes", ca.node(func(c *x509.Certificate) {
			c.URIs = []*url.URL{nameURI(kindClient, "alice")}
		}).peer, valid.peer, "rejects the certificate of this one", "does not name a node"},
		{"certificate that is only for clients", ca.node(func(c *x509.Certificate) {
			c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		}).peer, valid.peer, "rejects the certificate of this one", "does not allow this use"},
		{"wrong host name", ca.client().client, ca.node(func(c *x509.Certificate) { c.DNSNames = []string{"db1", "db2"} }).server,
			`valid for db1, db2, not for "localhost"`, "rejects the certificate of this one"},
		{"listening side without TLS", valid.peer, nil, "does not use TLS", ""},
		{"dialling side without TLS", nil, valid.peer, "", "does not use TLS"},
		{"old program dials", oldTLS, valid.peer, "does not support TLS 1.3", "does not support TLS 1.3"},
		{"old program listens", valid.peer, oldTLS, "does not support TLS 1.3", "does not support TLS 1.3"},
	} {
		t.Run(test.name, func(t *testing.T) {
			atClient, atServer := handshakeErrors(t, test.client, test.server)
			for _, side := range []struct {
				name string
				err  error
				want string
			}{{"client", atClient, test.atClient}, {"server", atServer, test.atServer}} {
				explanation := Explain(side.err)
				if !strings.Contains(explanation, side.want) || side.want == "" && explanation != "" || strings.Contains(explanation, "\n") {
					t.Errorf("%s: %v is explained as %q, want %q", side.name, side.err, explanation, side.want)
				}
			}
		})
	}
}

func TestExpiredCAIsExplained(t *testing.T) {
	ca := newAuthority(t, expired)
	_, err := ca.node(unchanged).own.Leaf.Verify(x509.VerifyOptions{Roots: ca.client().roots})
	if explanation := Explain(err); !strings.Contains(explanation, `the certificate of "balsa CA" expired`) {
		t.Errorf("%v is explained as %q", err, explanation)
	}
}

// curl does not use crypto/tls, so no client of this test can cause the error.
func TestRejectionByOpenSSLIsExplained(t *testing.T) {
	err := &net.OpError{Op: "local error", Err: errors.New("tls: bad record MAC")}
	if explanation := Explain(err); !strings.Contains(explanation, "does not know the CA of this one") {
		t.Errorf("%v is explained as %q", err, explanation)
	}
}

func TestOtherErrorsAreNotExplained(t *testing.T) {
	for _, err := range []error{nil, io.EOF, errors.New("the disk is full"), &net.OpError{Op: "dial", Err: errors.New("refused")}} {
		if explanation := Explain(err); explanation != "" {
			t.Errorf("%v is explained as %q", err, explanation)
		}
	}
}

// Everyone can send any certificate, and its content appears in the log or on the terminal.
func TestExplanationsAreShortAndPrintable(t *testing.T) {
	valid, other := newAuthority(t, unchanged).node(unchanged), newAuthority(t, unchanged)
	long := strings.Repeat("a", 10_000)
	errs := []error{
		errors.New("tls: failed to parse client certificate: " + long),
		x509.HostnameError{Certificate: &x509.Certificate{DNSNames: []string{"\x1b[2J\r\n" + long}}, Host: long},
	}
	for _, uri := range []string{"balsa:client:" + long, long} {
		foreign := other.node(func(c *x509.Certificate) {
			c.Subject.CommonName, c.URIs = long, []*url.URL{{Opaque: uri}}
		})
		_, err := handshakeErrors(t, trusting(foreign), valid.peer)
		errs = append(errs, err)
	}
	for _, err := range errs {
		if explanation := Explain(err); explanation == "" || len(explanation) > 600 || strings.ContainsFunc(explanation, unicode.IsControl) {
			t.Errorf("the explanation has %d bytes: %q", len(explanation), explanation)
		}
	}
}

// trusting returns the configuration of a dialling node that accepts every certificate.
func trusting(c *certificates) *tls.Config {
	config := c.peer.Clone()
	config.VerifyConnection = nil
	return config
}

// Chrome sends this alert if it does not know the CA. Go never does.
func TestAlertOfBrowserIsExplained(t *testing.T) {
	err := &net.OpError{Op: "remote error", Err: errors.New("tls: unknown certificate")}
	if explanation := Explain(err); !strings.Contains(explanation, "rejects the certificate of this one") {
		t.Errorf("%v is explained as %q", err, explanation)
	}
}

// A clock is often wrong by less than a day, and its time zone may not be the certificate's.
func TestValidityIsExplainedWithTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now().In(time.FixedZone("", 5*3600))
		for want, certificate := range map[string]*x509.Certificate{
			"2000-01-01 00:00:30 UTC": {NotBefore: now.Add(30 * time.Second)},
			"1999-12-31 23:59:30 UTC": {NotAfter: now.Add(-30 * time.Second)},
		} {
			got := Explain(x509.CertificateInvalidError{Cert: certificate, Reason: x509.Expired})
			if !strings.Contains(got, want) || !strings.Contains(got, "2000-01-01 00:00:00 UTC") {
				t.Errorf("%q, want %s and the current time", got, want)
			}
		}
	})
}
