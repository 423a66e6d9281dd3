package rpc

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"balsa/raft/node"
)

// Pitfall 62.
func TestSnapshotsOfTwoLeadersStaySeparate(t *testing.T) {
	d := newDirectory()
	receiver := &host{}
	start(t, d, 3, receiver)
	leaders := []*testNode{start(t, d, 1, &host{}, fullSpeed), start(t, d, 2, &host{}, fullSpeed)}
	both := make(chan struct{})
	offers := 0
	receiver.onOffer = func(context.Context, node.SnapshotOffer) error {
		if offers++; offers == 2 {
			close(both)
		}
		return nil
	}
	var running sync.WaitGroup
	results := make([]error, len(leaders))
	for i, leader := range leaders {
		id := leader.config.Node
		running.Go(func() {
			g := newGenerated(4<<20, 1<<10)
			// Accept both connections before either continues.
			g.before = func(uint64) error {
				select {
				case <-both:
					return nil
				case <-time.After(testTimeout):
					return errors.New("only one was offered")
				}
			}
			results[i] = leader.SendSnapshot(t.Context(), offerOf(id, 3, byte(id)), g, nil)
		})
	}
	running.Wait()
	if len(receiver.offers) != 2 {
		t.Fatalf("%d offers: %v", len(receiver.offers), results)
	}
	winner := int(receiver.offers[1].From) - 1
	if results[winner] != nil || !errors.Is(results[1-winner], node.ErrSnapshotRefused) {
		t.Errorf("the last one who offered gets %v, the other one %v", results[winner], results[1-winner])
	}
	if !receiver.holds(receiver.offers[1].ID, newGenerated(4<<20, 1<<10)) {
		t.Error("the snapshot did not arrive as it was sent")
	}
}

// TestNewerConnectionContinuesSnapshot sends an offer on a newer connection, while a
// chunk of the older one is being processed and the next one has already been read.
func TestNewerConnectionContinuesSnapshot(t *testing.T) {
	d := newDirectory()
	receiver := &host{}
	taking, release := make(chan struct{}), make(chan struct{})
	receiver.onChunk = func(_ context.Context, c node.Chunk) error {
		if c.Offset == 0 {
			close(taking)
			<-release
		}
		return nil
	}
	b := start(t, d, 2, receiver)
	o := offerOf(1, 2, 5)
	h := hello{class: classSnapshot, from: identityOf(1), to: 2}
	older := rawHello(t, b.addr, h)
	older.send(slices.Concat(
		mustFrame(t, frameOffer, 0, &o),
		mustFrame(t, frameChunk, 1, &chunkBody{ID: o.ID, Chunk: node.Chunk{Offset: 0, Data: []byte("first")}}),
		mustFrame(t, frameChunk, 2, &chunkBody{ID: o.ID, Chunk: node.Chunk{Offset: 5, Data: []byte("second")}}),
	))
	receive(t, "the first chunk is being taken", taking)
	newer := rawHello(t, b.addr, h) // this replaces the older connection
	newer.send(mustFrame(t, frameOffer, 0, &o))
	close(release)

	r := snapshotReplies(newer)
	f, err := r.next()
	if err != nil {
		t.Fatal(err)
	}
	v, err := decodeSnapshotReply(f.body)
	if err != nil || v.Status != statusSendFrom || v.Position.Offset != 5 {
		t.Errorf("the newer connection is told %+v, %v; want it to continue after the chunk in progress", v, err)
	}
	newer.send(mustFrame(t, frameChunk, 1, &chunkBody{ID: o.ID, Chunk: node.Chunk{Offset: 5, Data: []byte("second")}}))
	f, err = r.next()
	if err != nil || snapshotStatus(f.body[0]) != statusAccepted {
		t.Errorf("its chunk: %v, %v", f, err)
	}
	if receiver.taken() != 2 {
		t.Errorf("%d chunks were taken, want one of each connection", receiver.taken())
	}
}

// TestReceiverLearnsThatConnectionClosed calls the methods as if the requests had been
// read just before the connection was closed.
func TestReceiverLearnsThatConnectionClosed(t *testing.T) {
	d := newDirectory()
	b := start(t, d, 2, nil, func(c *Config) { c.Handler = contextReceiver{} })
	o := offerOf(1, 2, 5)
	_, server := net.Pipe()
	in := newInbound(b.Transport, server, hello{class: classSnapshot, from: identityOf(1)})
	in.fail(errReplaced)
	s := &snapshotService{in: in}
	for name, call := range map[string]func(*snapshotReply) error{
		"an offer": func(v *snapshotReply) error { return s.Offer(&o, v) },
		"a chunk":  func(v *snapshotReply) error { return s.Chunk(&chunkBody{ID: o.ID}, v) },
		"the end":  func(v *snapshotReply) error { return s.Finish(&o.ID, v) },
	} {
		var v snapshotReply
		if err := call(&v); err != nil || v.Status != statusFailed {
			t.Errorf("%s: %+v, %v", name, v, err)
		}
	}
}

