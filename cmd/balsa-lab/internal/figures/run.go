package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"balsa/cmd/internal/lab"
	"balsa/raft"
	"balsa/raft/sim"
	"balsa/raft/sim/probe"
)

// run is a lesson or a script, performed on real cores. Its steps have the same numbers as in
// the lab.
type run struct {
	name string
	// mutant has switched the rule of the lesson off, unless it is empty.
	mutant string
	steps  []step
}

// step is an action, its results, and the cluster after it.
type step struct {
	action   string
	happened []sim.Happening
	servers  []sim.ServerView
	flights  []sim.Flight
	requests []sim.Request
	cut      []sim.Link
}

// perform performs a lesson or a script, if broken without its rule.
func perform(name string, broken bool) (*run, error) {
	files, _ := filepath.Glob("raft/testdata/*/" + name)
	if len(files) != 1 {
		return nil, fmt.Errorf("there is no lesson or script %s", name)
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		return nil, err
	}
	script, err := lab.ReadScript(name, text)
	if err != nil {
		return nil, err
	}
	r := &run{name: name}
	if broken {
		if r.mutant = script.Mutant; r.mutant == "" || !probe.Enable(r.mutant) {
			return nil, fmt.Errorf("%s has no mutant that fits the source", name)
		}
		defer probe.Enable("")
	}
	scenario, err := sim.ParseScenario([]byte(script.Scenario))
	if err != nil {
		return nil, err
	}
	hand, err := sim.Explore(scenario)
	if err != nil {
		return nil, err
	}
	r.steps = []step{{servers: hand.Servers()}}
	for _, recorded := range script.Steps[1:] {
		s := step{action: recorded.View.Step.Action}
		for line := range strings.Lines(s.action) { // earlier lines only prepare the last
			if s.happened, err = hand.Do(line); err != nil {
				return nil, err
			}
		}
		s.servers, s.flights, s.requests, s.cut = hand.Servers(), hand.Flights(), hand.Requests(), hand.CutLinks()
		r.steps = append(r.steps, s)
	}
	return r, nil
}

// server returns the state of a server. One that has never run is down, and has no log.
func (s step) server(id raft.NodeID) sim.ServerView {
	if i := slices.IndexFunc(s.servers, func(v sim.ServerView) bool { return v.ID == id }); i >= 0 {
		return s.servers[i]
	}
	return sim.ServerView{ID: id}
}

func (s step) connected(a, b raft.NodeID) bool {
	return !slices.Contains(s.cut, sim.Link{From: a, To: b})
}

// events returns the events of one kind on a server.
func (s step) events(id raft.NodeID, kind raft.EventKind) (events []raft.Event) {
	for _, h := range s.happened {
		if h.Node == id && h.Event.Kind == kind {
			events = append(events, h.Event)
		}
	}
	return events
}

// question returns a client's request in words.
func question(r sim.Request) string {
	if r.Kind == sim.Get {
		return "read"
	}
	return "write " + r.Text
}

// answer returns what the client has been told.
func answer(r sim.Request) string {
	switch {
	case r.Ended == 0:
		return "no answer"
	case r.Outcome != sim.Done:
		return "failed"
	case r.Kind == sim.Get:
		return cmp.Or(r.Text, "no value")
	}
	return "ok"
}
