// Package lab moves a simulated cluster step by step, and describes each step as a
// [view.View]: a picture with a sentence.
//
// The cluster consists of real cores (package raft), moved by hand in the simulator
// ([sim.Hand]). Nothing happens until the reader chooses it. Each choice is a line of a
// scenario, as in docs/design/scenarios.md, so a run can be repeated, shortened and sent to
// another reader as text. If a guarantee is violated, the run continues, to show the
// consequences.
//
// In a build by package instrument, each step also has the line of code that decided it,
// and rules of Raft can be switched off. In any other build, [Step.Decision] is nil.
//
// Files: lab.go (a run), past.go (what the picture shows of the past), sentence.go (the
// sentence about a step), words.go (short texts for entries and messages), fields.go (a message
// in full), decision.go (the deciding line), decision_causes.go (the lines that can decide each
// sentence), guarantees.go (violated guarantees), script.go (the scripts of package raft as recorded runs).
package lab

import (
	"cmp"

	"balsa/raft"
	"balsa/raft/sim"
	"balsa/raft/view"
)

// lab is a cluster that a reader moves step by step.
type lab struct {
	hand *sim.Hand
	// servers are the servers that have been started, by ID.
	servers map[raft.NodeID]*server
	// texts describe the messages, by their IDs.
	texts map[int]string
	// prepared are the lines since the last step that are no steps themselves, such as
	// "next". They belong to the action of the next step, so that it can be repeated.
	prepared string
	now      view.View
	// happened are the results of the last step, and topic is the one that its heading describes.
	happened []sim.Happening
	topic    topic
}

// pastSteps is the number of steps that a view shows.
const pastSteps = 9

// openLab creates the cluster of a scenario and performs its actions. It returns one view
// for the beginning and one for each action.
func openLab(s sim.Scenario) (*lab, []view.View, error) {
	actions := s.Actions
	s.Actions, s.Ending = nil, nil
	hand, err := sim.Explore(s)
	if err != nil {
		return nil, nil, err
	}
	l := &lab{hand: hand, servers: map[raft.NodeID]*server{}, texts: map[int]string{}}
	l.look(nil)
	views := []view.View{l.now}
	for _, a := range actions {
		v, err := l.do(a.Line())
		if err != nil {
			return nil, nil, err
		}
		if v.Time > views[len(views)-1].Time { // "next" is not a step
			views = append(views, v)
		}
	}
	return l, views, nil
}

// do performs an action, given as a line of a scenario without its time.
func (l *lab) do(line string) (view.View, error) {
	happened, err := l.hand.Do(line)
	if err != nil {
		return view.View{}, err
	}
	before := l.now
	if int64(l.hand.Actions()) == before.Time {
		l.prepared += line + "\n"
		return before, nil
	}
	l.happened = happened
	l.look(happened)
	l.now.Step, l.topic = l.describe(line, happened, before)
	l.now.Step.Action = l.prepared + line
	l.prepared = ""
	return l.now, nil
}

// look updates the view after an action with the given results.
func (l *lab) look(happened []sim.Happening) {
	now := int64(l.hand.Actions())
	before := l.now
	l.now = view.View{Time: now, Start: max(0, now-pastSteps), Committed: uint64(l.hand.Committed())}
	states := l.hand.Servers()
	for _, s := range states {
		if l.servers[s.ID] == nil {
			l.servers[s.ID] = &server{}
		}
	}
	for _, h := range happened {
		if s := l.servers[h.Node]; s != nil {
			s.saw(h, now)
		}
	}
	latest := latestConfiguration(states)
	for _, s := range states {
		memory := l.servers[s.ID]
		memory.update(s, memberOf(latest, s), now)
		drawn := memory.view(l.now.Start)
		markChanges(drawn.Entries, before, drawn)
		l.now.Servers = append(l.now.Servers, drawn)
	}
	l.addMessages(happened)
	l.addRequests()
	for _, c := range l.hand.CutLinks() {
		l.now.Cut = append(l.now.Cut, view.Link{From: uint64(c.From), To: uint64(c.To)})
	}
}

