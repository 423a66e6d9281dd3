package rpc

import (
	"crypto/tls"
	"errors"
	"net"
	"time"

	"balsa/raft"
	"balsa/rpc/certs"
)

// With [Config.TLS], every connection uses TLS, and the certificate of each side names its
// node. The handshake of this package follows over TLS. A node that claims there to be another
// one than its certificate names is rejected, whatever the class of the connection. So a
// stolen certificate speaks for one node only.

// tlsConn is a connection after the TLS handshake.
type tlsConn struct {
	*tls.Conn
	tcp *progressConn
	// since is the time of the handshake.
	since time.Time
}

// Close closes the TCP connection immediately. [tls.Conn.Close] would first send a message,
// and wait up to 5 seconds for a peer that does not read. That message only marks the end of
// the data, which the length of each frame already does.
func (c *tlsConn) Close() error { return c.NetConn().Close() }

// secure performs the TLS handshake on a new connection, if this node uses TLS. side is
// [tls.Client] or [tls.Server]. If it fails, secure returns the connection without TLS.
func (t *Transport) secure(nc net.Conn, side func(net.Conn, *tls.Config) *tls.Conn) (net.Conn, error) {
	if t.config.TLS == nil {
		return nc, nil
	}
	tcp := &progressConn{Conn: nc, opened: time.Now()}
	limited := &handshakeConn{Conn: tcp, left: maxTLSHandshake}
	c := side(limited, t.config.TLS())
	if err := c.Handshake(); err != nil {
		return nc, err
	}
	limited.done = true
	return &tlsConn{Conn: c, tcp: tcp, since: time.Now()}, nil
}

// maxTLSHandshake is how many bytes a peer may send in a TLS handshake. Certificates have less
// than 1 KiB, or a few if a chain of them is necessary. crypto/tls would keep up to 256 KiB in
// memory for every process that can connect.
const maxTLSHandshake = 32 << 10

var errLongHandshake = errors.New("the peer sends too much data in the TLS handshake")

// handshakeConn limits how many bytes are read during a TLS handshake.
type handshakeConn struct {
	net.Conn
	left int
	done bool
}

func (c *handshakeConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.done {
		if c.left -= n; c.left < 0 {
			return 0, errLongHandshake
		}
	}
	return n, err
}

// checkCertificate returns a refusal if the certificate of a peer names another node than its
// hello, or its answer to one.
func checkCertificate(nc net.Conn, claimed raft.NodeID) *Refusal {
	c, ok := nc.(*tlsConn)
	if !ok {
		return nil
	}
	id, err := certs.NodeID(c.ConnectionState().PeerCertificates[0])
	if err != nil {
		return refuse(WrongCertificate, "%v", err)
	}
	if raft.NodeID(id) != claimed {
		return refuse(WrongCertificate, "node %s uses the certificate of node %d; start it with its own", claimed, id)
	}
	return nil
}

// checkAuthority returns a refusal if this node no longer trusts the certificate authority of a
// connected peer.
func (t *Transport) checkAuthority(nc net.Conn) *Refusal {
	c, ok := nc.(*tlsConn)
	if !ok {
		return nil
	}
	if err := certs.CheckAuthority(c.ConnectionState().PeerCertificates, t.config.TLS(), c.since); err != nil {
		return refuse(WrongCertificate, "%s", certs.Explain(err))
	}
	return nil
}

// explainTLS turns an error of a TLS handshake into a refusal. It returns other errors
// unchanged.
func explainTLS(err error) error {
	if explanation := certs.Explain(err); explanation != "" {
		return refuse(WrongCertificate, "%s", explanation)
	}
	return err
}
