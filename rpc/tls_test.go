package rpc

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"balsa/raft"
	"balsa/rpc/certs"
)

// authority is a certificate authority for tests.
type authority struct {
	t   testing.TB
	dir string
}

func newAuthority(t testing.TB) authority {
	t.Helper()
	a := authority{t, t.TempDir()}
	if err := certs.CreateCA(a.dir); err != nil {
		t.Fatal(err)
	}
	return a
}

// node returns the configuration of a node with a new certificate.
func (a authority) node(id raft.NodeID) *tls.Config {
	a.t.Helper()
	path, err := certs.CreateNode(a.dir, uint64(id), nil)
	if err != nil {
		a.t.Fatal(err)
	}
	defer os.RemoveAll(path)
	d, err := certs.OpenNode(path)
	if err != nil {
		a.t.Fatal(err)
	}
	return d.Peer()
}

// client returns the configuration of a client that connects to the port for nodes.
func (a authority) client() *tls.Config {
	a.t.Helper()
	path, err := certs.CreateClient(a.dir, "alice")
	if err != nil {
		a.t.Fatal(err)
	}
	defer os.RemoveAll(path)
	own, err := tls.LoadX509KeyPair(filepath.Join(path, "client.crt"), filepath.Join(path, "client.key"))
	if err != nil {
		a.t.Fatal(err)
	}
	config := a.node(1)
	config.Certificates = []tls.Certificate{own}
	return config
}

// expired returns the configuration of a node whose certificate has expired.
func (a authority) expired(id raft.NodeID) *tls.Config {
	a.t.Helper()
	ca, err := tls.LoadX509KeyPair(filepath.Join(a.dir, "ca.crt"), filepath.Join(a.dir, "ca.key"))
	if err != nil {
		a.t.Fatal(err)
	}
	config := a.node(id)
	own := &config.Certificates[0]
	own.Leaf.NotBefore, own.Leaf.NotAfter = time.Now().Add(-48*time.Hour), time.Now().Add(-24*time.Hour)
	signed, err := x509.CreateCertificate(rand.Reader, own.Leaf, ca.Leaf, own.PrivateKey.(crypto.Signer).Public(), ca.PrivateKey)
	if err != nil {
		a.t.Fatal(err)
	}
	own.Certificate, own.Leaf = [][]byte{signed}, nil
	return config
}

// withTLS sets [Config.TLS]. nil means no TLS.
func withTLS(config *tls.Config) func(*Config) {
	return func(c *Config) {
		c.TLS = func() *tls.Config { return config }
		if config == nil {
			c.TLS = nil
		}
	}
}

func TestCertificatesAreCheckedOnBothSides(t *testing.T) {
	ours, others := newAuthority(t), newAuthority(t)
	anonymous := ours.node(1)
	anonymous.Certificates = nil
	const rejected = "rejects the certificate of this one"

	for _, tt := range []struct {
		name string
		// config is that of node 1. Node 2 has a valid certificate.
		config *tls.Config
		// The error and the other node's log must contain these explanations, if node 1 dials
		// and if node 2 does.
		err, log               string
		reverseErr, reverseLog string
	}{
		{"expired", ours.expired(1), "has expired", "node 1 expired", "node 1 expired", rejected},
		{"another CA", others.node(1), "node 2 comes from another CA", rejected, "node 1 comes from another CA", rejected},
		{"a client", ours.client(), rejected, `client \"alice\"`, `client "alice"`, rejected},
		{"another node", ours.node(3), "n1 uses the certificate of node 3", "n1 uses the certificate of node 3",
			"n1 uses the certificate of node 3", "n1 uses the certificate of node 3"},
		{"no certificate", anonymous, "requires a certificate", "presented no certificate", "ended the TLS handshake", "no certificates configured"},
		{"no TLS", nil, "n2 uses TLS", "n2 uses TLS", "does not use TLS", "this node does not use TLS"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := newDirectory()
			a := start(t, d, 1, &host{}, withTLS(tt.config))
			b := start(t, d, 2, &host{}, withTLS(ours.node(2)))
			check := func(from, to *testNode, inError, inLog string) {
				t.Helper()
				_, sent, err := from.Forward(t.Context(), to.config.Node, nil)
				if sent || !errors.Is(err, WrongCertificate) || !strings.Contains(err.Error(), inError) {
					t.Errorf("%s dials: %v; want %q", from.config.Node, err, inError)
				}
				eventually(t, "the other node logs "+inLog, func() bool { return to.logs.count(inLog) > 0 })
			}
			check(a, b, tt.err, tt.log)
			check(b, a, tt.reverseErr, tt.reverseLog)
		})
	}
}

