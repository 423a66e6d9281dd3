package raft

import (
	"reflect"
	"testing"
)

// Older servers and other people's hosts read the fields, so the tests spell them out.

func TestNextToApplyTravelsInHintOfSuccess(t *testing.T) {
	success := AppendEntriesReply{Success: true, MatchIndex: 9}
	if got := success.NextToApply(); got != 0 {
		t.Errorf("a reply without the number reports %d", got)
	}
	success.SetNextToApply(7)
	if want := (AppendEntriesReply{Success: true, MatchIndex: 9, Hint: EntryID{Index: 7}}); success != want || success.NextToApply() != 7 {
		t.Errorf("got %#v, which reports %d; want %#v", success, success.NextToApply(), want)
	}
	rejection := AppendEntriesReply{Hint: EntryID{Term: 2, Index: 4}}
	rejection.SetNextToApply(7)
	if rejection.Hint.Index != 4 || rejection.NextToApply() != 0 {
		t.Errorf("the rejection has the hint %s and reports %d; want 4/t2 and 0", rejection.Hint, rejection.NextToApply())
	}
}

func TestStoredByAllTravelsInPrevBeforeMatch(t *testing.T) {
	leader := acknowledge(t, 10, 6)
	leader.AnnounceStored()
	want := &AppendEntries{Prev: EntryID{Term: 2, Index: 5}, Match: EntryID{Term: 2, Index: 6}, LeaderCommit: 10, Round: 1}
	if got := leader.do()[1].Body; !reflect.DeepEqual(got, want) || want.storedByAll() != 5 {
		t.Errorf("got %#v, want %#v, which announces %d", got, want, want.storedByAll())
	}
}
