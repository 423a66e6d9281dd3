package httpserver

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"balsa/api/wire"
)

// net/http parses a header before any handler runs. It limits the bytes and the fields of each header, but not
// the memory of all headers together, which clients can hold by not ending them. With its MaxHeaderValueCount
// alone, that nearly doubles a node's peak memory. So headers are counted as they are read from the connection.
const (
	// maxHeaderFields limits the fields of a header. Proxies usually allow 100.
	maxHeaderFields = 256
	// fieldSize is the memory for a field in addition to its text.
	fieldSize = 128
	// OrdinaryHeader is the memory that a header may use without space in the budget, so that large
	// headers never keep out ordinary ones. It is enough for 7 KiB in 40 fields. A larger header gets
	// 429 if the budget has no space for the excess.
	OrdinaryHeader = 12 << 10
	// The budget for larger headers is headerMemoryPerConnection for each possible connection, and at
	// least minHeaderMemory.
	headerMemoryPerConnection = 4 << 10
	minHeaderMemory           = 1 << 20

	// readAhead is the size of the buffer into which net/http reads. It has always accepted headers
	// that exceed MaxHeaderBytes by that much.
	readAhead = 4 << 10
	// maxLinesAhead limits the lines in one such read. Its end can be the beginning of the next header,
	// which then is not counted.
	maxLinesAhead = 32
	// lingerTime is how long a client may continue to send a request whose header was refused.
	lingerTime = time.Second
)

// headerListener accepts connections that count their headers.
type headerListener struct {
	net.Listener
	limits Limits
	// budget is for the parts of all headers that exceed OrdinaryHeader. used is their total.
	budget int64
	used   atomic.Int64
}

func newHeaderListener(listener net.Listener, limits Limits) *headerListener {
	largest := limits.MaxHeaderBytes + readAhead + (1+maxHeaderFields)*fieldSize
	budget := max(int64(limits.MaxConnections)*headerMemoryPerConnection, minHeaderMemory, int64(largest))
	return &headerListener{Listener: listener, limits: limits, budget: budget}
}

// Accept implements [net.Listener].
func (l *headerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return withTLSState(&headerConn{Conn: conn, listener: l, counting: true}), nil
}

// headerConn is the connection from which net/http reads requests, so it is above TLS. net/http never
// reads while it reports a new state, so the fields need no lock.
type headerConn struct {
	net.Conn
	listener *headerListener
	// counting is true until net/http has read the header of the current request.
	counting bool
	header   headerCount
	// reserved is the share of the header in listener.used.
	reserved int64
	// rest was received, but not returned yet: see maxLinesAhead.
	rest []byte
	// refused ends all reading: net/http lacks a part of the header, and TLS may still have the next one.
	refused bool
}

// headerCount is the size of a header, including the request line.
type headerCount struct {
	bytes, lines int
	// lineIsEmpty reports whether a line has ended, and nothing but CR has followed.
	lineIsEmpty bool
}

// add counts text up to the empty line that ends the header.
func (h *headerCount) add(text []byte) {
	for _, b := range text {
		h.bytes++
		switch {
		case b == '\n' && h.lineIsEmpty:
			return
		case b == '\n':
			h.lines++
			h.lineIsEmpty = true
		case b != '\r':
			h.lineIsEmpty = false
		}
	}
}

// memory returns the size of the parsed header.
func (h *headerCount) memory() int { return h.bytes + h.lines*fieldSize }

// Read implements [net.Conn]. It answers a request whose header is too large, before net/http gets
// the part that exceeds the limit.
func (c *headerConn) Read(p []byte) (int, error) {
	if c.refused {
		return 0, net.ErrClosed
	}
	n, err := c.readLines(p)
	if !c.counting {
		return n, err
	}
	c.header.add(p[:n])
	switch maxBytes := c.listener.limits.MaxHeaderBytes; {
	case c.header.lines > 1+maxHeaderFields:
		c.refuseTooLarge(fmt.Sprintf("the header has more than %d fields: send fewer", maxHeaderFields))
	case c.header.bytes > maxBytes+readAhead:
		c.refuseTooLarge(fmt.Sprintf("the URL and the header have more than %d bytes: send fewer cookies, or fewer keys in one watch", maxBytes))
	case !c.reserve():
		c.refuseBusy()
	default:
		return n, err
	}
	return 0, net.ErrClosed
}

