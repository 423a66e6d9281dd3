package sim

import (
	"fmt"
	"io"
	"strings"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// recorder keeps the last events of a run, to explain a violation. It also hashes all
// events, so that two runs can be compared.
type recorder struct {
	lines []traceLine
	next  int
	hash  uint64
	// writer, if set, receives every event immediately.
	writer  io.Writer
	columns columns
}

// traceLine is an event: of a core, or of the simulation if note or action is set. It is
// formatted only when it is printed.
type traceLine struct {
	at    Time
	node  raft.NodeID // None: the whole cluster
	event raft.Event
	note  string
	// action is an action on the cluster.
	action *Action
	// comment marks a line that is not hashed, because the replay of a recorded scenario
	// does not produce it.
	comment bool
}

func newRecorder(o Options) recorder {
	r := recorder{
		lines:   make([]traceLine, 0, o.traceLength),
		writer:  o.Trace,
		columns: newColumns(o.Servers),
	}
	if r.writer != nil {
		fmt.Fprintln(r.writer, r.columns.heading())
	}
	return r
}

func (r *recorder) record(line traceLine) {
	if !line.comment {
		r.hash = check.Mix(check.Mix(r.hash, uint64(line.at)), uint64(line.node)<<8|uint64(line.event.Kind))
		r.hash = check.Mix(check.Mix(r.hash, uint64(line.event.Term)), uint64(line.event.Last))
	}
	if len(r.lines) < cap(r.lines) {
		r.lines = append(r.lines, line)
	} else {
		r.lines[r.next] = line
		r.next = (r.next + 1) % len(r.lines)
	}
	if r.writer != nil {
		fmt.Fprintln(r.writer, r.columns.format(line))
	}
}

// tail formats the last events.
func (r *recorder) tail() string {
	columns := newColumns(len(r.columns.cells))
	var b strings.Builder
	b.WriteString(columns.heading() + "\n")
	for i := range r.lines {
		b.WriteString(columns.format(r.lines[(r.next+i)%len(r.lines)]) + "\n")
	}
	return b.String()
}

// columns formats events with a column for each node, which shows its role and term: L
// leader, f follower, p pre-candidate, c candidate, x down, ? not seen yet. The node of
// the event is in brackets.
type columns struct{ cells []string }

func newColumns(nodes int) columns {
	c := columns{make([]string, nodes)}
	for i := range c.cells {
		c.cells[i] = "?"
	}
	return c
}

func (c columns) heading() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%10s ", "tick")
	for i := range c.cells {
		fmt.Fprintf(&b, " %-6s", fmt.Sprintf("n%d", i+1))
	}
	return b.String()
}

func (c columns) format(line traceLine) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%10s ", line.at)
	text := line.note
	if line.action != nil {
		_, text, _ = strings.Cut(line.action.String(), " ")
		text = "-- " + text
	}
	if line.node != raft.None {
		i := line.node - 1
		switch {
		case line.note == "":
			text = line.event.String()
			c.cells[i] = string("fpcL"[line.event.Role]) + fmt.Sprint(line.event.Term)
		case strings.HasPrefix(line.note, "crashes"):
			c.cells[i] = "x"
		}
	}
	for i, cell := range c.cells {
		if raft.NodeID(i+1) == line.node {
			cell = "[" + cell + "]"
		} else {
			cell = " " + cell
		}
		fmt.Fprintf(&b, " %-6s", cell)
	}
	return b.String() + " " + text
}

// trace is the tracer of a node's core.
func (n *node) trace(e raft.Event) {
	n.w.recorder.record(traceLine{at: n.w.now, node: n.id, event: e})
	if n.w.hand != nil {
		n.w.hand.saw(Happening{Node: n.id, Event: e})
	}
	switch {
	case n.w.moves == nil: // describing a message is slow
	case e.Kind == raft.EventReceived && e.Message.From != n.id:
		n.w.moved(Action{Verb: Deliver, node: e.Message.From, peer: n.id, kind: messageKindOf(e.Message), text: describeMessage(e.Message)})
	case e.Kind == raft.EventSnapshotNeeded:
		n.w.moved(Action{Verb: SendSnapshot, node: n.id, peer: e.Peer})
	}
	n.w.oracle.onEvent(n, e)
}

// note records an event of the cluster or, if n is not nil, of one node.
func (w *world) note(n *node, format string, args ...any) {
	line := traceLine{at: w.now, note: fmt.Sprintf(format, args...)}
	if n != nil {
		line.node = n.id
	}
	w.recorder.record(line)
}

// comment records why something is about to happen, for readers of the trace.
func (w *world) comment(n *node, format string, args ...any) {
	line := traceLine{at: w.now, note: fmt.Sprintf(format, args...), comment: true}
	if n != nil {
		line.node = n.id
	}
	w.recorder.record(line)
}
