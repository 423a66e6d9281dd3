package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"balsa/raft"
	"balsa/raft/sim"
)

const rowHeight = boxHeight + 5

// column is a part of a server's state that is drawn as text, to the right of its log.
type column struct {
	word, heading string
	value         func(s step, v sim.ServerView) string
}

var columns = []column{
	{"commit", "commitIndex", func(_ step, v sim.ServerView) string { return fmt.Sprint(v.Core.CommitIndex) }},
	{"state", "state", func(_ step, v sim.ServerView) string { return cmp.Or(strings.Join(v.Applied, " "), "empty") }},
	{"voters", "voters in force", func(_ step, v sim.ServerView) string {
		c := v.Core.Configuration
		return choose(c.Joint(), names(c.OldVoters())+" + ", "") + names(c.Voters())
	}},
	{"reaches", "reaches", func(s step, v sim.ServerView) string {
		var reached []raft.NodeID
		for _, other := range s.servers {
			if other.Up && other.ID != v.ID && s.connected(v.ID, other.ID) {
				reached = append(reached, other.ID)
			}
		}
		return names(reached)
	}},
}

func names(ids []raft.NodeID) string { return strings.Trim(fmt.Sprint(ids), "[]") }

// table draws the cluster after a step, with a row for each server.
type table struct {
	*figure
	*part
	step
	// edges[i-1] and edges[i] are the left and the right edge of the entries with index i.
	edges []int
	// commands has the indexes at which a box shows more than the term.
	commands map[raft.Index]bool
	// centres are the positions of the chosen columns, by their words.
	centres map[string]int
}

const (
	roleLeft   = margin + 26
	roleWidth  = 66
	termCentre = roleLeft + roleWidth + 22
)

func (f *figure) drawState(p *part) error {
	t := table{figure: f, part: p, step: f.run.steps[p.first]}
	if err := t.layOut(); err != nil {
		return err
	}
	t.drawHeadings()
	for i, id := range p.servers {
		if i > 0 && p.shows("cut") && !t.connected(p.servers[i-1], id) {
			t.drawCut()
		}
		if p.shows("message") && p.first+1 < len(f.run.steps) {
			t.drawMessage(id, f.run.steps[p.first+1])
		}
		t.drawServer(t.server(id))
	}
	if p.shows("client") {
		t.drawClients()
	}
	return nil
}

// layOut places the columns. An index has the same place in all frames of the figure.
func (t *table) layOut() error {
	var widths []int
	var entries []raft.Entry
	for _, p := range t.parts {
		for _, id := range choose(p.verb == "state", p.servers, nil) {
			v := t.run.steps[p.first].server(id)
			entries = append(entries, v.Log...)
			for len(widths) < int(v.Start.Index)+len(v.Log) {
				widths = append(widths, boxHeight)
			}
		}
	}
	t.commands = map[raft.Index]bool{}
	for _, e := range entries {
		t.commands[e.Index] = t.commands[e.Index] || t.shows("commands") && e.Kind == raft.EntryCommand
	}
	for _, e := range entries {
		widths[e.Index-1] = max(widths[e.Index-1], textWidth(t.label(e))+8)
	}
	t.edges = []int{roleLeft + roleWidth + choose(t.shows("term"), 54, 6)}
	for i, w := range widths {
		t.edges = append(t.edges, t.edges[i]+w+3)
	}
	x := t.edges[len(widths)]
	t.centres = map[string]int{}
	for _, c := range columns {
		if !t.shows(c.word) {
			continue
		}
		w := textWidth(c.heading)
		for _, id := range t.part.servers {
			w = max(w, textWidth(c.value(t.step, t.server(id))))
		}
		t.centres[c.word] = x + 10 + w/2
		x += 10 + w
	}
	if x > width-margin/2 {
		return errors.New("the columns do not fit: choose fewer")
	}
	return nil
}

// label returns the text in the box of an entry.
func (t *table) label(e raft.Entry) string {
	if t.commands[e.Index] {
		return fmt.Sprintf("%d: %s", e.Term, choose(e.Kind == raft.EntryNoop, "no-op", sim.CommandText(e)))
	}
	return fmt.Sprint(e.Term)
}

func (t *table) drawHeadings() {
	t.y += 14
	t.text(t.edges[0]-4, t.y, "soft small right", "index")
	for i := 1; i < len(t.edges); i++ {
		t.text((t.edges[i-1]+t.edges[i]-3)/2, t.y, "soft small", fmt.Sprint(i))
	}
	for _, c := range columns {
		if t.shows(c.word) {
			t.text(t.centres[c.word], t.y, "soft small", c.heading)
		}
	}
	t.y += 6
}