// latestConfiguration returns the configuration of the server with the highest term,
// which is the leader's if there is one.
func latestConfiguration(states []sim.ServerView) raft.Configuration {
	var latest sim.ServerView
	for _, s := range states {
		if s.Up && cmp.Or(cmp.Compare(s.Core.CurrentTerm, latest.Core.CurrentTerm),
			cmp.Compare(s.Core.Role, latest.Core.Role)) > 0 {
			latest = s
		}
	}
	return latest.Core.Configuration
}

// memberOf returns the role of a server in a configuration.
func memberOf(c raft.Configuration, s sim.ServerView) string {
	switch m, ok := c.Member(s.ID); {
	case !ok:
		return ""
	case m.Voter || m.OldVoter:
		return view.Voter
	}
	return view.Learner
}

// markChanges marks the entries that the last step appended or committed.
func markChanges(entries []view.Entry, before view.View, now view.Server) {
	for _, old := range before.Servers {
		if old.ID != now.ID {
			continue
		}
		known := map[uint64]uint64{}
		for _, e := range old.Entries {
			known[e.Index] = e.Term
		}
		for i, e := range entries {
			entries[i].Changed = known[e.Index] != e.Term && e.Index >= old.First || e.Index > old.Commit && e.Index <= now.Commit
		}
	}
}

// addMessages adds the messages in flight and the recent ones, with the disks' unfinished
// writes.
func (l *lab) addMessages(happened []sim.Happening) {
	for _, f := range l.hand.Flights() {
		if l.texts[f.ID] == "" {
			l.texts[f.ID] = messageText(f.Message, happened)
		}
		if f.Ended != 0 && int64(f.Ended) <= l.now.Start || f.Ended == f.Sent {
			continue
		}
		m := view.Message{
			ID: f.ID, From: uint64(f.From), To: uint64(f.To), Term: uint64(f.Term), Text: l.texts[f.ID],
			Sent: int64(f.Sent), Arrived: int64(f.Ended), Lost: f.Lost, Action: l.hand.Delivery(f.ID),
		}
		if m.Arrived == 0 || m.Arrived == l.now.Time {
			m.Fields = messageFields(f.Message)
		}
		l.now.Messages = append(l.now.Messages, m)
	}
	for _, s := range l.now.Servers {
		for i, w := range l.servers[raft.NodeID(s.ID)].writing {
			m := view.Message{ID: -int(s.ID)*100 - i, From: s.ID, To: s.ID, Term: s.Term, Text: w.text, Sent: w.began}
			if i == 0 { // writes finish in order
				m.Action = "written n" + number(s.ID)
			}
			l.now.Messages = append(l.now.Messages, m)
		}
	}
}

func (l *lab) addRequests() {
	for _, r := range l.hand.Requests() {
		if r.Ended != 0 && int64(r.Ended) <= l.now.Start {
			continue
		}
		out := view.Request{Text: "write " + r.Text, Began: int64(r.Began), Ended: int64(r.Ended), Outcome: outcome(r)}
		if crashed := l.servers[raft.NodeID(r.Node)].crashedSince(out.Began); r.Ended == 0 && crashed > 0 {
			out.Ended, out.Outcome = crashed, view.Unknown
		}
		if r.Kind == sim.Get {
			out.Text, out.Result = "read", cmp.Or(r.Text, "nothing")
			if out.Outcome != view.Done {
				out.Result = ""
			}
		}
		if n := len(l.now.Requests); n > 0 && r.Kind != sim.Get && sameFate(l.now.Requests[n-1], out) {
			l.now.Requests[n-1].Text += ", " + r.Text
			continue
		}
		l.now.Requests = append(l.now.Requests, out)
	}
}

// sameFate reports whether two writes were sent and answered together.
func sameFate(a, b view.Request) bool {
	return a.Result == "" && a.Began == b.Began && a.Ended == b.Ended && a.Outcome == b.Outcome
}

func outcome(r sim.Request) string {
	switch {
	case r.Ended == 0:
		return view.Waiting
	case r.Outcome == sim.Done:
		return view.Done
	}
	return view.Failed
}
