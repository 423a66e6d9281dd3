package rpc

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	netrpc "net/rpc"
	"os"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// rawReader reads the frames of a connection that belongs to no transport.
func rawReader(nc net.Conn, buffer int, limits frameLimits, stall time.Duration) *frameReader {
	return newFrameReader(newConn(context.Background(), nc, Identity{}, stall), buffer, limits)
}

// replyReader skips frameProgress, as a caller does.
type replyReader struct{ *frameReader }

func snapshotReplies(nc net.Conn) replyReader {
	limits := frameLimits{frameSnapshotReply: maxSnapshotReply, frameProgress: 0}
	return replyReader{rawReader(nc, 4<<10, limits, testTimeout)}
}

func (r replyReader) next() (frame, error) {
	for {
		if f, err := r.frameReader.next(); err != nil || f.kind != frameProgress {
			return f, err
		}
	}
}

func newBuffer(b []byte) *bufio.Reader { return bufio.NewReaderSize(bytes.NewReader(b), 4<<10) }

// anyFrame allows every kind of frame.
var anyFrame = func() frameLimits {
	limits := make(frameLimits)
	for kind := range 256 {
		limits[frameKind(kind)] = maxMessage
	}
	return limits
}()

func readerOf(b []byte) *frameReader {
	return &frameReader{buf: newBuffer(b), limits: anyFrame}
}

// TestFrameBytes detects changes of the wire format.
func TestFrameBytes(t *testing.T) {
	for _, tt := range []struct {
		name    string
		kind    frameKind
		content any
		want    string
	}{
		{"deliver", frameDeliver, &batch{numberedMessage(2, 1, 5)}, "2e000000243eb28901030000000000000021000000050200000000000000010000000000000001000000000000000500000000000000"},
		{"delivered", frameDelivered, &delivered{}, "09000000ab35308d020300000000000000"},
		{"delivered with a reply", frameDelivered, &delivered{batch{numberedMessage(2, 1, 5)}}, "2e000000169c824902030000000000000021000000050200000000000000010000000000000001000000000000000500000000000000"},
		{"execute", frameExecute, &command{Timeout: time.Second, Payload: []byte("put")}, "1400000007e0522d03030000000000000000ca9a3b00000000707574"},
		{"executed", frameExecuted, &result{Status: statusReplyTooLarge, Payload: []byte("ok")}, "0c000000f30e3268040300000000000000016f6b"},
		{"change", frameChangeMembers, &command{Timeout: time.Second, Payload: []byte("add")}, "1400000040acb0ff0c030000000000000000ca9a3b00000000616464"},
		{"bootstrap", frameBootstrap, &payload{0x1d}, "0a0000006913a5680f03000000000000001d"},
		{"admission", frameAdmission, &struct{}{}, "09000000260923f20d0300000000000000"},
		{"answer", frameAnswer, &payload{'!'}, "0a000000a305899806030000000000000021"},
		{"admitted", frameAnswer, &Admission{AdmissionVoter, "no"}, "0c000000f6fb8691060300000000000000036e6f"},
		{"offer", frameOffer, &node.SnapshotOffer{
			ID: node.SnapshotID{0x1d}, From: 2, To: 1, Term: 4, Size: 0x100,
			Snapshot: raft.Snapshot{Last: raft.EntryID{Term: 3, Index: 9}, Configuration: raft.IndexedConfiguration{Index: 8,
				Configuration: raft.Configuration{Members: []raft.Member{{ID: 1, Address: "a", Voter: true}}}}},
		}, "720000009baaabbd0703000000000000001d0000000000000000000000000000000200000000000000010000000000000004000000000000000001000000000000030000000000000009000000000000000800000000000000010100010000000000000000000000000000000000000000000000010100610000"},
		{"chunk", frameChunk, &chunkBody{ID: node.SnapshotID{0x1d}, Chunk: node.Chunk{Offset: 0x200, Data: []byte("data"), Last: true}}, "260000002dc0038e0803000000000000001d00000000000000000000000000000000020000000000000164617461"},
		{"finish", frameFinish, &node.SnapshotID{0x1d}, "19000000eac938270903000000000000001d000000000000000000000000000000"},
		{"taken", frameSnapshotReply, &snapshotReply{Status: statusAccepted}, "0a000000f796e82f0a030000000000000000"},
		{"wanted", frameSnapshotReply, &snapshotReply{Status: statusSendFrom, Position: node.Position{Offset: 0x200, After: []byte("key")}}, "1500000078ef28670a03000000000000000100020000000000006b6579"},
		{"refused", frameSnapshotReply, &snapshotReply{Status: statusRejected, Text: "busy"}, "0e00000049e6bf780a03000000000000000262757379"},
		{"failed", frameSnapshotReply, &snapshotReply{Status: statusFailed, Text: "full"}, "0e00000019909fc60a03000000000000000366756c6c"},
		{"refusal", frameRefusal, &Refusal{Code: Removed, Message: "no"}, "0c000000b29603d30b03000000000000000b6e6f"},
	} {
		if got := hex.EncodeToString(mustFrame(t, tt.kind, 3, tt.content)); got != tt.want {
			t.Errorf("%s is\n%s, was\n%s", tt.name, got, tt.want)
		}
	}
}