// contextReceiver is a receiver that returns the error of its context.
type contextReceiver struct{ Handler }

func (contextReceiver) OfferSnapshot(ctx context.Context, _ node.SnapshotOffer) (node.Position, error) {
	return node.Position{}, ctx.Err()
}

func (contextReceiver) SnapshotChunk(ctx context.Context, _ node.SnapshotID, _ node.Chunk) error {
	return ctx.Err()
}

func (contextReceiver) FinishSnapshot(ctx context.Context, _ node.SnapshotID) error { return ctx.Err() }

// TestReceiverChecksSnapshotParts sends parts of a snapshot that was not offered. The
// receiver must reject them without further effect.
func TestReceiverChecksSnapshotParts(t *testing.T) {
	d := newDirectory()
	b := start(t, d, 2, &host{})
	o, other := offerOf(1, 2, 5), node.SnapshotID{9}
	c := rawHello(t, b.addr, hello{class: classSnapshot, from: identityOf(1), to: 2})
	c.send(slices.Concat(
		mustFrame(t, frameChunk, 0, &chunkBody{ID: o.ID}),
		mustFrame(t, frameFinish, 1, &o.ID),
		mustFrame(t, frameOffer, 2, &o),
		mustFrame(t, frameChunk, 3, &chunkBody{ID: other}),
		mustFrame(t, frameFinish, 4, &other),
		mustFrame(t, frameOffer, 5, &o),
		mustFrame(t, frameChunk, 6, &chunkBody{ID: o.ID}),
	))
	r := snapshotReplies(c)
	for sequence, want := range []snapshotStatus{
		statusRejected, statusRejected, statusSendFrom, statusRejected, statusRejected, statusSendFrom, statusAccepted,
	} {
		f, err := r.next()
		if err != nil || f.sequence != uint64(sequence) || snapshotStatus(f.body[0]) != want {
			t.Fatalf("reply %d is %+v, %v; want %d", sequence, f, err, want)
		}
	}
	if b.host.taken() != 1 || len(b.host.finished) != 0 {
		t.Errorf("%d chunks were taken and %d snapshots finished", b.host.taken(), len(b.host.finished))
	}
}

// TestChunkReplyDoesNotWaitForNextChunk: otherwise the sender could not fill its window
// on a slow network.
func TestChunkReplyDoesNotWaitForNextChunk(t *testing.T) {
	d := newDirectory()
	b := start(t, d, 2, &host{})
	o := offerOf(1, 2, 5)
	c := rawHello(t, b.addr, hello{class: classSnapshot, from: identityOf(1), to: 2})
	second := mustFrame(t, frameChunk, 2, &chunkBody{ID: o.ID, Chunk: node.Chunk{Offset: 5, Data: []byte("second")}})
	const begun = frameHeader + 3
	c.send(slices.Concat(
		mustFrame(t, frameOffer, 0, &o),
		mustFrame(t, frameChunk, 1, &chunkBody{ID: o.ID, Chunk: node.Chunk{Offset: 0, Data: []byte("first")}}),
		second[:begun],
	))
	r := snapshotReplies(c)
	for sequence := range uint64(3) {
		if sequence == 2 {
			c.send(second[begun:])
		}
		if f, err := r.next(); err != nil || f.sequence != sequence {
			t.Fatalf("reply %d: %+v, %v", sequence, f, err)
		}
	}
}

func TestReceivedChunksReuseBuffer(t *testing.T) {
	var stream []byte
	sizes := []int{100, 3000, 200, firstStep + 1, 1 << 20, 5}
	for i, size := range sizes {
		content := payload(make([]byte, size))
		stream = append(stream, mustFrame(t, frameBootstrap, uint64(i), &content)...)
	}
	r := readerOf(slices.Concat(stream, stream))
	r.reuse = true
	var first *byte
	for i, size := range slices.Concat(sizes, sizes) {
		f, err := r.next()
		if err != nil || len(f.body) != size {
			t.Fatalf("frame %d has %d bytes, %v", i, len(f.body), err)
		}
		if i == len(sizes)-2 {
			first = &f.body[0]
		}
		if i >= len(sizes) && &f.body[0] != first {
			t.Errorf("frame %d, of %d bytes, has memory of its own", i, size)
		}
	}
}
