package raft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"
)

// FuzzDecodeEntry looks for bytes that DecodeEntry accepts although no encoder produces
// them. It corrects the checksum first, because random input would hardly ever pass
// that check.
func FuzzDecodeEntry(f *testing.F) {
	f.Add(NewEntry(EntryID{3, 7}, EntryCommand, []byte("x")).Encoded(), true)
	f.Add(NewEntry(EntryID{3, 7}, EntryNoop, nil).Encoded(), true)
	f.Add(append(NewEntry(EntryID{1, 1}, EntryConfiguration, testConfiguration(3).Encode()).Encoded(), 1, 2, 3), true)
	f.Add(NewEntry(EntryID{3, 7}, EntryCommand, []byte("x")).Encoded()[:20], false)
	// Found by the fuzzer:
	f.Add([]byte("0000\x00\x00\x00\x0000000000000000000"), bool(true))
	f.Add([]byte("0000\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x0000000000"), bool(true))
	f.Add([]byte("0000\x00\x00\x00\x0000000000000000000"), bool(false))
	f.Add([]byte("0000000000000000000000000"), bool(true))
	f.Add([]byte("0000000\x0000000000000000000"), bool(true))
	f.Fuzz(func(t *testing.T, b []byte, mend bool) {
		if mend && len(b) >= EntryOverhead {
			b = bytes.Clone(b)
			size := min(EntryOverhead+int(binary.LittleEndian.Uint32(b[4:])), len(b))
			binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:size], castagnoli))
		}
		e, rest, err := DecodeEntry(b)
		if err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatalf("error %v does not wrap ErrCorrupt", err)
			}
			return
		}
		again := NewEntry(e.ID(), e.Kind, e.Data).Encoded()
		if !bytes.Equal(append(bytes.Clone(again), rest...), b) || !bytes.Equal(e.Encoded(), again) || e.Size() != len(again) {
			t.Fatalf("decoded from %x, encodes to %x, and %x follows", b, again, rest)
		}
	})
}

func FuzzDecodeSnapshot(f *testing.F) {
	s := Snapshot{Last: EntryID{3, 17}, Configuration: IndexedConfiguration{9, everyKindOfMember()}}
	f.Add(s.AppendTo(nil))
	f.Add(s.AppendTo(nil)[:30])
	// Found by the fuzzer:
	f.Add([]byte("000000000000000000000000\x010\x000000000000000000000000000"))
	f.Add([]byte("\x03\x00\x00\x00\x00\x00\x00\x00\x11\x00\x00\x00\x00\x00\x00\x00\t\x00\x00\x00\x7f\xff\x00\x00\x01\x04\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x02\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x0f\x00127.0.0.1:21001\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x06\x00host:1\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x06\x00\x00\a\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\b\x00\x00\x02\x00\x03\x00\x00\x00\x00\x00\x00\x00\t\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\b\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("000000000000000000000000\x01\x04\x00000000000000000000000000\x01\x0f\x00000000000000000000000000000000000000000\x00\x00\x00000000000000000000000000\x00\x00\x00000000000000000000000000\x00\x00\x00\x00\x00"))
	f.Add([]byte("000000000000000000000000\x0100"))
	f.Add([]byte("0000000000000000000000000"))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := DecodeSnapshot(b)
		if err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatalf("error %v does not wrap ErrCorrupt", err)
			}
			return
		}
		if again := s.AppendTo(nil); !bytes.Equal(again, b) {
			t.Fatalf("decoded from %x, encodes to %x", b, again)
		}
	})
}
