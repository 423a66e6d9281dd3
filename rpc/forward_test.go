package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/node"
)

func TestForwardReturnsReply(t *testing.T) {
	d := newDirectory()
	start(t, d, 2, &host{})
	a := start(t, d, 1, &host{})
	var callers sync.WaitGroup
	for i := range 200 {
		callers.Go(func() {
			want := fmt.Sprintf("did put %d", i)
			reply, sent, err := a.Forward(t.Context(), 2, fmt.Appendf(nil, "put %d", i))
			if err != nil || !sent || string(reply) != want {
				t.Errorf("%q, sent %v, %v; want %q", reply, sent, err, want)
			}
		})
	}
	callers.Wait()
	if n := a.Stats().Peers[2].Connections; n != 0 {
		t.Errorf("commands took %d connections for Raft messages", n)
	}
}

func TestMemberChangeIsNotClientCommand(t *testing.T) {
	d := newDirectory()
	b := start(t, d, 2, &host{})
	a := start(t, d, 1, &host{})
	reply, sent, err := a.ForwardChange(t.Context(), 2, []byte("members"))
	if err != nil || !sent || string(reply) != "changed members" {
		t.Errorf("%q, sent %v, %v", reply, sent, err)
	}
	if _, _, err := a.Forward(t.Context(), 2, nil); err != nil || b.Stats().Connections != 1 {
		t.Errorf("a command after it: %v, over %d connections, want 1", err, b.Stats().Connections)
	}
}

func TestForwardsShareConnectionConcurrently(t *testing.T) {
	d := newDirectory()
	release := make(chan struct{})
	h := &host{execute: func(_ context.Context, c []byte) []byte {
		if string(c) == "slow" {
			<-release
		}
		return c
	}}
	b := start(t, d, 2, h)
	a := start(t, d, 1, &host{})
	slow := make(chan error, 1)
	go func() {
		_, _, err := a.Forward(t.Context(), 2, []byte("slow"))
		slow <- err
	}()
	eventually(t, "the slow command arrives", func() bool { return b.Stats().CommandsReceived == 1 })
	for range 10 {
		if _, _, err := a.Forward(t.Context(), 2, []byte("fast")); err != nil {
			t.Fatal(err)
		}
	}
	if n := b.Stats().Connections; n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
	close(release)
	if err := receive(t, "the slow command ends", slow); err != nil {
		t.Error(err)
	}
}

func TestForwardToUnreachablePeerIsUnsent(t *testing.T) {
	d := newDirectory()
	d.set(3, "127.0.0.1:1")
	a := start(t, d, 1, &host{})
	for _, to := range []raft.NodeID{2, 3} { // unknown address; no listener
		if _, sent, err := a.Forward(t.Context(), to, nil); sent || !errors.Is(err, ErrUnreachable) {
			t.Errorf("to %s: sent %v, %v", to, sent, err)
		}
	}
}

func TestForwardWithExpiredContextIsUnsent(t *testing.T) {
	d := newDirectory()
	b := start(t, d, 2, &host{})
	a := start(t, d, 1, &host{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, sent, err := a.Forward(ctx, 2, nil); sent || !errors.Is(err, context.Canceled) {
		t.Errorf("without a connection: sent %v, %v", sent, err)
	}
	if _, _, err := a.Forward(t.Context(), 2, nil); err != nil {
		t.Fatal(err)
	}
	if _, sent, err := a.Forward(ctx, 2, nil); sent || !errors.Is(err, context.Canceled) {
		t.Errorf("with a connection: sent %v, %v", sent, err)
	}
	if n := b.Stats().CommandsReceived; n != 1 {
		t.Errorf("the peer received %d commands, want 1", n)
	}
}

func TestForwardDuringDialHonorsContext(t *testing.T) {
	d := newDirectory()
	d.set(2, "nowhere")
	dialling := make(chan struct{}, 1)
	a := start(t, d, 1, &host{}, func(c *Config) {
		c.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			signal(dialling)
			<-ctx.Done()
			return nil, ctx.Err()
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-dialling; cancel() }()
	if _, sent, err := a.Forward(ctx, 2, nil); sent || !errors.Is(err, context.Canceled) {
		t.Errorf("sent %v, %v", sent, err)
	}
}

func TestForwardSendsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, network := newDirectory(), new(pipes)
		seen := make(chan time.Duration, 1)
		ended := make(chan error, 1)
		returned := make(chan struct{})
		b := start(t, d, 2, &host{execute: func(ctx context.Context, c []byte) []byte {
			deadline, _ := ctx.Deadline()
			seen <- time.Until(deadline)
			if string(c) == "hang" {
				<-ctx.Done()
				ended <- ctx.Err()
				<-returned
			}
			return nil
		}}, network.join)
		a := start(t, d, 1, &host{}, network.join)

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, _, err := a.Forward(ctx, 2, nil); err != nil {
			t.Fatal(err)
		}
		if left := <-seen; left > 10*time.Second || left <= 0 {
			t.Errorf("executor has %v, caller had 10s", left)
		}
		if _, _, err := a.Forward(t.Context(), 2, nil); err != nil {
			t.Fatal(err)
		}
		if left := <-seen; left > 30*time.Second || left <= 10*time.Second {
			t.Errorf("executor has %v for a caller without a deadline, want about 30s", left)
		}

		ctx, cancel = context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, sent, err := a.Forward(ctx, 2, []byte("hang")); !sent || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("sent %v, %v; want a deadline with an unknown outcome", sent, err)
		}
		close(returned)
		if err := receive(t, "the executor's context ends", ended); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the executor's context: %v", err)
		}
		<-seen
		if _, _, err := a.Forward(t.Context(), 2, nil); err != nil {
			t.Errorf("after a timeout: %v", err)
		}
		if n := b.Stats().Connections; n != 1 {
			t.Errorf("%d connections, want the first one to live on", n)
		}
	})
}

