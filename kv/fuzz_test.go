package kv

import (
	"bytes"
	"errors"
	"testing"

	"balsa/raft"
)

// FuzzRecords decodes the same payload as every kind of record, with a valid checksum.
// Each record has only one encoding, so a decoded record must encode to the same bytes.
// Anything else must be reported as damage.
func FuzzRecords(f *testing.F) {
	value := make([]byte, valueHeader+1)
	encodeValue(value, appliedKey, keyVersion{revision: 7}, []byte("x"))
	owned := make([]byte, valueHeader+ownerSize+1)
	encodeValue(owned, appliedKey, keyVersion{revision: 7, owner: 5}, []byte("x"))
	id := make([]byte, entryIDSize)
	encodeEntryID(id, appliedKey, raft.EntryID{Term: 3, Index: 7})
	used := make([]byte, sessionSize)
	(&session{id: 7, serial: 2, answer: deleted(9), used: 9, usedAt: 5}).put(used, sessionKey(7))
	expiring := make([]byte, expiringSessionSize)
	(&session{id: 7, answer: applied(7), used: 7, lifetime: 9, alone: true}).put(expiring, sessionKey(7))
	l := logBuilder{term: 1}
	l.configuration(3)
	for _, record := range [][]byte{value, owned, id, encodeConfiguration(5, l.entries[0].Data), encodeIdentity(testIdentity), used, expiring, encodeLost([]lostRevisions{{3, 9}, {20, 30}}), encodeVersion(2), {1, 2, 3, 4}} {
		f.Add(record[checksumSize:])
	}
	// Found by the fuzzer:
	f.Add([]byte("00000000\x0100"))
	f.Add([]byte("00000000\x01\x03\x00000000000000000000000000\x01\v\x0000000000000\x00\x00\x00\x00\x00\x00\x00\x000000000000000000\x01\v\x0000000000000000000000000000000000000\x01\v\x0000000000000\x00\x00"))
	f.Add([]byte("\x020000000\x01\x00\x00\x00\x00000000000000"))
	f.Add([]byte("\x020000000"))
	f.Add([]byte("00000000\x01\x03\x00000000000000000000000000\x01\v\x00000000000\xff\xff\xff\xff\x00\x00\x00\x00\x00\x000000000000000000\x01\v\x000000000000000000-000000000000000000\x01\v\x000000000000\x000\x00"))
	f.Fuzz(func(t *testing.T, payload []byte) {
		record := func(key []byte) []byte {
			b := append(make([]byte, checksumSize), payload...)
			appendChecksum(key, b)
			return b
		}
		if written, value, err := decodeValue(appliedKey, record(appliedKey)); understood(t, err) {
			again := make([]byte, written.headerSize()+len(value))
			encodeValue(again, appliedKey, written, value)
			sameRecord(t, record(appliedKey), again)
		}
		if id, err := decodeEntryID(appliedKey, record(appliedKey)); understood(t, err) {
			again := make([]byte, entryIDSize)
			encodeEntryID(again, appliedKey, id)
			sameRecord(t, record(appliedKey), again)
		}
		if c, err := decodeConfiguration(record(configurationKey)); understood(t, err) {
			sameRecord(t, record(configurationKey), encodeConfiguration(c.Index, c.Configuration.Encode()))
		}
		if id, err := decodeIdentity(record(identityKey)); err == nil || !errors.Is(err, ErrWrongIdentity) && understood(t, err) {
			sameRecord(t, record(identityKey), encodeIdentity(id))
		}
		if s, err := decodeSession(sessionKey(7), record(sessionKey(7))); understood(t, err) {
			again := make([]byte, s.recordSize())
			s.put(again, sessionKey(7))
			sameRecord(t, record(sessionKey(7)), again)
		}
		if clock, err := decodeClock(record(clockKey)); understood(t, err) {
			again := make([]byte, clockSize)
			encodeClock(again, clock)
			sameRecord(t, record(clockKey), again)
		}
		if gaps, err := decodeLost(record(lostKey)); understood(t, err) {
			sameRecord(t, record(lostKey), encodeLost(gaps))
		}
		if version, err := decodeVersion(record(versionKey)); understood(t, err) {
			sameRecord(t, record(versionKey), encodeVersion(version))
		}
		// The checksum covers the key.
		if _, err := verifyChecksum(identityKey, record(appliedKey)); err == nil {
			t.Errorf("a record is accepted under another key: %x", payload)
		}
		_, _ = verifyChecksum(appliedKey, payload) // must not panic
	})
}

// understood reports whether a record was decoded. If not, the error must be
// ErrCorrupt.
func understood(t *testing.T, err error) bool {
	t.Helper()
	if err != nil && !errors.Is(err, ErrCorrupt) {
		t.Errorf("error %v does not wrap ErrCorrupt", err)
	}
	return err == nil
}

func sameRecord(t *testing.T, stored, again []byte) {
	t.Helper()
	if !bytes.Equal(stored, again) {
		t.Errorf("%x was decoded, but encodes as %x", stored, again)
	}
}