func (t *table) drawServer(v sim.ServerView) {
	baseline := t.y + 15
	t.text(margin, baseline, choose(v.Up, "ink", "soft")+" left bold", v.ID.String())
	role := choose(v.Up, t.role(v.Core.Role).String(), choose(v.Stopped == "", "down", "stopped"))
	mark := t.markOf("%s %s", v.ID, role)
	if role == raft.Leader.String() {
		t.box(roleLeft, t.y, roleWidth-8, cmp.Or(mark, "ink"), "solid", role)
	} else {
		t.text(roleLeft+roleWidth/2-4, baseline, cmp.Or(mark, choose(v.Up, "ink", "soft"))+" small", role)
	}
	if v.Up && t.shows("term") {
		t.drawCell(termCentre, v.ID, "is in", fmt.Sprint("term ", v.Core.CurrentTerm))
	}
	t.drawLog(v)
	if t.shows("voters") && v.Core.Configuration.Joint() {
		t.explain("A joint configuration is shown as old voters + new voters.")
	}
	for _, c := range columns {
		if v.Up && t.shows(c.word) {
			t.drawCell(t.centres[c.word], v.ID, c.word, c.value(t.step, v))
		}
	}
	t.y += rowHeight
}

func (t *table) drawCell(centre int, id raft.NodeID, word, value string) {
	mark := t.markOf("%s %s %s", id, word, value)
	if w := textWidth(value) + 10; mark != "" {
		t.rect(centre-w/2, t.y+1, w, boxHeight-2, mark+" tint")
	}
	t.text(centre, t.y+15, cmp.Or(mark, "ink")+" small", value)
}

func (t *table) drawLog(v sim.ServerView) {
	t.explain("A box is an entry, with its term" + choose(t.shows("commands"), " and command.", "."))
	if v.Start.Index > 0 {
		t.drawSnapshot(v.Start)
	}
	for _, e := range v.Log {
		fill := "tint"
		if v.Up && e.Index > v.Core.DurableIndex {
			fill = "tint dash"
			t.explain("Dashed: only in memory.")
		}
		t.drawEntry(e, fill, t.label(e), t.markOf("%s entry %d of term %d", v.ID, e.Index, e.Term))
	}
	// A mark can point out a missing entry.
	next := v.Start.Index + raft.Index(len(v.Log)) + 1
	if mark := t.markOf("%s lacks %d", v.ID, next); mark != "" && int(next) < len(t.edges) {
		left, w := t.place(next)
		t.rect(left, t.y, w, boxHeight, mark+" line dash")
		t.cross(left+w/2, t.y+boxHeight/2, mark)
	}
}

// place returns the left edge and the width of the box of an entry.
func (t *table) place(i raft.Index) (left, w int) { return t.edges[i-1], t.edges[i] - t.edges[i-1] - 3 }

func (t *table) drawEntry(e raft.Entry, fill, label, mark string) {
	shape := t.rect
	if t.shows("voters") && e.Kind == raft.EntryConfiguration {
		shape = t.hexagon
		t.explain("A hexagon is an entry that holds a configuration.")
	}
	left, w := t.place(e.Index)
	shape(left, t.y, w, boxHeight, colourOf(e.Term)+" "+fill)
	t.text(left+w/2, t.y+15, "ink small", label)
	if mark != "" { // green is also a term
		shape(left-1, t.y-1, w+2, boxHeight+2, choose(mark == "good", "ink", mark)+" line thick")
	}
}

func (t *table) drawSnapshot(last raft.EntryID) {
	t.box(t.edges[0], t.y, t.edges[last.Index]-t.edges[0]-3, "soft", "solid", fmt.Sprintf("snapshot up to %d", last.Index))
}

// drawMessage draws the entries or the snapshot that a server receives in the next step.
func (t *table) drawMessage(to raft.NodeID, next step) {
	for _, received := range next.events(to, raft.EventReceived) {
		switch b := received.Message.Body.(type) {
		case *raft.AppendEntries:
			t.text(t.edges[b.Prev.Index-1]-5, t.y+15, "ink small right", "Prev")
			prev := raft.NewEntry(b.Prev, raft.EntryNoop, nil) // the message has only its index and term
			t.drawEntry(prev, "line", fmt.Sprint(b.Prev.Term), t.markOf("Prev %d", b.Prev.Index))
			for _, e := range b.Entries {
				t.drawEntry(e, "tint", t.label(e), "")
			}
		case *raft.InstallSnapshot:
			t.drawSnapshot(b.Snapshot.Last)
		default:
			continue
		}
		t.rect(margin-4, t.y-2, width-2*margin+8, boxHeight+4, "soft line dash")
		t.text(margin, t.y+15, "ink small left", "message")
		refused := len(next.events(to, raft.EventRejected))+len(next.events(to, raft.EventSnapshotIgnored)) > 0
		verdict := choose(refused, "rejected", "accepted")
		t.text(width-margin, t.y+15, cmp.Or(t.markOf("%s", verdict), "ink")+" small bold right", verdict)
		t.y += rowHeight + 1
	}
}

func (t *table) drawCut() {
	const text = "the network is split"
	t.path("soft line dash", "M%d %dH%d", margin, t.y+6, width-margin-textWidth(text)-6)
	t.text(width-margin, t.y+10, "soft small right", text)
	t.y += 18
}

func (t *table) drawClients() {
	for _, r := range t.requests {
		mark := t.markOf("client %s: %s", question(r), answer(r))
		if mark == "hide" {
			continue
		}
		t.text(margin, t.y+15, "ink left bold", "client")
		text := question(r) + " →"
		t.text(margin+52, t.y+15, "ink small left", text)
		t.box(margin+56+textWidth(text), t.y, textWidth(answer(r))+16, cmp.Or(mark, "soft"), choose(mark == "", "tint", "solid"), answer(r))
		t.y += rowHeight
	}
}