func TestForwardOutcomeUnknownIfPeerDies(t *testing.T) {
	d := newDirectory()
	var b *testNode
	executing := make(chan context.Context, 1)
	b = start(t, d, 2, &host{execute: func(ctx context.Context, _ []byte) []byte {
		executing <- ctx
		<-ctx.Done()
		return []byte("too late")
	}})
	a := start(t, d, 1, &host{})
	outcome := make(chan error, 1)
	go func() {
		_, sent, err := a.Forward(t.Context(), 2, nil)
		if !sent {
			err = errors.New("sent is false")
		}
		outcome <- err
	}()
	receive(t, "the command arrives", executing)
	b.Close()
	if err := receive(t, "Forward returns", outcome); !errors.Is(err, ErrConnectionLost) {
		t.Errorf("%v, want ErrConnectionLost", err)
	}
}

func TestExecuteIsCanceledWhenCallerDies(t *testing.T) {
	d := newDirectory()
	ended := make(chan error, 1)
	b := start(t, d, 2, &host{execute: func(ctx context.Context, _ []byte) []byte {
		<-ctx.Done()
		ended <- ctx.Err()
		return nil
	}})
	a := start(t, d, 1, &host{})
	go a.Forward(t.Context(), 2, nil)
	eventually(t, "the command arrives", func() bool { return b.Stats().CommandsReceived == 1 })
	a.Close()
	if err := receive(t, "the executor's context ends", ended); !errors.Is(err, context.Canceled) {
		t.Errorf("%v, want a cancelled context", err)
	}
}

func TestForwardReconnectsToRestartedPeer(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{})
	for range 3 {
		b := start(t, d, 2, &host{})
		eventually(t, "a command gets through", func() bool {
			reply, _, err := a.Forward(t.Context(), 2, []byte("x"))
			return err == nil && string(reply) == "did x"
		})
		b.Close()
	}
}

func TestPanicInExecuteIsUnknownOutcome(t *testing.T) {
	d := newDirectory()
	b := start(t, d, 2, &host{execute: func(_ context.Context, c []byte) []byte {
		if string(c) == "bad" {
			panic("bad command")
		}
		return c
	}})
	a := start(t, d, 1, &host{})
	if _, sent, err := a.Forward(t.Context(), 2, []byte("bad")); !sent || !errors.Is(err, ErrConnectionLost) {
		t.Errorf("sent %v, %v", sent, err)
	}
	eventually(t, "the next one succeeds", func() bool {
		_, _, err := a.Forward(t.Context(), 2, []byte("good"))
		return err == nil
	})
	if b.logs.count("bad command") == 0 {
		t.Error("the panic is not in the log")
	}
}

func TestCommandSizeLimits(t *testing.T) {
	d := newDirectory()
	b := start(t, d, 2, &host{execute: func(_ context.Context, c []byte) []byte {
		if string(c) == "more" {
			return make([]byte, MaxCommand+1)
		}
		return c
	}})
	a := start(t, d, 1, &host{})
	if _, sent, err := a.Forward(t.Context(), 2, make([]byte, MaxCommand+1)); sent || !errors.Is(err, raft.ErrTooLarge) {
		t.Errorf("too large a command: sent %v, %v", sent, err)
	}
	if _, sent, err := a.Forward(t.Context(), 2, []byte("more")); !sent || !errors.Is(err, ErrReplyTooLarge) {
		t.Errorf("too large a reply: sent %v, %v", sent, err)
	}
	largest := bytes.Repeat([]byte{7}, MaxCommand)
	if reply, _, err := a.Forward(t.Context(), 2, largest); err != nil || !bytes.Equal(reply, largest) {
		t.Errorf("the largest: %d bytes, %v", len(reply), err)
	}
	if reply, _, err := a.Forward(t.Context(), 2, nil); err != nil || len(reply) != 0 {
		t.Errorf("the smallest: %d bytes, %v", len(reply), err)
	}
	if n := b.Stats().Connections; n != 1 {
		t.Errorf("%d connections, want the first one to live on", n)
	}
}

