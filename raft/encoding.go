package raft

import (
	"encoding/binary"
	"fmt"
)

// messageKind is the first byte of an encoded message. The numbers are part of the wire
// format: never change or reuse one.
type messageKind uint8

const (
	kindRequestVote        messageKind = 1
	kindRequestVoteReply   messageKind = 2
	kindAppendEntries      messageKind = 3
	kindAppendEntriesReply messageKind = 4
	kindReadIndex          messageKind = 5
	kindReadIndexReply     messageKind = 6
	kindInstallSnapshot    messageKind = 7
	kindTimeoutNow         messageKind = 8
)

// messageHeader is the size of kind, from, to and term, in bytes.
const messageHeader = 1 + 8 + 8 + 8

// Size returns the length of the encoded message in bytes. The result can be slightly
// too high.
func (m Message) Size() int {
	const largestFixedBody = 52
	size := messageHeader + largestFixedBody
	switch b := m.Body.(type) {
	case *AppendEntries:
		size += entriesSize(b.Entries)
	case *InstallSnapshot:
		size += b.Snapshot.Configuration.Configuration.size()
	}
	return size
}

// AppendTo appends the binary form of the message to buf. Integers are little-endian
// and have a fixed width. Entries are already encoded.
func (m Message) AppendTo(buf []byte) []byte {
	buf = append(buf, byte(m.Body.kind()))
	buf = putUint64(buf, uint64(m.From), uint64(m.To), uint64(m.Term))
	switch b := m.Body.(type) {
	case *RequestVote:
		buf = append(buf, flags(b.PreVote, b.Transfer))
		buf = putUint64(buf, uint64(b.LastLog.Term), uint64(b.LastLog.Index))
	case *RequestVoteReply:
		buf = append(buf, flags(b.PreVote, b.Granted))
	case *AppendEntries:
		buf = putUint64(buf, uint64(b.Prev.Term), uint64(b.Prev.Index), uint64(b.LeaderCommit), b.Round,
			uint64(b.Match.Term), uint64(b.Match.Index))
		buf = binary.LittleEndian.AppendUint32(buf, uint32(len(b.Entries)))
		for i := range b.Entries {
			buf = append(buf, b.Entries[i].encoded...)
		}
	case *AppendEntriesReply:
		buf = append(buf, flags(b.Success, b.MatchLost, b.Room&1 != 0, b.Room&2 != 0))
		buf = putUint64(buf, uint64(b.MatchIndex), b.Round,
			uint64(b.RejectedPrev), uint64(b.Hint.Term), uint64(*b.lastNumber()))
	case *ReadIndex:
		buf = putUint64(buf, b.ID)
	case *ReadIndexReply:
		buf = putUint64(buf, b.ID, uint64(b.Index))
	case *InstallSnapshot:
		buf = b.Snapshot.AppendTo(buf)
	case *TimeoutNow:
	}
	return buf
}

// DecodeMessage decodes a message that fills b exactly. It allocates no more than a
// small multiple of len(b), whatever b contains. The entries of the message share the
// bytes of b, so the caller must not modify b afterwards. Every error wraps
// [ErrCorrupt].
func DecodeMessage(b []byte) (Message, error) {
	d := decoder{rest: b}
	kind := messageKind(d.byte())
	m := Message{From: NodeID(d.uint64()), To: NodeID(d.uint64()), Term: Term(d.uint64())}
	switch kind {
	case kindRequestVote:
		b := new(RequestVote)
		d.flags(&b.PreVote, &b.Transfer)
		b.LastLog = d.entryID()
		m.Body = b
	case kindRequestVoteReply:
		b := new(RequestVoteReply)
		d.flags(&b.PreVote, &b.Granted)
		m.Body = b
	case kindAppendEntries:
		b := new(AppendEntries)
		b.Prev, b.LeaderCommit, b.Round = d.entryID(), Index(d.uint64()), d.uint64()
		b.Match = d.entryID()
		b.Entries = d.entries(b.Prev)
		m.Body = b
	case kindAppendEntriesReply:
		b := new(AppendEntriesReply)
		var low, high bool // the bits of Room
		d.flags(&b.Success, &b.MatchLost, &low, &high)
		b.Room = Room(flags(low, high))
		b.MatchIndex, b.Round = Index(d.uint64()), d.uint64()
		b.RejectedPrev = Index(d.uint64())
		b.Hint.Term = Term(d.uint64())
		*b.lastNumber() = Index(d.uint64())
		m.Body = b
	case kindReadIndex:
		m.Body = &ReadIndex{ID: d.uint64()}
	case kindReadIndexReply:
		m.Body = &ReadIndexReply{ID: d.uint64(), Index: Index(d.uint64())}
	case kindInstallSnapshot:
		m.Body = &InstallSnapshot{Snapshot: d.snapshot()}
	case kindTimeoutNow:
		m.Body = &TimeoutNow{}
	default:
		d.fail("unknown message kind %d", kind)
	}
	if d.err == nil && len(d.rest) > 0 {
		d.fail("%d bytes follow the message", len(d.rest))
	}
	if d.err == nil && (m.From == None || m.To == None) {
		d.fail("message from %s to %s", m.From, m.To)
	}
	if d.err != nil {
		return Message{}, d.err
	}
	return m, nil
}

