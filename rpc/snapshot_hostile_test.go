package rpc

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/node"
)

// TestReceiverRejectsWrongOffset also checks that other connections are not affected.
func TestReceiverRejectsWrongOffset(t *testing.T) {
	victim, stillFine := healthyPair(t)
	for _, offset := range []uint64{1, 4096, 1<<64 - 1, 1<<64 - 50} {
		o := offerOf(3, 1, byte(offset))
		c := rawHello(t, victim.addr, hello{class: classSnapshot, from: identityOf(3), to: 1})
		lie := &chunkBody{ID: o.ID, Chunk: node.Chunk{Offset: offset, Data: make([]byte, 100)}}
		honest := &chunkBody{ID: o.ID, Chunk: node.Chunk{Data: make([]byte, 100), Last: true}}
		c.send(slices.Concat(mustFrame(t, frameOffer, 0, &o), mustFrame(t, frameChunk, 1, lie),
			mustFrame(t, frameChunk, 2, honest), mustFrame(t, frameFinish, 3, &o.ID)))
		r := snapshotReplies(c)
		for sequence, want := range []snapshotStatus{statusSendFrom, statusFailed, statusFailed, statusFailed} {
			f, err := r.next()
			if err != nil || f.sequence != uint64(sequence) || snapshotStatus(f.body[0]) != want {
				t.Fatalf("offset %d: reply %d is %+v, %v; want %d", offset, sequence, f, err, want)
			}
		}
		stillFine()
	}
	if n := victim.host.taken(); n != 0 || len(victim.host.finished) != 0 {
		t.Errorf("%d chunks were taken", n)
	}
}

func TestSenderRejectsInvalidSnapshotReplies(t *testing.T) {
	o := offerOf(1, 3, 5)
	wanted := &snapshotReply{Status: statusSendFrom}
	for _, tt := range []struct {
		name   string
		answer func(sequence uint64) []byte
		want   error
	}{
		{"garbage", func(uint64) []byte { return bytes.Repeat([]byte{0xa5}, 4096) }, errBadFrame},
		{"a huge reply", func(s uint64) []byte { return rawFrame(frameSnapshotReply, s, make([]byte, maxSnapshotReply+1)) }, errBadFrame},
		{"an empty reply", func(s uint64) []byte { return rawFrame(frameSnapshotReply, s, nil) }, errBadFrame},
		{"an unknown status", func(s uint64) []byte { return rawFrame(frameSnapshotReply, s, []byte{9}) }, errBadFrame},
		{"a position cut short", func(s uint64) []byte { return rawFrame(frameSnapshotReply, s, []byte{1, 2, 3}) }, errBadFrame},
		{"an offer that is taken like a chunk", func(s uint64) []byte { return rawFrame(frameSnapshotReply, s, []byte{0}) }, errBadFrame},
		{"a chunk that is wanted like an offer", func(s uint64) []byte { return mustFrame(t, frameSnapshotReply, s, wanted) }, errBadFrame},
		{"the answer to another call", func(s uint64) []byte { return mustFrame(t, frameSnapshotReply, s+100, wanted) }, errBadFrame},
		{"the answer of another class", func(s uint64) []byte { return rawFrame(frameDelivered, s, nil) }, errBadFrame},
		{"half an answer", func(s uint64) []byte { return mustFrame(t, frameSnapshotReply, s, wanted)[:12] }, ErrConnectionLost},
		{"silence", func(uint64) []byte { return nil }, errStalled},
		{"a refusal", func(uint64) []byte {
			return mustFrame(t, frameRefusal, 0, &Refusal{Code: Removed, Message: "n1 was removed"})
		}, Removed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := newDirectory()
			d.set(3, rawServer(t, identityOf(3), func(nc net.Conn) {
				p, _ := protocolOf(classSnapshot)
				r := rawReader(nc, p.buffer, p.requests(), testTimeout)
				for {
					f, err := r.next()
					if err != nil {
						return
					}
					nc.Write(tt.answer(f.sequence))
				}
			}))
			a := start(t, d, 1, &host{}, fullSpeed, func(c *Config) {
				if tt.want == errStalled || tt.want == ErrConnectionLost { // these end with a timeout
					level.Alone(t)
					quick(c)
				}
			})
			err := a.SendSnapshot(t.Context(), o, newGenerated(100_000, 1000), nil)
			if !errors.Is(err, ErrConnectionLost) || !errors.Is(err, tt.want) {
				t.Errorf("%v, want %v", err, tt.want)
			}
		})
	}
}