func TestExcessCommandsReturnErrBusy(t *testing.T) {
	d := newDirectory()
	release := make(chan struct{})
	b := start(t, d, 2, &host{execute: func(context.Context, []byte) []byte { <-release; return nil }})
	a := start(t, d, 1, &host{}, func(c *Config) { c.Limits.Commands = 3 })
	var callers sync.WaitGroup
	for range 3 {
		callers.Go(func() {
			if _, _, err := a.Forward(t.Context(), 2, nil); err != nil {
				t.Error(err)
			}
		})
	}
	eventually(t, "three are in flight", func() bool { return b.Stats().CommandsReceived == 3 })
	if _, sent, err := a.Forward(t.Context(), 2, nil); sent || !errors.Is(err, raft.ErrBusy) {
		t.Errorf("sent %v, %v", sent, err)
	}
	close(release)
	callers.Wait()
	if _, _, err := a.Forward(t.Context(), 2, nil); err != nil {
		t.Errorf("after the others have ended: %v", err)
	}
}

func TestAbandonedCallDoesNotKeepItsCommand(t *testing.T) {
	d := newDirectory()
	ctx, abandon := context.WithCancel(t.Context())
	start(t, d, 2, &host{execute: func(ctx context.Context, _ []byte) []byte { abandon(); <-ctx.Done(); return nil }})
	a := start(t, d, 1, &host{}, func(c *Config) { c.Limits.Command = time.Hour })
	payload := make([]byte, 1<<10)
	kept := weak.Make(&payload[0])
	if _, _, err := a.Forward(ctx, 2, payload); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if runtime.GC(); kept.Value() != nil {
		t.Error("the command is still in memory")
	}
}

func TestReservedCommandsPassFullConnection(t *testing.T) {
	d := newDirectory()
	release := make(chan struct{})
	limits := func(c *Config) { c.Limits.Commands, c.Limits.ReservedCommands = 3, 2 }
	b := start(t, d, 2, &host{execute: func(context.Context, []byte) []byte { <-release; return nil }}, limits)
	a := start(t, d, 1, &host{}, limits)
	var callers sync.WaitGroup
	defer callers.Wait()
	defer close(release)
	fill := func(forward func(context.Context, raft.NodeID, []byte) ([]byte, bool, error), calls int, received uint64) {
		for range calls {
			callers.Go(func() {
				if _, _, err := forward(t.Context(), 2, nil); err != nil {
					t.Error(err)
				}
			})
		}
		eventually(t, "the commands arrive", func() bool { return b.Stats().CommandsReceived == received })
		if _, sent, err := forward(t.Context(), 2, nil); sent || !errors.Is(err, raft.ErrBusy) {
			t.Errorf("after %d commands: sent %v, %v", received, sent, err)
		}
	}
	fill(a.Forward, 3, 3)
	fill(a.ForwardReserved, 2, 5)
}

func TestReservedCommandPassesFullWriteBuffer(t *testing.T) {
	nc, _ := net.Pipe()
	c := newConn(t.Context(), nc, Identity{}, time.Second)
	put := func(cmd command) error { return c.writer.put(frameExecute, 1, MaxCommand, &cmd) }
	if err := put(command{Payload: make([]byte, maxPending)}); err != nil {
		t.Fatal(err)
	}
	if data, reserved := put(command{}), put(command{reserved: true}); !errors.Is(data, errFull) || reserved != nil {
		t.Errorf("a command: %v; a reserved one: %v", data, reserved)
	}
}

func TestConcurrentExecutionsAreLimited(t *testing.T) {
	d := newDirectory()
	var now, most atomic.Int64
	step := make(chan struct{})
	b := start(t, d, 2, &host{execute: func(context.Context, []byte) []byte {
		n := now.Add(1)
		most.Store(max(most.Load(), n))
		<-step
		now.Add(-1)
		return nil
	}}, func(c *Config) { c.Limits.Commands = 4 })
	a := start(t, d, 1, &host{})
	var callers sync.WaitGroup
	for range 40 {
		callers.Go(func() {
			if _, _, err := a.Forward(t.Context(), 2, nil); err != nil {
				t.Error(err)
			}
		})
	}
	eventually(t, "the server is full", func() bool { return b.Stats().CommandsReceived == 4 })
	for range 40 {
		step <- struct{}{}
	}
	callers.Wait()
	if most.Load() > 4 {
		t.Errorf("%d commands at a time, want at most 4", most.Load())
	}
}

