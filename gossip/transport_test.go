package gossip

import (
	"bufio"
	"bytes"
	"io"
	"log"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// A compressed packet of a few KiB can need 40 MiB of memory. balsa sends none, so a process that
// does is not a balsa node.
func TestCompressedMessagesAreDropped(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		a := n.start(t, testConfig(t, 1))
		c := testConfig(t, 2)
		d := delegate{view: newView(newRun("n2"), c.meta())}
		mc := c.Timing.profile()
		mc.EnableCompression = true
		mc.Name, mc.Label, mc.Transport = d.view.run, DefaultCluster, n.Listen(c.Bind)
		mc.Delegate, mc.Logger = d, log.New(io.Discard, "", 0)
		compressing, err := memberlist.Create(mc)
		if err != nil {
			t.Fatal(err)
		}
		defer compressing.Shutdown()
		if _, err := compressing.Join([]string{"10.0.0.1:7000"}); err == nil {
			t.Error("it joined over a stream")
		}
		pass(time.Minute)
		if got := a.Members(); len(got) != 1 {
			t.Errorf("members: %+v", got)
		}
	})
}

func unencrypted() *transport { return &transport{keys: func() keyring { return nil }} }

func TestOnlyKnownPacketsAreAccepted(t *testing.T) {
	isPacketAccepted := unencrypted().isPacketAccepted
	ping, compressed := []byte{messagePing, 1, 2}, []byte{9, 1, 2}
	compound := func(messages ...[]byte) []byte {
		b := []byte{messageCompound, byte(len(messages))}
		for _, m := range messages {
			b = append(b, 0, byte(len(m)))
		}
		return append(b, bytes.Join(messages, nil)...)
	}
	checksum := func(b []byte) []byte { return append([]byte{messageChecksum, 1, 2, 3, 4}, b...) }
	label := func(b []byte) []byte { return append([]byte{messageLabel, 2, 'a', 'b'}, b...) }
	for _, b := range [][]byte{ping, compound(ping, ping), checksum(ping), label(checksum(compound(ping)))} {
		if !isPacketAccepted(b) {
			t.Errorf("%v is rejected", b)
		}
	}
	for _, b := range [][]byte{
		nil, compressed, compound(ping, compressed), checksum(compressed), label(compressed), label(compound(compressed)),
		compound(compound(ping)), compound(ping)[:4], compound(ping)[:3], {messageCompound}, {messageLabel}, {messagePushPull}, []byte("GET / HTTP/1.1"),
	} {
		if isPacketAccepted(b) {
			t.Errorf("%v is accepted", b)
		}
	}
}

func FuzzPacket(f *testing.F) {
	f.Add([]byte{messageLabel, 1, 'a', messageCompound, 1, 0, 1, messagePing})
	f.Fuzz(func(t *testing.T, b []byte) {
		if unencrypted().isPacketAccepted(b) && bytes.IndexByte(b, messageLabel) != 0 && slices.Contains([]byte{8, 9, 10}, b[0]) {
			t.Errorf("%v is accepted", b)
		}
	})
}

// memberlist allocates memory for the number of nodes that the header announces.
func TestStreamsWithHugeHeadersAreRejected(t *testing.T) {
	for _, c := range []struct {
		nodes, state int
		ok           bool
	}{{3, 100, true}, {maxMembers, 0, true}, {1 << 20, 0, false}, {1, 20 << 20, false}, {1 << 62, 0, false}} {
		stream := []byte{messagePushPull}
		var header []byte
		codec.NewEncoderBytes(&header, new(codec.MsgpackHandle)).MustEncode(struct {
			Nodes, UserStateLen int
			Join                bool
		}{c.nodes, c.state, true})
		stream = append(append(stream, header...), make([]byte, 100)...)
		if _, err := checkMessage(bufio.NewReader(bytes.NewReader(stream))); (err == nil) != c.ok {
			t.Errorf("%d nodes, %d bytes of state: %v", c.nodes, c.state, err)
		}
	}
}

func TestConnectionsAreLimited(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		n.start(t, testConfig(t, 1))
		other := n.Listen("10.0.0.2:7000")
		var accepted atomic.Int64
		var dials sync.WaitGroup
		for range 10 * maxStreams {
			dials.Go(func() {
				if c, err := other.DialTimeout("10.0.0.1:7000", time.Second); err == nil {
					t.Cleanup(func() { c.Close() })
					accepted.Add(1)
				}
			})
		}
		dials.Wait()
		if open := accepted.Load(); open > maxStreams {
			t.Errorf("%d silent connections are open", open)
		}
		g := n.start(t, testConfig(t, 3))
		await(t, g, "server 1 after the silent connections have ended", func() bool { return count(g, StatusAlive) == 2 })
	})
}

// memberlist would ask the name service for an address that is not valid, and all gossip would
// wait for the answer.
func TestInvalidAddressesAreNotLookedUp(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		port := newTransport(n.Listen("10.0.0.1:7000"), DefaultCluster, func() keyring { return nil }, nil)
		defer port.Shutdown()
		for _, addr := range []string{"?0102:7000", "<nil>:7000", "node.example:7000"} {
			if _, err := port.WriteTo([]byte{messagePing}, addr); err == nil {
				t.Errorf("sent to %s", addr)
			}
			if _, err := port.DialTimeout(addr, time.Second); err == nil {
				t.Errorf("connected to %s", addr)
			}
		}
		if _, err := port.WriteTo([]byte{messagePing}, "10.0.0.2:7000"); err != nil {
			t.Error(err)
		}
	})
}
