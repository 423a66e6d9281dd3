package raft

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"reflect"
	"testing"
)

func testEntry(term Term, index Index, data string) Entry {
	return NewEntry(EntryID{term, index}, EntryCommand, []byte(data))
}

func testMessages() []Message {
	configuration := NewEntry(EntryID{4, 9}, EntryConfiguration, testConfiguration(3).Encode())
	bodies := []Body{
		&RequestVote{LastLog: EntryID{3, 17}},
		&RequestVote{PreVote: true, Transfer: true, LastLog: EntryID{3, 17}},
		&RequestVoteReply{Granted: true},
		&RequestVoteReply{PreVote: true},
		&AppendEntries{Prev: EntryID{3, 17}, LeaderCommit: 12, Round: 99},
		&AppendEntries{Prev: EntryID{3, 6}, Entries: []Entry{testEntry(3, 7, "x"), testEntry(4, 8, ""), configuration}},
		&AppendEntriesReply{MatchLost: true, RejectedPrev: 7, Hint: EntryID{1, 2}},
		&AppendEntriesReply{Success: true, MatchIndex: 17, Round: 99, NextToApply: 12},
		&AppendEntriesReply{RejectedPrev: 17, Hint: EntryID{2, 11}, Round: 5},
		&AppendEntriesReply{Success: true, MatchIndex: 17, Round: 99, Room: OverQuota},
		&AppendEntriesReply{Success: true, MatchIndex: 17, Round: 99, Room: NoRoom},
		&AppendEntries{Prev: EntryID{3, 17}, Round: 100, Match: EntryID{2, 9}},
		&ReadIndex{ID: 1 << 63},
		&ReadIndexReply{ID: 1 << 63, Index: 17},
		&InstallSnapshot{Snapshot{Last: EntryID{3, 17}, Configuration: IndexedConfiguration{9, everyKindOfMember()}}},
		&TimeoutNow{},
	}
	var messages []Message
	for _, body := range bodies {
		messages = append(messages, Message{From: 1, To: 2, Term: 4, Body: body})
	}
	return messages
}

func TestMessagesRoundTripEncoding(t *testing.T) {
	for _, m := range testMessages() {
		encoded := m.AppendTo(nil)
		if len(encoded) > m.Size() {
			t.Errorf("%s: %d bytes, Size says %d", m, len(encoded), m.Size())
		}
		got, err := DecodeMessage(encoded)
		if err != nil {
			t.Errorf("%s: %v", m, err)
		} else if !reflect.DeepEqual(got, m) {
			t.Errorf("sent %s, received %s", m, got)
		}
	}
}

// A cluster is upgraded one server at a time, so these bytes must stay.
func TestRepliesHaveTheBytesOfTheLastRelease(t *testing.T) {
	const header = "04" + "0100000000000000" + "0200000000000000" + "0400000000000000"
	for want, reply := range map[string]*AppendEntriesReply{
		header + "0109000000000000000500000000000000000000000000000000000000000000000700000000000000": {
			Success: true, MatchIndex: 9, Round: 5, NextToApply: 7,
		},
		header + "0000000000000000000500000000000000090000000000000002000000000000000700000000000000": {
			RejectedPrev: 9, Round: 5, Hint: EntryID{Term: 2, Index: 7},
		},
	} {
		encoded := Message{From: 1, To: 2, Term: 4, Body: reply}.AppendTo(nil)
		if got := hex.EncodeToString(encoded); got != want {
			t.Errorf("%s is encoded as %s, want %s", reply, got, want)
		}
		if m, err := DecodeMessage(encoded); err != nil || !reflect.DeepEqual(m.Body, reply) {
			t.Errorf("%#v is decoded as %#v: %v", reply, m.Body, err)
		}
	}
}

func TestDecoderRejectsTruncatedMessages(t *testing.T) {
	for _, m := range testMessages() {
		encoded := m.AppendTo(nil)
		for n := range encoded {
			if _, err := DecodeMessage(encoded[:n]); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("%s cut to %d of %d bytes: error %v", m, n, len(encoded), err)
			}
		}
		if _, err := DecodeMessage(append(encoded, 0)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s with a byte too many: error %v", m, err)
		}
	}
}