func TestPeerNotReadingRepliesIsDisconnected(t *testing.T) {
	level.Alone(t)
	d := newDirectory()
	b := start(t, d, 2, &host{execute: func(context.Context, []byte) []byte { return make([]byte, 1<<20) }}, quick)
	c := rawHello(t, b.addr, hello{class: classCommands, from: identityOf(3), to: 2})
	request := mustFrame(t, frameExecute, 1, &command{Timeout: time.Minute})
	eventually(t, "the server gives up", func() bool {
		c.Write(request)
		return b.Stats().RefusedConnections == 1
	})
	eventually(t, "the connection is gone", func() bool { return b.Stats().Connections == 0 })
}

func TestHangingPeerTimesOut(t *testing.T) {
	level.Alone(t)
	d := newDirectory()
	arrived := make(chan struct{}, 1)
	d.set(3, rawServer(t, identityOf(3), func(nc net.Conn) {
		io.ReadFull(nc, make([]byte, frameHeader+commandHeader))
		signal(arrived)
		io.Copy(io.Discard, nc)
	}))
	a := start(t, d, 1, &host{}, func(c *Config) { c.Limits.Stall = 20 * time.Millisecond })
	longer := make(chan error, 1)
	go func() {
		_, _, err := a.Forward(t.Context(), 3, nil)
		longer <- err
	}()
	receive(t, "a command that may take long arrives", arrived)
	eventually(t, "another one is sent and its deadline passes", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, sent, err := a.Forward(ctx, 3, nil)
		return sent && errors.Is(err, context.DeadlineExceeded)
	})
	if err := receive(t, "the first caller is told", longer); !errors.Is(err, ErrConnectionLost) {
		t.Errorf("%v", err)
	}
}

func TestUnexpectedReplyClosesConnection(t *testing.T) {
	for name, reply := range map[string][]byte{
		"unknown call":   mustFrame(t, frameExecuted, 999, &result{}),
		"unknown status": rawFrame(frameExecuted, 0, []byte{77}),
		"no status":      rawFrame(frameExecuted, 0, nil),
		"another kind":   mustFrame(t, frameDelivered, 0, &delivered{}),
	} {
		t.Run(name, func(t *testing.T) {
			d := newDirectory()
			d.set(3, rawServer(t, identityOf(3), func(nc net.Conn) {
				io.ReadFull(nc, make([]byte, frameHeader+commandHeader))
				nc.Write(reply)
				io.Copy(io.Discard, nc)
			}))
			a := start(t, d, 1, &host{})
			if _, sent, err := a.Forward(t.Context(), 3, nil); !sent || !errors.Is(err, ErrConnectionLost) {
				t.Errorf("sent %v, %v", sent, err)
			}
		})
	}
}

// ErrStopped promises that nothing was done, but the peer may execute the command.
func TestSentCommandNeverFailsWithErrStopped(t *testing.T) {
	d := newDirectory()
	executing := make(chan struct{})
	start(t, d, 2, &host{execute: func(ctx context.Context, _ []byte) []byte {
		close(executing)
		<-ctx.Done()
		return nil
	}})
	a := start(t, d, 1, &host{})
	go func() {
		<-executing
		a.Close()
	}()
	if _, sent, err := a.Forward(t.Context(), 2, nil); !sent || !errors.Is(err, ErrConnectionLost) || errors.Is(err, node.ErrStopped) {
		t.Errorf("sent is %v, and the error %q; want a lost connection", sent, err)
	}
}

func TestAbandonedForwardsEnd(t *testing.T) {
	d := newDirectory()
	arrived, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	start(t, d, 2, &host{execute: func(_ context.Context, c []byte) []byte {
		if string(c) == "slow" {
			close(arrived)
			<-release
		}
		return c
	}})
	a := start(t, d, 1, &host{})
	go func() {
		<-arrived
		a.AbandonForwarded(2)
	}()
	if _, sent, err := a.Forward(t.Context(), 2, []byte("slow")); !sent || !errors.Is(err, ErrConnectionLost) {
		t.Errorf("a command that has arrived: sent %v, %v", sent, err)
	}
	if reply, _, err := a.Forward(t.Context(), 2, []byte("next")); err != nil || string(reply) != "next" {
		t.Errorf("the next command: %q, %v", reply, err)
	}
}
