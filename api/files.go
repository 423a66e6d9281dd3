package api

import (
	"net/http"
	"strings"
)

const (
	// fileMemory is what it takes to send a file: a buffer, and a decompressor for a client without gzip.
	fileMemory = 96 << 10
	// maxFileTransfers is enough for several browsers that load a page at the same moment.
	maxFileTransfers = 32
)

// fileRoutes adds the routes for the files of a web page. They have a budget of their own, so that the
// page loads while large values fill the one for bodies.
type fileRoutes struct {
	routes routes
	memory *memory
}

func newFileRoutes(routes routes) fileRoutes {
	return fileRoutes{routes, &memory{limit: maxFileTransfers * fileMemory}}
}

// open is like [routes.open].
func (f fileRoutes) open(pattern string, serve http.HandlerFunc) {
	f.routes.open(pattern, func(w http.ResponseWriter, r *http.Request) {
		// Thousands of ranges would need more memory than the file. A server may ignore them (RFC 9110, 14.2).
		if strings.Contains(r.Header.Get("Range"), ",") {
			r.Header.Del("Range")
		}
		t := &bodyInFlight{memory: f.memory, w: w}
		defer t.end()
		if problem := t.advance(fileMemory, true); problem != nil {
			writeProblem(w, problem)
			return
		}
		serve(fileWriter{w, t}, r)
	})
}

// fileWriter records the progress of the client.
type fileWriter struct {
	http.ResponseWriter
	body *bodyInFlight
}

func (w fileWriter) Write(p []byte) (int, error) { return w.body.Write(p) }