// Node 3 claims to be node 2, which is a member, or an unknown node.
func TestCertificateSpeaksForOneNode(t *testing.T) {
	ca, d := newAuthority(t), newDirectory()
	victim := start(t, d, 1, &host{}, withTLS(ca.node(1)))
	thief := ca.node(3)
	noCluster := identityOf(2)
	noCluster.Cluster = [16]byte{}
	for _, claimed := range []Identity{identityOf(2), noCluster, identityOf(99)} {
		for c := classRaft; c <= classReport; c++ {
			tcp := rawDial(t, victim.addr)
			nc := &rawConn{tls.Client(tcp, thief), t}
			nc.send(hello{class: c, from: claimed, to: 1}.encode())
			if a, err := readAnswer(nc); err != nil || a.code != WrongCertificate {
				t.Errorf("a connection of class %s as %s: %+v, %v", c, claimed, a, err)
			}
		}
	}
	if n := victim.Stats().Connections; n != 0 {
		t.Errorf("%d connections were accepted", n)
	}
}

// Node 3 answers at the address of node 2: that this node was removed from the cluster.
func TestForgedRemovalIsIgnored(t *testing.T) {
	ca, d := newAuthority(t), newDirectory()
	l := tls.NewListener(listenLoopback(t), ca.node(3))
	defer l.Close()
	go func() {
		// Forward connects again if it is scheduled only after the pause between two attempts.
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			receiveHello(nc)
			nc.Write(answer{code: Removed, from: identityOf(2)}.encode())
			io.Copy(io.Discard, nc)
			nc.Close()
		}
	}()
	d.set(2, l.Addr().String())
	a := start(t, d, 1, &host{}, withTLS(ca.node(1)))
	if _, _, err := a.Forward(t.Context(), 2, nil); !errors.Is(err, WrongCertificate) {
		t.Errorf("%v, want %q", err, WrongCertificate)
	}
}

// crypto/tls would keep this message in memory until the peer sends the rest.
func TestLongTLSHandshakeIsEnded(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{}, withTLS(newAuthority(t).node(1)), func(c *Config) { c.Limits.Handshake = time.Hour })
	const clientHello, record, records = 1, 16 << 10, 3
	c := rawDial(t, a.addr)
	message := append([]byte{clientHello, 0, 0xff, 0xff}, make([]byte, records*record)...)
	for i := range records {
		header := []byte{22, 3, 1, record >> 8, record & 0xff}
		c.Write(append(header, message[i*record:][:record]...)) // fails once the node has closed the connection
	}
	if !c.isCutOff() {
		t.Error("the connection is still open")
	}
}

func TestRecheckEndsConnectionsOfOldAuthority(t *testing.T) {
	old, current, d := newAuthority(t), newAuthority(t), newDirectory()
	var config atomic.Pointer[tls.Config]
	config.Store(old.node(1))
	a := start(t, d, 1, &host{}, func(c *Config) { c.TLS = config.Load })
	b := start(t, d, 2, &host{}, withTLS(old.node(2)))
	sendUntil(t, b, a, 1)
	a.Recheck()
	sendUntil(t, b, a, 2)
	if n := b.Stats().Peers[1].Connections; n != 1 {
		t.Errorf("Recheck ended the connection of a trusted node: %d connections", n)
	}
	config.Store(current.node(1))
	a.Recheck()
	eventually(t, "the other node learns the reason", func() bool { return slices.Contains(b.host.refusals(), WrongCertificate) })
	eventually(t, "no connection is left", func() bool { return a.Stats().Connections == 0 })
	eventually(t, "the peer counts as unreachable", func() bool { return b.Stats().Peers[1].Unreachable })
	config.Store(old.node(1))
	sendUntil(t, b, a, 3)
	if b.Stats().Peers[1].Unreachable {
		t.Error("the peer is still unreachable, although it accepts messages again")
	}
}

func TestRefusedCommandLeavesConnectedPeerReachable(t *testing.T) {
	ours, d := newAuthority(t), newDirectory()
	var config atomic.Pointer[tls.Config]
	config.Store(ours.node(1))
	a := start(t, d, 1, &host{}, func(c *Config) { c.TLS = config.Load })
	b := start(t, d, 2, &host{}, withTLS(ours.node(2)))
	sendUntil(t, b, a, 1)
	config.Store(ours.expired(1))
	if _, _, err := b.Forward(t.Context(), 1, nil); !errors.Is(err, WrongCertificate) {
		t.Fatalf("forwarding to a node with an expired certificate: %v", err)
	}
	if b.Stats().Peers[1].Unreachable {
		t.Error("the peer is unreachable, although Raft messages have a connection")
	}
}