func TestEntryChecksumDetectsBitFlips(t *testing.T) {
	encoded := testEntry(3, 7, "some command").Encoded()
	for bit := range len(encoded) * 8 {
		flipped := bytes.Clone(encoded)
		flipped[bit/8] ^= 1 << (bit % 8)
		if e, _, err := DecodeEntry(flipped); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("bit %d flipped: got %v, error %v", bit, e, err)
		}
	}
}

// An AppendEntries whose entries were collected while the log was being truncated can
// have gaps.
//
// Pitfall 35.
func TestDecoderRejectsNonContiguousEntries(t *testing.T) {
	for name, ae := range map[string]*AppendEntries{
		"a gap after prev":     {Prev: EntryID{3, 5}, Entries: []Entry{testEntry(3, 7, "")}},
		"a gap":                {Prev: EntryID{3, 6}, Entries: []Entry{testEntry(3, 7, ""), testEntry(3, 9, "")}},
		"a term going back":    {Prev: EntryID{3, 6}, Entries: []Entry{testEntry(3, 7, ""), testEntry(2, 8, "")}},
		"no configuration":     {Prev: EntryID{3, 6}, Entries: []Entry{NewEntry(EntryID{3, 7}, EntryConfiguration, []byte("x"))}},
		"an entry of term 0":   {Prev: EntryID{0, 0}, Entries: []Entry{NewEntry(EntryID{0, 1}, EntryNoop, nil)}},
		"a configuration of 0": {Prev: EntryID{3, 6}, Entries: []Entry{NewEntry(EntryID{3, 7}, EntryConfiguration, Configuration{}.Encode())}},
	} {
		if _, err := DecodeMessage(Message{From: 1, To: 2, Term: 3, Body: ae}.AppendTo(nil)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: error %v", name, err)
		}
	}
}

func TestDecoderDoesNotTrustCounts(t *testing.T) {
	m := Message{From: 1, To: 2, Term: 3, Body: &AppendEntries{Prev: EntryID{3, 6}}}
	encoded := m.AppendTo(nil)
	binary.LittleEndian.PutUint32(encoded[len(encoded)-4:], 1<<31) // two thousand million entries
	allocated := testing.AllocsPerRun(10, func() {
		if _, err := DecodeMessage(encoded); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("error %v", err)
		}
	})
	if allocated > 20 {
		t.Errorf("%v allocations", allocated)
	}
}

func everyKindOfMember() Configuration {
	return Configuration{
		Members: []Member{
			{ID: 1, Instance: InstanceID{1, 2, 3}, Address: "127.0.0.1:21001", Voter: true},
			{ID: 2, Address: "host:1", OldVoter: true},
			{ID: 4, OldVoter: true, Removing: true},
			{ID: 7, StayLearner: true},
		},
		Removed: []RemovedMember{{ID: 3, Instance: InstanceID{9}}, {ID: 3, Instance: InstanceID{8}}},
	}
}

func TestConfigurationsRoundTrip(t *testing.T) {
	c := everyKindOfMember()
	got, err := DecodeConfiguration(c.Encode())
	if err != nil || !reflect.DeepEqual(got, c) {
		t.Errorf("encoded %v, got %v, error %v", c, got, err)
	}
}