// readLines reads at most maxLinesAhead lines into the buffer of net/http. Longer reads go directly to
// a handler, and end with the body.
func (c *headerConn) readLines(p []byte) (n int, err error) {
	received := len(c.rest) == 0
	if received {
		n, err = c.Conn.Read(p)
	} else {
		n = copy(p, c.rest)
	}
	end := n
	if len(p) <= readAhead && bytes.Count(p[:n], []byte{'\n'}) > maxLinesAhead {
		end, err = 0, nil // the connection returns an error again
		for range maxLinesAhead {
			end += bytes.IndexByte(p[end:n], '\n') + 1
		}
	}
	if received {
		c.rest = bytes.Clone(p[end:n])
	} else {
		c.rest = c.rest[end:]
	}
	if len(c.rest) == 0 {
		c.rest = nil
	}
	return end, err
}

// reserve reports whether the budget has space for the header.
func (c *headerConn) reserve() bool {
	needed := int64(c.header.memory()-OrdinaryHeader) - c.reserved
	if needed <= 0 {
		return true
	}
	if c.listener.used.Add(needed) > c.listener.budget {
		c.listener.used.Add(-needed)
		return false
	}
	c.reserved += needed
	return true
}

func (c *headerConn) release() {
	if c.reserved > 0 {
		c.listener.used.Add(-c.reserved)
		c.reserved = 0
	}
}

// stateChanged is called by the ConnState hook of the server.
func (c *headerConn) stateChanged(state http.ConnState) {
	switch state {
	case http.StateActive:
		c.counting = false
	case http.StateIdle:
		c.release()
		c.counting, c.header = true, headerCount{}
	case http.StateClosed, http.StateHijacked:
		c.release()
	case http.StateNew:
	}
}

func (c *headerConn) refuseTooLarge(reason string) {
	header := http.Header{"Content-Type": {"text/plain; charset=utf-8"}}
	c.refuse(http.StatusRequestHeaderFieldsTooLarge, header, bytes.NewBufferString(reason+"\n"))
}

func (c *headerConn) refuseBusy() {
	p := wire.NewProblem(wire.Busy,
		"too many requests with a long URL or a large header at the same time; try again in a moment")
	var body bytes.Buffer
	_ = json.NewEncoder(&body).Encode(p) // a problem has only strings and integers
	c.refuse(p.Status, http.Header{"Content-Type": {wire.ProblemContentType}, "Retry-After": {"1"}}, &body)
}

// refuse sends a response and closes the connection. It first receives the rest of the request, because
// closing with unread data resets the connection, and the client could miss the response.
func (c *headerConn) refuse(status int, header http.Header, body *bytes.Buffer) {
	c.refused = true
	response := http.Response{
		StatusCode: status, ProtoMajor: 1, ProtoMinor: 1, Header: header, Close: true,
		Body: io.NopCloser(body), ContentLength: int64(body.Len()),
	}
	var text bytes.Buffer
	_ = response.Write(&text) // neither buffer fails
	_ = c.SetDeadline(time.Now().Add(lingerTime))
	if _, err := text.WriteTo(c.Conn); err == nil {
		_ = c.CloseWrite()
		_, _ = io.Copy(io.Discard, c.Conn)
	}
	closeNow(c.Conn)
}

// CloseWrite ends the responses, if the connection supports that. net/http calls it, too.
func (c *headerConn) CloseWrite() error {
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return nil
}

// headerConnOf returns the [headerConn] in a connection from a [headerListener].
func headerConnOf(conn net.Conn) *headerConn {
	if secure, ok := conn.(tlsHeaderConn); ok {
		return secure.headerConn
	}
	return conn.(*headerConn)
}

// HeaderMemory returns the size of the header of the current request.
func (c Connection) HeaderMemory() int {
	if c.header == nil {
		return 0
	}
	return c.header.header.memory()
}

// ReleaseHeader removes that header from the budget. It is for requests that would keep their share
// for long, and count it themselves.
func (c Connection) ReleaseHeader() {
	if c.header != nil {
		c.header.release()
	}
}
