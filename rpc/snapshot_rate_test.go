package rpc

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft/node"
)

func TestPauseKeepsRate(t *testing.T) {
	const rate, chunk = 1000, 100
	began := time.Unix(1000, 0)
	for _, tt := range []struct {
		name string
		// took is how long each chunk keeps the sender busy, in addition to the pause.
		took time.Duration
		late time.Duration
		want time.Duration
	}{
		{"nothing else takes time", 0, 0, 10*time.Second - maxCatchUp},
		{"reading takes half of the time", 50 * time.Millisecond, 0, 10*time.Second - maxCatchUp},
		{"timers are late", 0, maxCatchUp, 10 * time.Second},
		{"reading takes longer than the pause", 150 * time.Millisecond, 0, 15 * time.Second},
	} {
		p, now := pace{rate: rate, longest: time.Minute}, began
		for range 100 {
			if d := p.pause(chunk, now); d > 0 {
				now = now.Add(d + tt.late)
			}
			now = now.Add(tt.took)
		}
		// The time for the last chunk follows after it.
		if took := now.Sub(began); took > tt.want || took < tt.want-100*time.Millisecond {
			t.Errorf("%s: 100 chunks took %v, want %v", tt.name, took, tt.want)
		}
	}
}

func TestDelayedSnapshotDoesNotBurst(t *testing.T) {
	p, now := pace{rate: 1000, longest: time.Minute}, time.Unix(1000, 0)
	p.pause(100, now)
	now = now.Add(time.Hour)
	atOnce := 0
	for p.pause(1, now) <= 0 {
		atOnce++
	}
	// The chunks that fit into maxCatchUp, and the one that is due next.
	if atOnce != 11 {
		t.Errorf("%d bytes were sent at once after a break, want 11", atOnce)
	}
}

func TestPauseIsShorterThanStallTimeout(t *testing.T) {
	p := pace{rate: 1, longest: 30 * time.Second}
	for range 5 {
		if d := p.pause(node.MaxChunk, time.Unix(1000, 0)); d > 30*time.Second {
			t.Errorf("a pause of %v", d)
		}
	}
	p.rate = -1
	for range 5 {
		if d := p.pause(node.MaxChunk, time.Unix(1000, 0)); d != 0 {
			t.Errorf("without a limit a pause of %v", d)
		}
	}
}

func TestSnapshotRateIsLimited(t *testing.T) {
	for _, tt := range []struct {
		rate int64
		want time.Duration
	}{
		{1 << 20, 10 * time.Second},
		{0, 10 * time.Second / 64}, // the default
		{-1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, network := newDirectory(), &pipes{}
			receiver := &host{}
			start(t, d, 2, receiver, network.join)
			a := start(t, d, 1, &host{}, network.join, func(c *Config) { c.SnapshotRate = tt.rate })
			g, o := newGenerated(10<<20, 64<<10), offerOf(1, 2, 5)
			began := time.Now()
			sendSnapshot(t, a, o, g)
			// No pause follows the last chunk.
			if took := time.Since(began); took > tt.want || took < tt.want-tt.want/100-maxCatchUp {
				t.Errorf("at %d bytes per second 10 MiB took %v, want %v", tt.rate, took, tt.want)
			}
			if !receiver.holds(o.ID, g) {
				t.Error("it did not arrive")
			}
		})
	}
}

// TestLatencyDoesNotLowerRate uses latencies for which the window covers the round
// trip.
func TestLatencyDoesNotLowerRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const there = 6 * time.Millisecond
		d, network := newDirectory(), &pipes{delay: there}
		start(t, d, 2, &host{}, network.join)
		a := start(t, d, 1, &host{}, network.join)
		began := time.Now()
		sendSnapshot(t, a, offerOf(1, 2, 5), newGenerated(16<<20, node.ChunkSize))
		// Add the round trips for the handshake, the offer and the end, which travels with the last chunk.
		want := time.Second*16/64 + 3*2*there
		if took := time.Since(began); took > want {
			t.Errorf("16 MiB took %v, want %v", took, want)
		}
	})
}

