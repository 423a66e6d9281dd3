package wire

import "time"

// MarkInterval is the time between two events with the name [EventMark].
const MarkInterval = 2 * time.Second

// Names of the server-sent events in the response to GET /api/watch. The events with
// changes have no name.
const (
	// EventMark reports how far the watch is. It contains [Changes] without changes.
	EventMark = "mark"
	// EventEnd is the last event, with the [Problem] that ends the watch.
	EventEnd = "end"
)

// Changes is the data of an event of GET /api/watch, and its response if it has the
// parameter wait.
type Changes struct {
	Revision uint64   `json:"revision" doc:"There are no more changes up to this revision. To continue, watch after it." example:"80"`
	Changes  []Change `json:"changes,omitzero" doc:"The changes, in the order of their revisions. All changes of one log entry are together."`
}

// Change is a change of one key.
type Change struct {
	Revision uint64 `json:"revision,omitempty" doc:"The revision of the change. Missing in events, where all changes have the revision of the event." example:"80"`
	KeyValue
	Deleted bool   `json:"deleted,omitempty" doc:"true if the key was deleted."`
	Expired bool   `json:"expired,omitempty" doc:"true if it was deleted because the session that it belonged to has ended."`
	Session uint64 `json:"session,omitempty" doc:"The session that the key belongs to from now on, if it expires." example:"12"`
	TTL     string `json:"ttl,omitempty" doc:"The ttl that the key was written with, if any." example:"30s"`
}
