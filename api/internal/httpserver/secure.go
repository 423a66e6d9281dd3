package httpserver

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"balsa/rpc/certs"
)

// secureListener accepts connections with TLS.
type secureListener struct {
	net.Listener
	// config is called for each connection, so that changed certificates take effect.
	config func() *tls.Config
	places *places
	// computing has an element for each handshake that is using the CPU: see [secureConn.Read].
	computing chan struct{}
}

// newSecureListener returns a listener for a server with at most maxConnections.
func newSecureListener(listener net.Listener, config func() *tls.Config, maxConnections int) *secureListener {
	return &secureListener{
		Listener:  listener,
		config:    config,
		places:    newPlaces(maxConnections),
		computing: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
	}
}

// secureConn is a TCP connection below TLS.
type secureConn struct {
	*anonymousConn
	listener *secureListener
	// config is the last one that has accepted the certificate of the client.
	config *tls.Config
	// inHandshake is set during the handshake, and computes while that has an element in listener.computing.
	inHandshake bool
	computes    atomic.Bool
}

// Accept implements [net.Listener]. It returns a [*tls.Conn] before its handshake.
func (l *secureListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if admitted := l.places.add(conn); admitted != nil {
			c := &secureConn{anonymousConn: admitted, listener: l, config: l.config()}
			return tls.Server(c, withoutHTTP2(c.config)), nil
		}
		conn.Close()
	}
}

// withoutHTTP2 makes clients use HTTP/1.1. The limits of connections and headers rely on one request at
// a time, as text.
func withoutHTTP2(config *tls.Config) *tls.Config {
	if config == nil || config.GetConfigForClient == nil && !slices.Contains(config.NextProtos, "h2") {
		return config
	}
	config = config.Clone()
	config.NextProtos = []string{"http/1.1"}
	if forClient := config.GetConfigForClient; forClient != nil {
		config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			other, err := forClient(hello)
			return withoutHTTP2(other), err
		}
	}
	return config
}

// longestTurn keeps a callback in the configuration from holding up other handshakes, if it waits for something.
const longestTurn = 100 * time.Millisecond

// Read implements [net.Conn].
//
// A handshake needs about a millisecond of CPU time between its reads and writes. If a hundred could run, Raft's
// goroutines would wait behind them at each step of a heartbeat. So handshakes take turns on half of the cores.
func (c *secureConn) Read(b []byte) (int, error) {
	c.stopComputing()
	n, err := c.anonymousConn.Read(b)
	if c.inHandshake && err == nil {
		c.listener.computing <- struct{}{}
		c.computes.Store(true)
		time.AfterFunc(longestTurn, c.stopComputing)
	}
	return n, err
}

// Write implements [net.Conn].
func (c *secureConn) Write(b []byte) (int, error) {
	c.stopComputing()
	return c.anonymousConn.Write(b)
}

// stopComputing is called before anything that waits for the client.
func (c *secureConn) stopComputing() {
	if c.computes.Swap(false) {
		<-c.listener.computing
	}
}

// handshake makes the handshake of the connection above c.
func (c *secureConn) handshake(above *tls.Conn) error {
	c.inHandshake = true
	defer c.stopComputing()
	defer func() { c.inHandshake = false }()
	return above.Handshake()
}

// tlsHeaderConn is a [headerConn] with TLS. It has no method HandshakeContext, because net/http would start
// the handshake's timeout while the connection still waits for a place. It makes the handshake itself instead,
// when net/http asks for its state before the first read.
type tlsHeaderConn struct {
	*headerConn
	secure *tls.Conn
}

// withTLSState lets net/http find the state of a connection, if it uses TLS.
func withTLSState(c *headerConn) net.Conn {
	if secure, ok := c.Conn.(*tls.Conn); ok {
		return tlsHeaderConn{c, secure}
	}
	return c
}

// ConnectionState makes the handshake. If that fails, so do all reads and writes.
func (c tlsHeaderConn) ConnectionState() tls.ConnectionState {
	below := secureConnOf(c.secure)
	below.awaitPlace() // the time for this is not the client's
	if timeout := c.listener.limits.ReadHeaderTimeout; timeout > 0 {
		_ = c.SetDeadline(time.Now().Add(timeout))
		defer func() { _ = c.SetDeadline(time.Time{}) }()
	}
	err := below.handshake(c.secure)
	if record, ok := errors.AsType[tls.RecordHeaderError](err); ok && record.Conn != nil && looksLikeHTTP(record.RecordHeader) {
		_, _ = io.WriteString(record.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
	}
	return c.secure.ConnectionState()
}

// looksLikeHTTP reports whether the first bytes from a client begin with a method.
func looksLikeHTTP(first [5]byte) bool {
	return slices.Contains([]string{"GET /", "HEAD ", "POST ", "PUT /", "DELET", "OPTIO"}, string(first[:]))
}

// secureConnOf returns the [secureConn] below a connection with TLS, or else nil.
func secureConnOf(conn net.Conn) (secure *secureConn) {
	if conn, ok := conn.(*tls.Conn); ok {
		secure, _ = conn.NetConn().(*secureConn)
	}
	return secure
}

// MarkAuthenticated records that the client of a connection has been authenticated.
func MarkAuthenticated(r *http.Request) {
	if r.TLS == nil {
		return
	}
	if conn := ConnectionOf(r).secure; conn != nil {
		conn.places.authenticate(conn.anonymousConn)
	}
}

// CheckAuthority returns an error if the node no longer trusts the CA of a client with a certificate: it
// may have read other certificates since the client has connected.
func CheckAuthority(r *http.Request) error {
	c := ConnectionOf(r).secure
	if c == nil {
		return nil
	}
	current := c.listener.config()
	if current == c.config {
		return nil
	}
	err := certs.CheckAuthority(r.TLS.PeerCertificates, current, c.since)
	if err == nil {
		c.config = current // a connection has one request at a time
	}
	return err
}

// closeNow closes a connection. It does not tell a client with TLS that this is on purpose, because
// that takes up to five seconds if the client does not read.
func closeNow(conn net.Conn) {
	if c, ok := conn.(tlsHeaderConn); ok {
		conn = c.secure
	}
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	conn.Close()
}

// handshakeLog explains failed handshakes. A client with a wrong certificate, or a health check
// without TLS, repeats its attempt for ever, so each reason is logged only once in a while.
type handshakeLog struct {
	log *slog.Logger

	mu     sync.Mutex
	logged map[string]bool // the reasons
	since  time.Time       // when logged was last emptied
}

// maxLoggedReasons limits the lines per reminderInterval, because reasons quote certificates.
const maxLoggedReasons = 32

// isNew reports whether a reason is to be logged now.
func (l *handshakeLog) isNew(reason string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) >= reminderInterval {
		l.logged, l.since = map[string]bool{}, time.Now()
	}
	if l.logged[reason] || len(l.logged) == maxLoggedReasons {
		return false
	}
	l.logged[reason] = true
	return true
}

// explain logs why the handshake of a closed connection has failed, if it has.
func (l *handshakeLog) explain(conn net.Conn) {
	secure, ok := conn.(*tls.Conn)
	if !ok || secure.ConnectionState().HandshakeComplete {
		return
	}
	// The connection is closed, so this only returns the error.
	if reason := certs.Explain(secure.Handshake()); reason != "" && l.isNew(reason) {
		l.log.Warn("a client cannot connect", "reason", reason, "address", conn.RemoteAddr())
	}
}
