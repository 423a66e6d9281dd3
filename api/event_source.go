package api

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
)

// A browser's EventSource shows its page neither the status nor the headers of a response, gives up
// after any status but 200, and can send nothing but the last ID when it reconnects. This file has
// what it gets differently. All other clients get statuses, and IDs that are numbers.

// isEventSource reports whether a request has the headers that browsers give an EventSource. Scripts
// send Accept, too, and some libraries add Cache-Control.
func isEventSource(r *http.Request) bool {
	return r.Header.Get("Accept") == eventStream && r.Header.Get("Cache-Control") == "no-cache" && r.Header.Get("Pragma") == "no-cache"
}

// reconnects reports whether a request continues a stream in the way of server-sent events.
func reconnects(r *http.Request) bool {
	return r.Header.Get("Last-Event-ID") != "" && strings.Contains(r.Header.Get("Accept"), eventStream)
}

// idEvent is the format of an event that only sets the ID for the next connection. It is a separate event
// with its own name, so that a page's changes and marks keep their revision as lastEventId. It needs data,
// because Firefox otherwise ignores the ID, and WebKit applies it only when another event follows.
const idEvent = "event: id\nid: %s\ndata: %s\n\n"

// finalID is an ID that all nodes refuse. It closes an EventSource that would otherwise ask again
// forever, and whose page may wait for it to close.
const finalID = "ended"

// writeFinalID closes an EventSource after a problem that lasts.
func (response *watchResponse) writeFinalID(events *bytes.Buffer, status int) {
	if response.eventSource && (status == http.StatusGone || status == http.StatusMisdirectedRequest) {
		fmt.Fprintf(events, idEvent, finalID, "{}")
	}
}

// writeClusterID makes an EventSource name its cluster when it reconnects.
func (response *watchResponse) writeClusterID(events *bytes.Buffer, revision uint64) {
	if cluster := response.clusterID(); response.eventSource && cluster != "" {
		fmt.Fprintf(events, idEvent, fmt.Sprintf("%d@%s", revision, cluster), fmt.Sprintf(`{"revision":%d}`, revision))
	}
}
