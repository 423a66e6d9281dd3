package node

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"balsa/raft"
)

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) lines(with string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := 0
	for line := range strings.Lines(b.text.String()) {
		if strings.Contains(line, with) {
			n++
		}
	}
	return n
}

// A process that is not a member sends messages that no server can send. Without a check, the
// first one would end all elections, and the others would stop the nodes.
func TestClusterSurvivesImpossibleMessages(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var logs logBuffer
		c := newCluster(t, 3).start(func(_ raft.NodeID, cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&logs, nil)) })
		leader := c.leader()
		c.propose(leader, 1, "before")
		c.agree(1, 2, 3)
		term := c.status(leader).CurrentTerm
		conflicting := []raft.Entry{raft.NewEntry(raft.EntryID{Term: term, Index: 1}, raft.EntryNoop, nil)}
		for range 100 {
			for id, n := range c.nodes {
				n.Deliver([]raft.Message{
					{From: 9, To: id, Term: ^raft.Term(0), Body: &raft.AppendEntriesReply{}},
					{From: 9, To: id, Term: term, Body: &raft.AppendEntries{}},
					{From: 9, To: id, Term: term, Body: &raft.AppendEntries{Entries: conflicting, LeaderCommit: 1}},
				})
			}
			synctest.Wait()
		}
		c.propose(leader, 1, "after")
		c.agree(1, 2, 3)
		if s := c.status(leader); s.Role != raft.Leader || s.CurrentTerm != term {
			t.Errorf("the leader of term %d is %s of term %d", term, s.Role, s.CurrentTerm)
		}
		if n := logs.lines("sender=n9 reason="); n != 3 {
			t.Errorf("%d log lines, want one for each node", n)
		}
	})
}
