package logstore

import (
	"bytes"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// FuzzRecords decodes the same payload as every kind of record. A payload that can be
// decoded must be encoded to the same bytes.
func FuzzRecords(f *testing.F) {
	for _, payload := range [][]byte{
		encodeFormat(formatVersion),
		encodeHardState(raft.HardState{CurrentTerm: 3, VotedFor: 2}),
		encodeEntryID(raft.EntryID{Term: 3, Index: 7}),
		encodeIdentity(Identity{NodeID: 1, InstanceID: raft.InstanceID{2}, ClusterID: clusterA}),
		configuration(1, 2, 3).Encode(),
		{},
	} {
		f.Add(payload)
	}
	// Found by the fuzzer:
	f.Add([]byte("\x03\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("\x03\x00\x00\x00\x04\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x8cI\xb8\xc1\xedu6SZ\xfeG\b\xaf'\x1c'K\xfeg\"яϿ\x7f\x16\xf3\xc5\xf6\xfdȈ\xd3Ps\xb1\xc0]t\xcf%\x06F^\xa4\x97?=#ϙ&i\x9d\r\x99\x06\xd7\x12I\xa44\xb2Ĩ\xa2\x18\xecNB\xf3o\v\xaf[~\xf563CVl\x94c\xcao\xbb:7\xb6\xb0)\x999\xc30Q\x9dRo\xf2\x01{v?\xc54\xa2O+\xfc@\xba\x8a\xc8s\xac5\xc5\x19b\x19\xa8\x1f\xf3\x1d\xaf\xad\n\x01\x94^\xaf\x85\x06\x8f\x19\b\xa0\x11\x0e8\xb6·\x84; \xab7\xe2\x03\xa6<\xcctC\x83Q\u07b9\x1f .\xf2(o\xf4\x93\a\xa5\xcb^\x8d\xd53\"~=\xab\x89\x14\x17Z;\t\xe5A\xa7\x81\x0e\xee)5^\xb9Շ\xfdWK\x1e\x9bpG\xaek,\xe6\a\\m\xc5\xce\x1a\xff\xc9Ȅ\xd5y\x93\xbeT\x85\xfc\x11\xd9\x15\xce.\xd4\xde\xf0\x88\xf8b\x1e@ᬉ\v\x7f\xc9\x19\x12W\xac.\xb6\xfeۆD`\x1eQ)\\\x0f\xb7\x8aM\xda\x17\xa7\t0\xb0\xdd\xe0\\\xcf\x00\xe7\x13\x14hʿ\r\xf8\r[\x90\xbe2\xca\bvr$\xaa$?E\x02\xa6\xa1T\x11\xd7\x1f\xba\x1e\x88\xd3\xc6\x1a\xda1`\xbcx\xf7\xed\x8bUWt\xaf\xedB\xf1%F\xe4\x8eU\xccr\xe4\xff\x04BV_\b\x91p\xc2\xf0\xb5O\x89A\xe6\xdfz]\xf8b=3\xb1}`\b\xef\xdbms,\xddUv\xfe\xee\x00\x8dݩ\xcfVXb\x99\x98\x1f\xfeUf\x05\xe3\xd5\x14\x1a\xcf~lϙ\x0f\xf5\xec\xea\x8c\x10\x91]\xa0\xc7\xf4*\\h\xe0ճ\xe2\xe3\xfd\xfd\xbd\x90@(P\xf7\x8b\xec<\xed\xa2\x8e\xddR}h\xda\xf1\x88M\x01M\x13#<\xe3j;\x1b\xe1\bL\xf2[\v\x97_\xed^e\xb3\xea\xa8\x1eza\xd4K>z\xeb)h@\x98\xe1\xc5\xe76W\xaa\x86F,\x82\x98\x1c>\x9b\t\x98yZ\xaa\x85"))
	f.Fuzz(func(t *testing.T, payload []byte) {
		got, err := verifyChecksum(startKey, appendChecksum(startKey, payload))
		if err != nil || !bytes.Equal(got, payload) {
			t.Fatalf("payload %x is read as %x, %v", payload, got, err)
		}
		// Without its checksum or under another key, the record must be rejected.
		if opened, err := verifyChecksum(identityKey, appendChecksum(startKey, payload)); err == nil {
			t.Fatalf("the record of another key is read as %x", opened)
		}
		_, _ = verifyChecksum(startKey, payload) // must not panic

		again(t, payload, decodeFormat, encodeFormat)
		again(t, payload, decodeHardState, encodeHardState)
		again(t, payload, decodeEntryID, encodeEntryID)
		again(t, payload, decodeIdentity, encodeIdentity)
	})
}

// again checks that encode reverses decode.
func again[T any](t *testing.T, payload []byte, decode func([]byte) (T, error), encode func(T) []byte) {
	t.Helper()
	v, err := decode(payload)
	if err != nil {
		if !errors.Is(err, raft.ErrCorrupt) {
			t.Errorf("error %v does not wrap ErrCorrupt", err)
		}
		return
	}
	if written := encode(v); !bytes.Equal(written, payload) {
		t.Errorf("%x was read as %+v, which is encoded as %x", payload, v, written)
	}
}

// FuzzStored replaces a record or an entry with other data that has a valid checksum,
// and opens the store. Open, and all the reads of a starting node, must either succeed
// or return an error.
func FuzzStored(f *testing.F) {
	keys := [][]byte{
		formatKey, identityKey, hardStateKey, startKey,
		indexKey(configurationPrefix, 1), indexKey(entryPrefix, 2), indexKey(entryPrefix, 9), []byte("e"), []byte("c1"),
	}
	f.Add(uint8(0), encodeFormat(formatVersion+1), true)
	f.Add(uint8(1), encodeIdentity(Identity{NodeID: 2}), true)
	f.Add(uint8(2), encodeHardState(raft.HardState{CurrentTerm: 1}), true)
	f.Add(uint8(3), encodeEntryID(raft.EntryID{Term: 1, Index: 2}), true)
	f.Add(uint8(3), encodeEntryID(raft.EntryID{Term: 1, Index: 70}), true)
	f.Add(uint8(4), configuration(7).Encode(), true)
	f.Add(uint8(5), command(1, 2, "another").Encoded(), false)
	f.Add(uint8(6), command(1, 9, "beyond a gap").Encoded(), false)
	f.Add(uint8(7), []byte{}, false)
	f.Add(uint8(8), []byte{}, false)
	// Found by the fuzzer:
	f.Add(byte('L'), []byte("0"), bool(true))
	f.Add(byte('\x05'), []byte("0000\x00\x00\x00\x0000000000000000000"), bool(false))
	f.Add(byte('\x02'), []byte("2"), bool(true))
	f.Add(byte(':'), []byte(""), bool(false))
	f.Add(byte('3'), []byte("0"), bool(true))
	f.Fuzz(func(t *testing.T, which uint8, value []byte, addChecksum bool) {
		key := keys[int(which)%len(keys)]
		if addChecksum {
			value = appendChecksum(key, value)
		}
		fs := vfs.NewMem()
		s, err := Open(testDir, Options{NodeID: 1, FS: fs, Fatal: func(message string) { t.Error(message) }})
		if err != nil {
			t.Fatal(err)
		}
		writes := []raft.Write{{HardState: raft.BootstrapHardState(), Entries: []raft.Entry{bootstrapped(t)}}, write(commands(1, 2, 4)...)}
		err = errors.Join(s.Save(writes), s.db.Set(key, value, pebble.Sync), s.Close())
		if err != nil {
			t.Fatal(err)
		}
		s, err = Open(testDir, Options{NodeID: 1, FS: fs, Fatal: func(message string) { t.Error(message) }})
		if err != nil {
			return // rejecting the data is correct
		}
		defer s.Close()
		_, log, err := s.State()
		if err != nil {
			return
		}
		entries, err := s.Entries(log.Start.Index+1, log.Last, 1<<20)
		for i, e := range entries {
			if want := log.Start.Index + 1 + raft.Index(i); e.Index != want {
				t.Errorf("entry %d is returned as entry %d", e.Index, want)
			}
		}
		if err == nil && len(entries) == 0 && log.Last > log.Start.Index {
			t.Errorf("a log from %d to %d has no entries", log.Start.Index+1, log.Last)
		}
	})
}
