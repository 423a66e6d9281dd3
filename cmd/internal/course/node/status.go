package node

import (
	"context"
	"fmt"
	"net/http"
	"unicode/utf8"

	"balsa/raft"
)

// StatusPath is where the API has the [Status] of the node, in JSON.
const StatusPath = "/status"

// Status is what a node knows.
type Status struct {
	Role        string
	CurrentTerm raft.Term
	CommitIndex raft.Index
	// Snapshot is the last entry that the snapshot covers, and Log has the last entries after it.
	Snapshot raft.EntryID `json:",omitzero"`
	Log      []Entry
}

// Entry describes an entry of the log.
type Entry struct {
	raft.EntryID
	// Text is such as: put a=1
	Text string
}

const maxShownEntries = 50

func (n *node) serveStatus(ctx context.Context, w http.ResponseWriter) {
	done := make(chan Status, 1)
	n.submit(ctx, func() {
		s := Status{Role: n.state.Role.String(), CurrentTerm: n.state.CurrentTerm, CommitIndex: n.state.CommitIndex, Snapshot: n.state.Snapshot.Last}
		seen := map[session]bool{}
		for i := max(int(s.Snapshot.Index)+1, len(n.state.Log)-maxShownEntries); i < len(n.state.Log); i++ {
			s.Log = append(s.Log, Entry{n.state.Log[i].ID(), n.describe(n.state.Log[i], seen)})
		}
		done <- s
	})
	select {
	case s := <-done:
		respond(w, http.StatusOK, "application/json", s)
	case <-ctx.Done():
		http.Error(w, "the server is busy", http.StatusServiceUnavailable)
	}
}

// describe describes an entry. seen has the commands of the entries before it.
func (n *node) describe(e raft.Entry, seen map[session]bool) string {
	c, ok := n.machine.commandOf(e)
	retry := ""
	if seen[c.Session] {
		retry = " (retry)"
	}
	switch seen[c.Session] = c.Session.ID != 0; {
	case e.Index == 1:
		return "members"
	case !ok:
		return "no-op"
	case c.Op == opPut:
		return fmt.Sprintf("put %s=%s%s", abbreviate(c.Key), abbreviate(c.Value), retry)
	default:
		return "delete " + abbreviate(c.Key) + retry
	}
}

// abbreviate returns the beginning of a text, without control characters.
func abbreviate(text []byte) string {
	const most = 16
	quoted := fmt.Sprintf("%.*q", most, text)
	if quoted = quoted[1 : len(quoted)-1]; utf8.RuneCount(text) > most {
		return quoted + "..."
	}
	return quoted
}