// lastNumber returns the field that the last 8 bytes of an encoded reply contain. Two fields share
// them, because only a rejection has a Hint, and only a successful reply has NextToApply. Separate
// bytes would make the reply longer, and nodes that are not upgraded yet would reject it.
func (b *AppendEntriesReply) lastNumber() *Index {
	if b.Success {
		return &b.NextToApply
	}
	return &b.Hint.Index
}

// entries decodes a count and that many entries. Like in every log, their indexes must
// continue prev without a gap, and their terms must never decrease. This check keeps a
// malformed message out of the log.
func (d *decoder) entries(prev EntryID) []Entry {
	count := d.uint32()
	if most := len(d.rest) / EntryOverhead; int64(count) > int64(most) {
		d.fail("message claims %d entries, has room for %d", count, most)
	}
	if d.err != nil || count == 0 {
		return nil
	}
	entries := make([]Entry, 0, count)
	for range count {
		e, rest, err := DecodeEntry(d.rest)
		if err != nil {
			d.err = err
			return nil
		}
		if e.Index != prev.Index+1 || e.Term < prev.Term {
			d.fail("entry %s follows %s", e.ID(), prev)
			return nil
		}
		if e.Kind == EntryConfiguration {
			if _, err := DecodeConfiguration(e.Data); err != nil {
				d.err = err
				return nil
			}
		}
		prev, d.rest = e.ID(), rest
		entries = append(entries, e)
	}
	return entries
}

// decoder reads from the beginning of a slice. After the first error, all methods
// return zero values, so that the caller can check for errors once, at the end.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) fail(format string, args ...any) {
	if d.err == nil {
		d.err = fmt.Errorf("%w: "+format, append([]any{ErrCorrupt}, args...)...)
	}
}

func (d *decoder) take(n int) []byte {
	if d.err == nil && len(d.rest) < n {
		d.fail("need %d more bytes, have %d", n, len(d.rest))
	}
	if d.err != nil {
		return nil
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) byte() byte {
	if b := d.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (d *decoder) uint32() uint32 {
	if b := d.take(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

func (d *decoder) uint64() uint64 {
	if b := d.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

func (d *decoder) entryID() EntryID {
	term := Term(d.uint64())
	return EntryID{Term: term, Index: Index(d.uint64())}
}

// flags decodes booleans, lowest bit first. Unknown bits are an error, so that every
// message has exactly one encoding.
func (d *decoder) flags(bits ...*bool) {
	b := d.byte()
	if b>>len(bits) != 0 {
		d.fail("unknown flags %#x", b)
	}
	for i, bit := range bits {
		*bit = b>>i&1 != 0
	}
}

func flags(bits ...bool) byte {
	var b byte
	for i, bit := range bits {
		if bit {
			b |= 1 << i
		}
	}
	return b
}

func putUint64(buf []byte, values ...uint64) []byte {
	for _, v := range values {
		buf = binary.LittleEndian.AppendUint64(buf, v)
	}
	return buf
}

// AppendTo appends the binary form of the description to buf.
func (s Snapshot) AppendTo(buf []byte) []byte {
	buf = putUint64(buf, uint64(s.Last.Term), uint64(s.Last.Index), uint64(s.Configuration.Index))
	return append(buf, s.Configuration.Configuration.Encode()...)
}

// DecodeSnapshot decodes a description that fills b exactly. Errors wrap [ErrCorrupt].
func DecodeSnapshot(b []byte) (Snapshot, error) {
	d := decoder{rest: b}
	s := d.snapshot()
	if d.err == nil && len(d.rest) > 0 {
		d.fail("%d bytes follow the snapshot", len(d.rest))
	}
	if d.err != nil {
		return Snapshot{}, d.err
	}
	return s, nil
}

func (d *decoder) snapshot() Snapshot {
	s := Snapshot{Last: d.entryID()}
	s.Configuration.Index = Index(d.uint64())
	s.Configuration.Configuration = d.configuration()
	if d.err == nil && (s.Last.Index == 0 || s.Last.Term == 0 || s.Configuration.Index > s.Last.Index) {
		d.fail("snapshot %s with the configuration of entry %d", s.Last, s.Configuration.Index)
	}
	return s
}
