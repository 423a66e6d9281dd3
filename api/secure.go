package api

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"balsa/rpc/certs"
)

// Any process can open a connection, and with a long message in the handshake or a long header make it
// need 130 KiB of memory. So the server reads from only maxAnonymous connections whose clients have not
// been authenticated yet. One more waits until a client has been, or has had anonymousTime for it.
//
// If a host opens connections faster than that, only its own ones have to wait: other hosts get the
// same number of places. To close connections at once, without a wait, would be simpler, but many
// clients behind one address may connect at the same time.
//
// maxWaiting limits the connections that wait, which need 12 KiB each.
const (
	maxAnonymous  = 128
	maxWaiting    = 1024
	anonymousTime = time.Second
)

// secureListener accepts connections with TLS.
type secureListener struct {
	net.Listener
	// config is called for each connection, so that changed certificates take effect.
	config func() *tls.Config
	// maxAnonymous and maxWaiting leave places for authenticated clients.
	maxAnonymous, maxWaiting int

	mu sync.Mutex
	// anonymous has the connections that are read although their clients have not been authenticated
	// yet, and waiting has those that are not read yet. Both begin with the oldest.
	anonymous, waiting []*secureConn
	// places is the number of anonymous connections of each host.
	places map[string]int
}

// newSecureListener returns a listener for a server with at most maxConnections.
func newSecureListener(listener net.Listener, config func() *tls.Config, maxConnections int) *secureListener {
	return &secureListener{
		Listener: listener, config: config, places: make(map[string]int),
		maxAnonymous: min(maxAnonymous, max(1, maxConnections/2)), maxWaiting: min(maxWaiting, maxConnections/4),
	}
}

// secureConn is a TCP connection below TLS.
type secureConn struct {
	net.Conn
	listener *secureListener
	// config is the last one that has accepted the certificate of the client.
	config *tls.Config
	host   string // of the client
	// readable is closed when the connection has a place, or is closed without one.
	readable chan struct{}
	// since is when it got its place. released is set when it needs none anymore.
	since    time.Time
	released bool
}

// Accept implements [net.Listener]. It returns a [*tls.Conn] before its handshake.
func (l *secureListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
		c := &secureConn{Conn: conn, listener: l, config: l.config(), host: host, readable: make(chan struct{})}
		if l.add(c) {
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

// add gives a connection a place, or lets it wait for one. It returns false if too many wait.
func (l *secureListener) add(c *secureConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.anonymous) < l.maxAnonymous || l.makePlace(c.host):
		l.addAnonymous(c)
	case len(l.waiting) < l.maxWaiting:
		l.waiting = append(l.waiting, c)
	default:
		return false
	}
	return true
}

// makePlace closes an anonymous connection in favor of a host: the oldest, if its time is over, or one
// of the host with the most places. It returns false if this host has as many.
func (l *secureListener) makePlace(host string) bool {
	victim := l.anonymous[0]
	if time.Since(victim.since) < anonymousTime {
		for _, c := range l.anonymous {
			if l.places[c.host] > l.places[victim.host] {
				victim = c
			}
		}
		if l.places[victim.host] <= l.places[host]+1 {
			return false
		}
	}
	l.removeAnonymous(victim)
	victim.Conn.Close()
	return true
}

func (l *secureListener) addAnonymous(c *secureConn) {
	l.anonymous = append(l.anonymous, c)
	l.places[c.host]++
	c.since = time.Now()
	close(c.readable)
	time.AfterFunc(anonymousTime, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if !c.released && len(l.waiting) > 0 {
			l.removeAnonymous(c)
			c.Conn.Close()
			l.readNext()
		}
	})
}

func (l *secureListener) removeAnonymous(c *secureConn) {
	c.released = true
	l.anonymous = without(l.anonymous, c)
	if l.places[c.host]--; l.places[c.host] == 0 {
		delete(l.places, c.host)
	}
}

// readNext gives a free place to the connection that waits for longest, of those whose hosts have the
// fewest places.
func (l *secureListener) readNext() {
	if len(l.waiting) > 0 {
		next := slices.MinFunc(l.waiting, func(a, b *secureConn) int { return l.places[a.host] - l.places[b.host] })
		l.waiting = without(l.waiting, next)
		l.addAnonymous(next)
	}
}

func without(list []*secureConn, c *secureConn) []*secureConn {
	i := slices.Index(list, c)
	return slices.Delete(list, i, i+1)
}

// release ends the limit for a connection, because its client has been authenticated or it is closed.
func (c *secureConn) release() {
	l := c.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case c.released:
	case c.since.IsZero():
		c.released = true
		l.waiting = without(l.waiting, c)
		close(c.readable)
	default:
		l.removeAnonymous(c)
		l.readNext()
	}
}

// Read implements [net.Conn].
func (c *secureConn) Read(b []byte) (int, error) {
	<-c.readable
	return c.Conn.Read(b)
}

// Close implements [net.Conn].
func (c *secureConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// tlsHeaderConn is a [headerConn] with TLS. net/http makes the handshake only if it gets the
// [*tls.Conn] itself, but it asks other connections for their state before it reads from them.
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
	if timeout := c.listener.limits.ReadHeaderTimeout; timeout > 0 {
		_ = c.SetDeadline(time.Now().Add(timeout))
		defer func() { _ = c.SetDeadline(time.Time{}) }()
	}
	err := c.secure.Handshake()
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

// markAuthenticated records that the client of a connection has been authenticated.
func markAuthenticated(r *http.Request) {
	if r.TLS == nil {
		return
	}
	if conn := connectionOf(r).secure; conn != nil {
		conn.release()
	}
}

// checkAuthority returns an error if the node no longer trusts the CA of a client with a certificate: it
// may have read other certificates since the client has connected.
func checkAuthority(r *http.Request) error {
	c := connectionOf(r).secure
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