func TestSlowSnapshotIsAllowedStalledIsNot(t *testing.T) {
	const nearly = time.Minute - time.Millisecond
	pause := func(ctx context.Context, d time.Duration) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for _, tt := range []struct {
		name   string
		during string
		slow   time.Duration
		fails  bool
	}{
		{"a slow offer", "offer", nearly, false},
		{"slow chunks", "chunk", nearly, false},
		{"a slow end", "finish", nearly, false},
		{"a slow reader", "reader", nearly, false},
		{"an offer that is never answered", "offer", time.Hour, true},
		{"a chunk that is never taken", "chunk", time.Hour, true},
		{"an end that never comes", "finish", time.Hour, true},
		{"a reader that hangs", "reader", 2 * time.Minute, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, network := newDirectory(), &pipes{}
				receiver, g := &host{}, newGenerated(10, 1)
				switch tt.during {
				case "offer":
					receiver.onOffer = func(ctx context.Context, _ node.SnapshotOffer) error { return pause(ctx, tt.slow) }
				case "chunk":
					receiver.onChunk = func(ctx context.Context, _ node.Chunk) error { return pause(ctx, tt.slow) }
				case "finish":
					receiver.onFinish = func(ctx context.Context) error { return pause(ctx, tt.slow) }
				case "reader":
					g.before = func(uint64) error { time.Sleep(tt.slow); return nil }
				}
				start(t, d, 2, receiver, network.join)
				a := start(t, d, 1, &host{}, network.join, fullSpeed)
				began := time.Now()
				err := a.SendSnapshot(t.Context(), offerOf(1, 2, 5), g, nil)
				if !tt.fails {
					if err != nil {
						t.Error(err)
					}
					return
				}
				// Both sides have the same deadline, so either may close the connection
				// first.
				if !errors.Is(err, ErrConnectionLost) && !errors.Is(err, ErrReceiver) {
					t.Errorf("%v, want a timeout", err)
				}
				if took := time.Since(began); took > 2*time.Minute {
					t.Errorf("it took %v to notice", took)
				}
			})
		})
	}
}

func TestSilentReceiverTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, network := newDirectory(), &pipes{}
		d.set(2, network.joinSilent(identityOf(2)))
		a := start(t, d, 1, &host{}, network.join)
		began := time.Now()
		err := a.SendSnapshot(t.Context(), offerOf(1, 2, 5), newGenerated(10, 1), nil)
		if took := time.Since(began); !errors.Is(err, errStalled) || took != time.Minute {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

func TestSilentSnapshotSenderIsDisconnected(t *testing.T) {
	o := offerOf(1, 2, 5)
	offered := mustFrame(t, frameOffer, 0, &o)
	chunk := mustFrame(t, frameChunk, 1, &chunkBody{ID: o.ID, Chunk: node.Chunk{Data: make([]byte, 100)}})
	for _, tt := range []struct {
		name string
		said [][]byte
	}{
		{"sends nothing", nil},
		{"sends only an offer", [][]byte{offered}},
		{"stops between chunks", [][]byte{offered, chunk}},
		{"stops within a chunk", [][]byte{offered, chunk[:50]}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, network := newDirectory(), &pipes{}
				b := start(t, d, 2, &host{}, network.join)
				nc, err := network.dial(t.Context(), b.addr)
				if err != nil {
					t.Fatal(err)
				}
				nc.Write(hello{class: classSnapshot, from: identityOf(1), to: 2}.encode())
				if _, err := readAnswer(nc); err != nil {
					t.Fatal(err)
				}
				c := &rawConn{Conn: nc, t: t}
				cut := make(chan bool)
				go func() { cut <- c.isCutOff() }()
				for _, b := range tt.said {
					c.send(b)
				}
				began := time.Now()
				if !<-cut {
					t.Error("the connection is still open")
				}
				if took := time.Since(began); took != time.Minute {
					t.Errorf("it took %v to notice", took)
				}
				synctest.Wait()
				if n := b.logs.count(os.ErrDeadlineExceeded.Error()); n != 1 {
					t.Errorf("the reason was logged %d times", n)
				}
			})
		})
	}
}
