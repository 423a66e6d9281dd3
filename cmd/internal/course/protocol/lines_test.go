package protocol

import (
	"testing"

	"balsa/cmd/internal/course/effects"
	"balsa/raft/sim/probe"
)

func TestLineWithoutFunctionIsShownInItsOwnFile(t *testing.T) {
	r := Recording{
		Files:   map[string]string{"vote/index.js": "        before\n        vote\n    }\n", "index.js": "one\ntwo\n"},
		Answers: []string{`{"Number":1,"Actions":[{"Do":"Line","File":"vote/index.js","Line":2},{"Do":"Line","File":"index.js","Line":2}],` + follower + `}`},
	}
	h := newHost()
	probe.Reset()
	r.Replay("your-raft")(&h.State, h)
	const place = "vote/index.js:2"
	d := probe.Decide(place)
	if effects.LineOf(d) != place || d.Lines[d.Highlighted].Text != "\tvote" || d.Lines[0].Ran {
		t.Errorf("want %s, indented once, as the only line that has run: %+v", place, d)
	}
}
