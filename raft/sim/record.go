package sim

import (
	"slices"
	"sort"
	"strings"

	"balsa/raft"
)

// A Hand remembers what has happened, for pictures of the run (package cmd/internal/lab). Actions
// are counted from 1; those of the scenario that opened the Hand come first.

// record is the memory of a Hand.
type record struct {
	// times are the times of the actions.
	times   []Time
	flights []*Flight
	// texts are the texts of the clients' commands, by the value that they write.
	texts map[string]string
}

// Flight is a message between two servers, and its fate.
type Flight struct {
	raft.Message
	ID int
	// Sent is the action during which the message was sent. Ended is the one during which
	// it arrived or was lost, or zero.
	Sent, Ended int
	Lost        bool
}

// Actions returns the number of actions so far.
func (h *Hand) Actions() int { return len(h.record.times) }

// Flights returns all messages of the run, in the order in which they were sent. Each
// delivery of a copied message has a Flight of its own.
func (h *Hand) Flights() []Flight {
	flights := make([]Flight, len(h.record.flights))
	for i, f := range h.record.flights {
		flights[i] = *f
	}
	return flights
}

// sent begins a flight.
func (r *record) sent(m raft.Message) *Flight {
	f := &Flight{Message: m, ID: len(r.flights) + 1, Sent: len(r.times)}
	r.flights = append(r.flights, f)
	return f
}

func (r *record) ended(f *Flight, lost bool) { f.Ended, f.Lost = len(r.times), lost }

// Delivery returns the action that delivers a message in flight: a line for [Hand.Do].
func (h *Hand) Delivery(id int) string {
	i := slices.IndexFunc(h.waiting, func(m *waitingMessage) bool { return m.ID == id })
	if i < 0 {
		return ""
	}
	m := h.waiting[i].Message
	a := Action{Verb: Deliver, node: m.From, peer: m.To, kind: messageKindOf(m)}
	for _, earlier := range h.waiting[:i] {
		if a.matches(earlier) {
			a.count++
		}
	}
	return a.Line()
}

// Request is a client's request, and its result.
type Request struct {
	Operation
	// Text is the command of a write, and for a read the text of the write that it found.
	Text string
	// Began is the action that sent the request. Ended is the one during which the
	// response came, or zero.
	Began, Ended int
}

// Requests returns the requests of the clients, oldest first.
func (h *Hand) Requests() []Request {
	var requests []Request
	for _, op := range h.w.history {
		r := Request{Operation: op, Text: h.record.texts[op.Value], Began: h.record.during(op.Call)}
		if op.Return != never {
			r.Ended = h.record.during(op.Return)
		}
		requests = append(requests, r)
	}
	return requests
}

// during returns the action that happened at a time.
func (r *record) during(t Time) int {
	return sort.Search(len(r.times), func(i int) bool { return r.times[i] > t })
}

// CommandText returns the text of a client's command, as given by the action put.
func CommandText(e raft.Entry) string {
	if e.Kind != raft.EntryCommand || len(e.Data) < commandBytes {
		return ""
	}
	return strings.TrimRight(string(e.Data[commandBytes:]), "\x00")
}

// Committed returns the last entry that is known to be committed: some server's commitIndex
// has reached it.
func (h *Hand) Committed() raft.Index { return h.w.oracle.history.Last() }

// CutLinks returns the links that carry no messages.
func (h *Hand) CutLinks() []Link {
	var cut []Link
	for _, from := range h.w.nodes {
		for _, to := range h.w.nodes {
			if h.w.network.link(from, to).cut {
				cut = append(cut, Link{from.id, to.id})
			}
		}
	}
	return cut
}
