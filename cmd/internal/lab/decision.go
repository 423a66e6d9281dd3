package lab

import (
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/sim"
	"balsa/raft/sim/probe"
)

// decide returns the line of code that decided a step, and the server on which it ran. The
// selection is that of a lesson: a rule or a function, perhaps after a server, as in
// "n5 vote.uptodate".
//
// If several messages arrived, no line decided the whole step, and an arbitrary one could
// contradict the sentence about it. Only a selected line is returned then, or that of a mutant if
// one server received them all.
func decide(action string, happened []sim.Happening, selection string) (*probe.Decision, string) {
	only, name, found := strings.Cut(selection, " ")
	if !found {
		only, name = "", selection
	}
	var receivers []string
	deliveries, server, won := 0, "", false
	if words := strings.Fields(action); len(words) > 1 {
		server, _, _ = strings.Cut(words[1], ">") // a tick may have no result
	}
	for _, h := range happened {
		e := h.Event
		if e.Kind == raft.EventReceived {
			receivers = append(receivers, h.Node.String())
			if e.Message.From != h.Node {
				deliveries++
			}
		}
		if h.Node != raft.None {
			server = h.Node.String()
		}
		won = won || e.Kind == raft.EventRole && (e.Role == raft.Candidate || e.Role == raft.Leader)
	}
	if deliveries <= 1 {
		d := probe.Decide(name)
		if d == nil || !won && winsMajority(d) { // only one half of a joint quorum is won
			return nil, ""
		}
		return d, server
	}
	decisions := probe.DecideDeliveries(name)
	receivers = receivers[max(0, len(receivers)-len(decisions)):]
	oneServer := len(slices.Compact(slices.Clone(receivers))) == 1
	for i, server := range slices.Backward(receivers) {
		d := decisions[i]
		if d != nil && (only == "" || only == server) && (name != "" || oneServer && d.Lines[d.Highlighted].Change != "") {
			return d, server
		}
	}
	return nil, ""
}

// winsMajority reports whether the deciding line finds that a majority has voted for a candidate.
func winsMajority(d *probe.Decision) bool {
	line := d.Lines[d.Highlighted]
	return d.Rule == "elect.majority" && line.Change == "" && line.Result != "no"
}
