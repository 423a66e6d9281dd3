package raft_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"balsa/raft"
	"balsa/raft/platform"
	"balsa/raft/sim"
)

// Each file in testdata/scripts controls a small cluster step by step, with the
// commands of docs/design/scenarios.md without times. Below each command is its expected
// output. The scripts are tests, and they also explain the algorithm.
//
// To update the expected output, run "go test ./raft -run Script -rewrite" and check
// the diff.
func TestScripts(t *testing.T) { runScripts(t, "testdata/scripts") }

// The lessons of the lab (cmd/balsa-lab) are scripts, too. Their comments are what a reader sees,
// and the output below shows whether it is true.
func TestLessons(t *testing.T) { runScripts(t, "testdata/lessons") }

// The challenges of the lab contain their solutions.
func TestChallenges(t *testing.T) { runScripts(t, "testdata/challenges") }

func runScripts(t *testing.T, dir string) {
	datadriven.Walk(t, dir, func(t *testing.T, path string) {
		if platform.IsStray(path) {
			return
		}
		var world *sim.Hand
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			switch d.Cmd {
			case "world":
				world = openWorld(t, d)
			case "messages":
				for _, m := range world.Messages() {
					fmt.Fprintln(&out, m)
				}
			case "logs":
				for _, s := range world.Servers() {
					fmt.Fprintln(&out, logOf(s))
				}
			case "status":
				for _, s := range world.Servers() {
					fmt.Fprintln(&out, statusOf(s))
				}
			case "configuration":
				for _, s := range world.Servers() {
					fmt.Fprintln(&out, configurationOf(s))
				}
			default:
				for line := range strings.Lines(d.FullCmd() + "\n" + d.Input) {
					happened, err := world.Do(line)
					if err != nil {
						t.Fatalf("%s: %v", d.Pos, err)
					}
					if strings.HasPrefix(line, "elect ") { // other scripts show how
						out.WriteString(leadersOf(world))
						continue
					}
					for _, h := range happened {
						out.WriteString(inWords(h))
					}
				}
			}
			return out.String()
		})
		if err := world.Recover(); err != nil {
			t.Error(err)
		}
	})
}

// openWorld creates a simulated cluster of up to nine servers.
func leadersOf(world *sim.Hand) string {
	var out strings.Builder
	for _, s := range world.Servers() {
		if s.Core.Role == raft.Leader && s.Core.Leader == s.ID {
			fmt.Fprintf(&out, "%s leads term %d\n", s.ID, s.Core.CurrentTerm)
		}
	}
	return out.String()
}

func openWorld(t *testing.T, d *datadriven.TestData) *sim.Hand {
	scenario, err := sim.ParseWorld(d.FullCmd(), d.Input)
	if err != nil {
		t.Fatalf("%s: %v", d.Pos, err)
	}
	world, err := sim.Open(scenario)
	if err != nil {
		t.Fatalf("%s: %v", d.Pos, err)
	}
	return world
}

// inWords describes an event. Messages that arrive are not indented; the actions of a
// server follow below, indented.
func inWords(h sim.Happening) string {
	switch {
	case h.Event.Kind == raft.EventReceived && h.Event.Message.From != h.Node:
		return h.Event.Message.String() + "\n"
	case h.Event.Kind == raft.EventReceived, h.Event.Kind == raft.EventDurable:
		return ""
	case h.Node == raft.None:
		return h.Text + "\n"
	case h.Text != "":
		return fmt.Sprintf("  %s %s\n", h.Node, h.Text)
	}
	return fmt.Sprintf("  %s %s\n", h.Node, h.Event)
}

func logOf(s sim.ServerView) string {
	line := s.ID.String() + ":"
	if s.Start.Index > 0 {
		line += fmt.Sprintf(" (%s)", s.Start)
	}
	for _, e := range s.Stored {
		line += fmt.Sprintf(" %d", e.Term)
	}
	return line
}

func statusOf(s sim.ServerView) string {
	if !s.Up {
		return s.ID.String() + " is down"
	}
	c := s.Core
	return fmt.Sprintf("%s %s term=%d leader=%s last=%d commit=%d applied=%v",
		s.ID, c.Role, c.CurrentTerm, c.Leader, c.LastIndex, c.CommitIndex, s.Applied)
}

func configurationOf(s sim.ServerView) string {
	switch {
	case !s.Up:
		return s.ID.String() + " is down"
	case s.Core.ConfigurationIndex > s.Core.CommitIndex:
		return fmt.Sprintf("%s: %s, not committed", s.ID, s.Core.Configuration)
	}
	return fmt.Sprintf("%s: %s", s.ID, s.Core.Configuration)
}