// Without this byte, a node of release 38c68dff sends no frameProgress.
func TestForwardedCommandHasRevision(t *testing.T) {
	here, there := net.Pipe()
	defer there.Close()
	commands, _ := protocolOf(classCommands)
	codec := newClientCodec(newConn(t.Context(), here, Identity{}, time.Minute), commands)
	sent := make(chan error, 1)
	go func() { sent <- codec.WriteRequest(&netrpc.Request{ServiceMethod: methodExecute, Seq: 7}, &command{}) }()
	f, err := rawReader(there, 4<<10, frameLimits{frameExecute: MaxCommand}, time.Minute).next()
	if err := errors.Join(err, <-sent); err != nil || f.sequence != 2<<56|7 {
		t.Errorf("the sequence number is %#x (error: %v)", f.sequence, err)
	}
}

func TestFramesRoundTrip(t *testing.T) {
	var stream []byte
	sizes := []int{0, 1, 4<<10 - frameHeader, 4 << 10, firstStep, firstStep + 1, 3 << 20}
	for i, size := range sizes {
		content := payload(bytes.Repeat([]byte{byte(i)}, size))
		stream = append(stream, mustFrame(t, frameBootstrap, uint64(i), &content)...)
	}
	r := readerOf(stream)
	for i, size := range sizes {
		f, err := r.next()
		if err != nil || f.kind != frameBootstrap || f.sequence != uint64(i) || !bytes.Equal(f.body, bytes.Repeat([]byte{byte(i)}, size)) {
			t.Fatalf("frame %d of %d bytes came out as kind %d, sequence %d, %d bytes, %v", i, size, f.kind, f.sequence, len(f.body), err)
		}
	}
	if _, err := r.next(); err != io.EOF {
		t.Errorf("after the last frame: %v, want io.EOF", err)
	}
}

func TestTruncatedFrameIsError(t *testing.T) {
	whole := mustFrame(t, frameBootstrap, 1, &payload{1, 2, 3})
	for n := 1; n < len(whole); n++ {
		if _, err := readerOf(whole[:n]).next(); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("after %d of %d bytes: %v", n, len(whole), err)
		}
	}
}

func TestFrameChecksumDetectsBitFlips(t *testing.T) {
	whole := mustFrame(t, frameDeliver, 1, &batch{appendEntries(1, 2, 2, 10)})
	for bit := range 8 * len(whole) {
		b := slices.Clone(whole)
		b[bit/8] ^= 1 << (bit % 8)
		if _, err := readerOf(b).next(); err == nil {
			t.Errorf("flipped bit %d was not detected", bit)
		}
	}
}

func TestReadDeadlineAppliesWithinFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer here.Close()
		p, _ := protocolOf(classQuestion)
		r := rawReader(there, p.buffer, p.requests(), time.Second)
		frame := mustFrame(t, frameBootstrap, 1, &payload{1, 2, 3})
		go func() {
			for range 3 {
				// Send the frame in two parts, so that a deadline for the rest is set
				// and must be cleared.
				here.Write(frame[:5])
				time.Sleep(900 * time.Millisecond)
				here.Write(frame[5:])
				time.Sleep(time.Hour)
			}
			here.Write(frame[:len(frame)-1])
		}()
		for i := range 3 {
			if _, err := r.next(); err != nil {
				t.Fatalf("frame %d: %v", i, err)
			}
		}
		began := time.Now()
		if _, err := r.next(); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a frame that stops before its end: %v", err)
		}
		if waited := time.Since(began) - time.Hour; waited != time.Second {
			t.Errorf("waited %v for the rest of a frame, want 1s", waited)
		}
	})
}

func TestArrivingFrameIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer here.Close()
		p, _ := protocolOf(classRaft)
		r := rawReader(there, p.buffer, p.requests(), time.Second)
		var reports []time.Duration
		began := time.Now()
		r.receiving = func(time.Duration) { reports = append(reports, time.Since(began)) }

		whole := mustFrame(t, frameDeliver, 1, &batch{appendEntries(1, 2, 1, 100)})
		go func() {
			here.Write(whole)
			for part := range slices.Chunk(whole, len(whole)/7+1) {
				time.Sleep(4 * time.Millisecond)
				here.Write(part)
			}
		}()
		for range 2 {
			if _, err := r.next(); err != nil {
				t.Fatal(err)
			}
		}
		// The parts arrive at 4, 8, 12 ms and so on. The last one completes the frame.
		if want := []time.Duration{4 * time.Millisecond, 16 * time.Millisecond}; !slices.Equal(reports, want) {
			t.Errorf("reported at %v, want %v", reports, want)
		}
	})
}

func TestOversizedFrameIsNotWritten(t *testing.T) {
	before := []byte("what was there")
	got, err := appendFrame(before, frameBootstrap, 1, 3, &payload{1, 2, 3, 4})
	if !errors.Is(err, raft.ErrTooLarge) || string(got) != "what was there" {
		t.Errorf("%q, %v", got, err)
	}
}

func FuzzFrame(f *testing.F) {
	messages := batch{numberedMessage(1, 2, 3), appendEntries(1, 2, 2, 5)}
	for _, content := range []struct {
		kind  frameKind
		value any
	}{
		{frameDeliver, &messages},
		{frameDelivered, &delivered{}},
		{frameExecute, &command{Timeout: time.Second, Payload: []byte("x")}},
		{frameExecuted, &result{Payload: []byte("x")}},
		{frameChunk, &chunkBody{Chunk: node.Chunk{Data: []byte("x")}}},
	} {
		b, _ := appendFrame(nil, content.kind, 9, maxMessage, content.value)
		f.Add(b)
		f.Add(b[:len(b)-1])
	}
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 1})
	// Found by the fuzzer:
	f.Add([]byte("\t\t\x00\a\x00U\xcb]\x00\x01\xff\xe9\x00\xff\x00HH"))
	f.Add([]byte("\t\x00\a\x00U\xcbs]\x01\xe9\x00\x00\xff\xff\x00\x00\x00"))
	f.Add([]byte("\t\x00\x00\x00?\xcbs]\x01\xe9\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte(""))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, consumed := readerOf(b), 0
		for {
			f, err := r.next()
			if err != nil {
				return
			}
			size := frameHeader + len(f.body)
			if there := b[consumed : consumed+size]; !bytes.Equal(rawFrame(f.kind, f.sequence, f.body), there) {
				t.Errorf("%x was read as %+v", there, f)
			}
			consumed += size
		}
	})
}

