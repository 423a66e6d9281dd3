package httpserver

import (
	"io"
	"net/http"
)

// withoutTrailers discards the trailers of a chunked request, which the API does not use. net/http would
// keep them, and the names that the header announces, until the request ends: hundreds of fields
// that no budget counts.
func withoutTrailers(w http.ResponseWriter, r *http.Request) *http.Request {
	r.Trailer = nil
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		// No handler reads this body. To keep the connection, net/http would read it with its
		// trailers before the response, which can take as long as a watch.
		w.Header().Set("Connection", "close")
	}
	body := &chunkedBody{ReadCloser: r.Body, original: r}
	r = r.WithContext(r.Context()) // a copy: net/http relies on the type of the original body
	r.Body = body
	return r
}

// chunkedBody is a body at whose end net/http adds the trailers to the original request.
type chunkedBody struct {
	io.ReadCloser
	original *http.Request
}

// Read implements [io.Reader].
func (b *chunkedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.original.Trailer = nil
	return n, err
}
