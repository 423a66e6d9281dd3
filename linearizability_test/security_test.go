package linearizability_test

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"testing"

	"balsa/api/access"
	"balsa/gossip"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

// secrets are what proves to the nodes of all clusters who a node or client is. They are the zero
// value with -plain.
var secrets credentials

// credentials are empty for a cluster without TLS, gossip key and access control.
type credentials struct {
	dir    string              // contains the CA, and a directory for each node
	peers  map[int]*tls.Config // those of the nodes, for both ends of a connection
	client *tls.Config
	token  string      // of a client that may do everything
	gossip cipher.AEAD // encrypts gossip as memberlist does
}

// foreignNode is the ID of a node that has a certificate, but belongs to no cluster.
const foreignNode = 1000

func createSecrets(dir string) error {
	if err := certs.CreateCA(dir); err != nil {
		return err
	}
	secrets.dir, secrets.peers = dir, map[int]*tls.Config{}
	for _, id := range []int{1, 2, 3, 4, 5, 6, 7, 8, 9, foreignNode} {
		path, err := certs.CreateNode(dir, uint64(id), nil)
		if err != nil {
			return err
		}
		node, err := certs.OpenNode(path)
		if err != nil {
			return err
		}
		secrets.peers[id] = node.Peer()
	}
	keys, err := gossip.ReadKeys(filepath.Join(dir, certs.GossipKeyFile))
	if err != nil {
		return err
	}
	block, err := aes.NewCipher(keys[0])
	if err != nil {
		return err
	}
	if secrets.gossip, err = cipher.NewGCM(block); err != nil {
		return err
	}
	ca, err := certs.OpenClient(dir)
	if err != nil {
		return err
	}
	secrets.client = ca.Client()
	secrets.token, err = access.AddToken(tokenFile(), "test", access.Admin)
	return err
}

func tokenFile() string { return filepath.Join(secrets.dir, "tokens") }

// securityFlags creates a certificate for the address of a node, and returns the flags with which
// the node finds its secrets.
func securityFlags(t *testing.T, n *testcluster.Node) []string {
	t.Helper()
	ca := t.TempDir() // a CA has one directory for each ID, but every cluster has other addresses
	for _, name := range []string{"ca.crt", "ca.key", certs.GossipKeyFile} {
		content, err := os.ReadFile(filepath.Join(secrets.dir, name))
		if err == nil {
			err = os.WriteFile(filepath.Join(ca, name), content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	host, _, _ := net.SplitHostPort(n.API)
	dir, err := certs.CreateNode(ca, uint64(n.ID), []string{host})
	if err != nil {
		t.Fatal(err)
	}
	return []string{"--certs-dir", dir, "--token-file", tokenFile()}
}

// clientFlags returns the flags with which a command of balsa presents the credentials.
func (c credentials) clientFlags() []string {
	if c.client == nil {
		return nil
	}
	return []string{"--certs-dir", c.dir, "--token", c.token}
}

// securityEnvironment returns the variables with which the commands of balsa find theirs.
func securityEnvironment() []string {
	if *plain {
		return nil
	}
	return []string{"BALSA_CERTS_DIR=" + secrets.dir, "BALSA_TOKEN=" + secrets.token}
}

// tlsConn is closed at once. A [tls.Conn] first tries to tell the other side, which takes up to
// five seconds if that does not read.
type tlsConn struct{ *tls.Conn }

func (c tlsConn) Close() error { return c.NetConn().Close() }
