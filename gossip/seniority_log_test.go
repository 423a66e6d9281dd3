package gossip

import (
	"sync/atomic"
	"testing"
	"time"
)

// meetAfterSilence starts a copy while the original is cut off, and returns both when they are connected again.
func meetAfterSilence(t *testing.T, n *memoryNetwork, ofOriginal, ofCopy func() LogSummary) (original, copied *Gossip) {
	n.cluster(t, 2)
	c := testConfig(t, 3)
	c.Log = ofOriginal
	original = n.start(t, c)
	pass(time.Minute)
	n.Split(original.Self().GossipAddr)
	c.Log = ofCopy
	copied = n.start(t, copyOf(c, 1))
	pass(10 * time.Second)
	n.Heal()
	return original, copied
}

func TestRunWithOlderLogStopsUnlessItIsCurrent(t *testing.T) {
	log := func(term, index uint64, current bool) func() LogSummary {
		return func() LogSummary { return LogSummary{term, index, current} }
	}
	for name, test := range map[string]struct {
		original, copied  func() LogSummary
		originalContinues bool
	}{
		"the copy lacks entries":        {log(2, 20, false), log(2, 10, false), true},
		"the copy lacks a term":         {log(3, 20, true), log(2, 30, false), true},
		"the logs are equal":            {log(2, 20, false), log(2, 20, false), false},
		"the copy is ahead":             {log(2, 20, true), log(3, 21, false), false},
		"the copy is current":           {log(2, 20, true), log(2, 10, true), false},
		"the copy compares no logs":     {log(2, 20, false), nil, false},
		"the original compares no logs": {nil, log(2, 10, false), false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *memoryNetwork) {
				continues, stops := meetAfterSilence(t, n, test.original, test.copied)
				if !test.originalContinues {
					continues, stops = stops, continues
				}
				wantCopyStops(t, continues, stops)
			})
		})
	}
}

func TestCloneThatElectedItselfStops(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		c := testConfig(t, 1)
		c.Log = func() LogSummary { return LogSummary{Term: 2, Index: 20, Current: true} }
		original := n.start(t, c)
		pass(time.Minute)
		c.Log = func() LogSummary { return LogSummary{Term: 3, Index: 11, Current: true} }
		wantCopyStops(t, original, n.start(t, copyOf(c, 1)))
	})
}

// Whenever a run looks at its log, that is longer than the other one was.
func TestExactlyOneRunContinuesWhileBothLogsGrow(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		var last atomic.Uint64
		growing := func() LogSummary { return LogSummary{Term: 2, Index: last.Add(1)} }
		continues, stops := meetAfterSilence(t, n, growing, growing)
		pass(time.Minute)
		if mustStop(continues) {
			continues, stops = stops, continues
		}
		wantCopyStops(t, continues, stops)
	})
}

// The summary comes from Raft's loop, which may be asking gossip for an address at that moment.
func TestLogMayWaitForCallerOfGossip(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		var original atomic.Pointer[Gossip]
		c := testConfig(t, 1)
		c.Log = func() LogSummary {
			original.Load().Addresses(2, UUID{})
			return LogSummary{}
		}
		original.Store(n.start(t, c))
		pass(time.Minute)
		wantCopyStops(t, original.Load(), n.start(t, copyOf(c, 1)))
	})
}