func FuzzBatch(f *testing.F) {
	f.Add(appendBatch(nil, batch{numberedMessage(1, 2, 3)}))
	f.Add(appendBatch(nil, batch{appendEntries(1, 2, 2, 5), numberedMessage(1, 2, 3)}))
	f.Add(make([]byte, 64))
	// Found by the fuzzer:
	f.Add([]byte("z\x00\x00\x00\a\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x01\xf3\xf3\xf3\xf3\xf3\xf3\xf3\xf3\x01\x00\x00\x00\x00\x00\x00\x00\n\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x01\x02\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x8a#\x96\xc8\x05\x00\x00\x00\x01\x01\x00\x00\x00\x00\x00\f\x00\v\x00\x00\x00\x00\x00\x00\x00\x00\x85\x85\x85\x85\x85\x9a\xa8Z\x05\x00\x00\x00\x01\x01\x00\x00\x00\x00\x00\x00\x00\f\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\"\x00\x00\x00\x05\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("z\x00\x00\x00\x04\xff\xf7\x00\x01\x01\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00 \x00\x00\x00@@@\x00\x00\x00\x00\x00\x00\n\x00\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x03\x04\x00@@@@@@@@@@@@@@@@@@@@\x00\x00\x00\x00\x00\x00\v\x00\x00\x00\x1b\x00\x00\x00\x00\x00\x00\x00\x00\xb1\x8a\xa8\x00\x00\x00\x00\x7f\xff\x00\x01\x01\x00\x00\x00\x00\x96\x96\x96\f\x00\x00\x00\x00\xef\xff\x00\x00\x00\x00"))
	f.Add([]byte("z\x00\x00\x00\a\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x03\xf3\xf3\xf3\xf3\xf3\xf3\x01\x00\x00\x00@\x00\x1e\x00\n\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x01\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x8a#\x96\xc8\x05\x00\x00\x00\x01\x01\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x85\x85\x85\x85\x85\x9a\xa8Z\x05\x00\x00\x00\x01\x00@\x00\x00\x00\x00\x00\x00\f\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\"\x00\x00\x00\x05\x01\x00\x00 \x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x01\xf3\xf3\x00\x00\x00\x00\x00\x00\v"))
	f.Add([]byte("\"\x00\x00\x00\a\x01\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("!\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x05\x00\x00\x00\x00\x03\x00\x00\x02\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		messages, err := decodeBatch(b)
		if err != nil {
			if !errors.Is(err, errBadFrame) && !errors.Is(err, raft.ErrCorrupt) {
				t.Errorf("the error has no known kind: %v", err)
			}
			return
		}
		if cap(messages) > len(b)/(batchHeader+leastMessage) {
			t.Errorf("room for %d messages was made for %d bytes", cap(messages), len(b))
		}
		again, err := decodeBatch(appendBatch(nil, messages))
		if err != nil || !reflect.DeepEqual(again, messages) {
			t.Errorf("%v was written as %v, %v", messages, again, err)
		}
	})
}

// FuzzSnapshotBodies decodes the same bytes as every kind of snapshot body. Each value
// has only one encoding, so encoding it again must return the same bytes.
func FuzzSnapshotBodies(f *testing.F) {
	o := offerOf(1, 2, 3)
	for _, content := range []any{
		&o, &o.ID,
		&chunkBody{ID: o.ID, Chunk: node.Chunk{Offset: 5, Data: []byte("data"), Last: true}},
		&snapshotReply{Status: statusSendFrom, Position: node.Position{Offset: 5, After: []byte("key")}},
		&snapshotReply{Status: statusRejected, Text: "busy"},
	} {
		f.Add(appendBody(nil, content))
	}
	// Found by the fuzzer:
	f.Add([]byte("\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x1d\x01\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x0090\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\xe8\x03\x00\x00\x00\x00\x00\x00\a\x00\x00\x00\x00\x00\x00\x00\x01\x02\x0000000\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x00127.0O0.1:1\x02\x00\x00\x00\x00\x00\x00\x00\x1d\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\v\x0012790.0.1:2\x01\x00\t\x00\x00\x00\x00\x00\x00\x00\x1d\x89\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("\x03\x00\x00\x00\x00\xd8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\x01\x00\x00\x00\x1a\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x0090\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\xe8\x03\x00\x00\x00\x00\x00\x00\a\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("\x00"))
	f.Add([]byte("\x03\xd8\x00\x00\x00\x00\x00\x00\x00\x00\xff\x01\x00\x00\x00\x1a\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x0090\x00\xff\xff\xff\xfb\x00\x03\x00\x00\x00\x00\x00\x00\x00\xe8"))
	f.Add([]byte("\xf6\x03\xff\xf4\xc9\xc9\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, content := range []any{new(offer), new(chunkBody), new(finish), new(snapshotReply)} {
			err := decodeBody(b, content)
			if err != nil {
				if !errors.Is(err, errBadFrame) && !errors.Is(err, raft.ErrCorrupt) {
					t.Errorf("the error has no known kind: %v", err)
				}
				continue
			}
			if v, ok := content.(*snapshotReply); ok && v.Text != string(b[1:]) && v.Status >= statusRejected {
				continue // its text was made printable
			}
			if again := appendBody(nil, content); !bytes.Equal(again, b) {
				t.Errorf("%x was read as %+v and is written as %x", b, content, again)
			}
		}
	})
}
