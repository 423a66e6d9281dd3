package httpserver

import (
	"net/http"
	"time"
)

// PartSize is the length of the parts in which a large body is sent or received.
const PartSize = 64 << 10

// partTimeout is how long a client may take to send or receive PartSize bytes. With one
// timeout for the whole body, a large body could never cross a slow network.
const partTimeout = 30 * time.Second

// PerPart records which of a connection's timeouts restart after every PartSize bytes of a
// body. A timeout that is set in [Limits] never restarts.
type PerPart struct{ Read, Write bool }

// WithinPart shortens p, which begins at this offset of a body, to end with the current part. A read or
// write that continued into the next part would have to finish within this part's timeout.
func WithinPart(p []byte, offset int64) []byte {
	return p[:min(len(p), PartSize-int(offset%PartSize))]
}

// Renew restarts the timeouts in p if the last n bytes brought total to or past a multiple of PartSize.
func (p PerPart) Renew(w http.ResponseWriter, total int64, n int) {
	if total%PartSize >= int64(n) {
		return
	}
	connection, deadline := http.NewResponseController(w), time.Now().Add(partTimeout)
	if p.Read {
		_ = connection.SetReadDeadline(deadline)
	}
	if p.Write {
		_ = connection.SetWriteDeadline(deadline)
	}
}
