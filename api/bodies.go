package api

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"balsa/api/internal/httpserver"
	"balsa/api/wire"

	"github.com/danielgtaylor/huma/v2"
)

const (
	// shortRest is the length up to which net/http receives the unread rest of a body, to
	// keep the connection.
	shortRest = 256 << 10
	// drainTime is how long a client may continue to send a body after the response.
	drainTime = 5 * time.Second
)

// receiveBody makes the body of a request count in the budget, as far as a handler reads it.
func (h *handler) receiveBody(w *recorder, r *http.Request) {
	if r.ContentLength != 0 {
		body := bodyInFlight{memory: &h.memory, w: w, receiving: true}
		w.body = requestBody{bodyInFlight: body, r: r, content: r.Body}
		// net/http relies on the type of the original body. It does not see this one,
		// because r is a copy: chi has added its context.
		r.Body = &w.body
	}
}

// storeAccepts reports whether the store would accept a value from a body of this length. It
// leaves short ones to the store, because net/http receives them in any case.
func (h *handler) storeAccepts(length int64) bool {
	if length <= shortRest {
		return true
	}
	store, err := h.config.Store()
	return err != nil || store.Accepts(int(min(length, h.config.maxRawBody())))
}

// requestBody is the body of a request. Only the bytes that have arrived need memory, whatever
// length the client has announced. The zero value stands for a request without a body.
type requestBody struct {
	bodyInFlight
	r        *http.Request
	content  io.Reader // the original body
	received int64
	complete bool
}

// Read implements [io.Reader].
func (b *requestBody) Read(p []byte) (int, error) {
	// With a chunked body, net/http may block until p is full. Return after each part, to renew the timeouts.
	if b.r.ContentLength < 0 {
		p = httpserver.WithinPart(p, b.received)
	}
	n, err := b.content.Read(p)
	b.received += int64(n)
	b.complete = err == io.EOF
	if err == nil {
		httpserver.ConnectionOf(b.r).PerPart.Renew(b.w, b.received, n)
	}
	if problem := b.advance(n, err == nil); problem != nil {
		return n, problem
	}
	return n, err
}

// Close implements [io.Closer]. It does nothing, so that drain can read the rest.
func (b *requestBody) Close() error { return nil }

// needsDrain reports whether a long rest of the body may still arrive.
func (b *requestBody) needsDrain() bool {
	if b.content == nil || b.complete {
		return false
	}
	isShort := b.r.ContentLength > 0 && b.r.ContentLength-b.received <= shortRest
	waitsForPermission := b.received == 0 && b.r.Header.Get("Expect") != ""
	return !isShort && !waitsForPermission
}

// drain receives the rest of a long body after the response. If the server closed the
// connection at once, the kernel would reset it because of the unread data. Clients that read
// no response before they have sent the whole request would then get none.
func (b *requestBody) drain() {
	connection := http.NewResponseController(b.w)
	_ = connection.EnableFullDuplex() // otherwise net/http may close the body when it sends the response
	_ = connection.SetReadDeadline(time.Now().Add(drainTime))
	if connection.Flush() == nil {
		_, _ = io.Copy(io.Discard, b.content)
	}
}

// hasBody reports whether a request has a body that is not empty. A chunked body announces no length,
// so hasBody consumes its first byte.
func hasBody(r *http.Request) bool {
	if r.ContentLength >= 0 {
		return r.ContentLength > 0
	}
	_, err := io.ReadFull(r.Body, make([]byte, 1))
	return err != io.EOF
}

// checkEncoding rejects a compressed body (RFC 9110, 12.5.3 and 15.5.16). The store keeps no
// headers, so readers would take the compressed bytes for the value.
func checkEncoding(op *huma.Operation, w http.ResponseWriter, r *http.Request) *problem {
	if op.RequestBody == nil {
		return nil
	}
	for coding := range strings.SplitSeq(fieldValue(r, "Content-Encoding"), ",") {
		switch strings.ToLower(strings.TrimSpace(coding)) {
		case "", "identity", "utf-8", "utf8": // some clients confuse the header with the charset
		default:
			w.Header().Set("Accept-Encoding", "identity")
			return newProblem(wire.UnsupportedMediaType, "Content-Encoding "+quoteShort(coding)+
				" is not supported: send the body uncompressed; to store compressed bytes as the value, omit the header")
		}
	}
	return nil
}

// checkLength returns a problem if the announced length of a body is over the limit.
func checkLength(op *huma.Operation, r *http.Request) *problem {
	if op.MaxBodyBytes > 0 && r.ContentLength >= op.MaxBodyBytes {
		return bodyTooLarge(op)
	}
	return nil
}

// bodyTooLarge returns the problem of a body that is over the limit. huma rejects bodies of
// MaxBodyBytes, too.
func bodyTooLarge(op *huma.Operation) *problem {
	return newProblem(wire.TooLarge, fmt.Sprintf("the body is larger than %d bytes", op.MaxBodyBytes-1))
}
