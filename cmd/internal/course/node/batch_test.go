package node

import (
	"encoding/json"
	"testing"

	"balsa/raft"
	"balsa/raft/course"
)

func TestBatchLeavesOutOnlyRepetitions(t *testing.T) {
	rejects := func(prev raft.Index) raft.Body { return &raft.AppendEntriesReply{RejectedPrev: prev} }
	accepts := func(match raft.Index, round uint64) raft.Body {
		return &raft.AppendEntriesReply{Success: true, MatchIndex: match, Round: round}
	}
	installs := func(last raft.Index) raft.Body {
		return &course.InstallSnapshot{Snapshot: course.Snapshot{Last: raft.EntryID{Index: last, Term: 1}, Data: []byte("x")}}
	}
	for name, c := range map[string]struct{ sent, arrives []raft.Body }{
		"rejections":     {[]raft.Body{rejects(9), rejects(9), rejects(8)}, []raft.Body{rejects(8)}},
		"successes":      {[]raft.Body{accepts(5, 1), accepts(5, 1), accepts(6, 2)}, []raft.Body{accepts(6, 2)}},
		"snapshots":      {[]raft.Body{installs(5), installs(7)}, []raft.Body{installs(7)}},
		"a higher match": {[]raft.Body{accepts(6, 1), accepts(5, 1)}, nil},
		"a later round":  {[]raft.Body{accepts(5, 2), accepts(6, 0)}, nil},
		"different ones": {[]raft.Body{accepts(5, 0), rejects(9), &raft.RequestVoteReply{}}, nil},
	} {
		var messages []raft.Message
		for _, body := range c.sent {
			messages = append(messages, raft.Message{From: 1, To: 2, Term: 3, Body: body})
		}
		var got []raft.Body
		for _, e := range encodeBatch(messages) {
			m, err := e.decode()
			if got = append(got, m.Body); err != nil || m.From != 1 || m.Term != 3 {
				t.Errorf("%s: %v, %v", name, m, err)
			}
		}
		if c.arrives == nil {
			c.arrives = c.sent
		}
		gotText, _ := json.Marshal(got)
		if want, _ := json.Marshal(c.arrives); string(gotText) != string(want) {
			t.Errorf("%s: got %v, want %v", name, got, c.arrives)
		}
	}
}