// Pitfall 49.
func TestConfigurationWithoutVotersIsRejected(t *testing.T) {
	for name, c := range map[string]Configuration{
		"empty":                    {},
		"only a learner":           {Members: []Member{{ID: 1}}},
		"not in order":             {Members: []Member{{ID: 2, Voter: true}, {ID: 1, Voter: true}}},
		"twice the same":           {Members: []Member{{ID: 1, Voter: true}, {ID: 1, Voter: true}}},
		"a server without ID":      {Members: []Member{{ID: None, Voter: true}}},
		"removing a voter of Cnew": {Members: []Member{{ID: 1, Voter: true, OldVoter: true, Removing: true}}},
		"removing a learner":       {Members: []Member{{ID: 1, Voter: true}, {ID: 2, Removing: true}}},
		"too many removed":         {Members: []Member{{ID: 1, Voter: true}}, Removed: make([]RemovedMember, MaxRemoved+1)},
	} {
		if _, err := BootstrapEntry(c); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func FuzzDecodeMessage(f *testing.F) {
	for _, m := range testMessages() {
		f.Add(m.AppendTo(nil))
	}
	// Found by the fuzzer:
	f.Add([]byte("\a\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x11\x00\x00\x00\x00\x00\x00\x00\t\x00\x00\x00\x00\x00\x00\x00\x01\x04\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x02\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x0f\x0012\x00\x000.0.1:\xb21001\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x06\x00host:1\x047.\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x06\x00\x00\a\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\x00\x00\x00\x00\x00\x00\x00\b\x00\x00\x02\x00\x03\x00\x00\x00\x00\x00\x00\x00\t\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\b\x00\x00\x00\x00\x00\x00\x00MMMMMM\x00\x00"))
	f.Add([]byte("\a\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00\x7f\xff\xff\xff\x00\x00\x00\x00\x00\x00\x00\x11\x00\x00\x00\x00\x00\x00\x00\t\x00\x00\x00\x00\x00\x00\x00\xdf"))
	f.Add([]byte("\x04000000000000000000000000\x020000000000000000000000000000000000000000"))
	f.Add([]byte("\x02\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x02\x00\x002\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte(""))
	f.Add([]byte("\a\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x11\x00\x00\x00\x00\x00\x00\x00\t\x00\x80\x00\x00\x00\x00\x00\x01\x04\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x02\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x0f\x00127.0.0.1:21001\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x06\x00host:1\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x06\x00\x00\a\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\b\x00\x00\x02\x00\x03\x00\x00\x00\x00\x00\x00\x00\t\xfc\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\b\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := DecodeMessage(b)
		if err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatalf("error %v does not wrap ErrCorrupt", err)
			}
			return
		}
		// Each message has exactly one encoding.
		if again := m.AppendTo(nil); !bytes.Equal(again, b) {
			t.Fatalf("%s: decoded from %x, encodes to %x", m, b, again)
		}
	})
}

func FuzzDecodeConfiguration(f *testing.F) {
	f.Add(testConfiguration(3).Encode())
	f.Add(everyKindOfMember().Encode())
	// Found by the fuzzer:
	f.Add([]byte("\x01\x00\x00\x00\x00\x00\x00\x00\x00\xff\x7f\x00\x00\x00\x00\x00\x01\x00"))
	f.Add([]byte("\x01\x00\x00\b\x04"))
	f.Add([]byte("0"))
	f.Add([]byte("\x01\xaa\x01"))
	f.Add([]byte("\x01\x03\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x03\x00\x01\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeConfiguration(b)
		if err == nil && !bytes.Equal(c.Encode(), b) {
			t.Fatalf("decoded from %x, encodes to %x", b, c.Encode())
		}
	})
}

func TestSnapshotDescriptionsRoundTrip(t *testing.T) {
	s := Snapshot{Last: EntryID{3, 17}, Configuration: IndexedConfiguration{9, everyKindOfMember()}}
	encoded := s.AppendTo(nil)
	if got, err := DecodeSnapshot(encoded); err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("encoded %v, got %v, error %v", s, got, err)
	}
	for n := range encoded {
		if _, err := DecodeSnapshot(encoded[:n]); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("cut to %d of %d bytes: error %v", n, len(encoded), err)
		}
	}
	for name, s := range map[string]Snapshot{
		"of nothing":                   {Configuration: IndexedConfiguration{0, everyKindOfMember()}},
		"with a later configuration":   {Last: EntryID{3, 8}, Configuration: IndexedConfiguration{9, everyKindOfMember()}},
		"with a configuration of none": {Last: EntryID{3, 8}},
	} {
		if _, err := DecodeSnapshot(s.AppendTo(nil)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("a snapshot %s: error %v", name, err)
		}
	}
}
