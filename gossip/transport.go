package gossip

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// transport is a memberlist transport that accepts only what balsa nodes send. Any process
// that can reach the gossip port can send something else, by mistake, and memberlist would
// then need much memory or time:
//
//   - It decompresses messages, each to up to 40 MiB. balsa does not compress.
//   - It allocates memory for as many nodes as the header of a push/pull exchange
//     announces.
//   - It serves any number of connections. If gossip is encrypted, it reads up to 20 MiB
//     from each before it can check the key.
//   - If an address in a message is not an IP address, it asks the name service for it,
//     and all gossip waits.
//
// Encrypted messages are decrypted twice, here and by memberlist: a node that has the key may
// be under the control of an attacker, who can send all of this as well.
type transport struct {
	memberlist.Transport
	cluster string
	keys    func() keyring // empty if gossip is not encrypted
	// reportKey is called for each connection to a node that has other keys.
	reportKey func(remote net.Addr, err keyError)
	// reportAnswer receives the LocalState of the node that has answered at an address.
	reportAnswer func(addr string, state []byte)
	packets      chan *memberlist.Packet
	streams      chan net.Conn
	// places has a value for each open incoming connection.
	places chan struct{}
	// encrypted is the size of the encrypted messages of all open connections, in bytes.
	encrypted atomic.Int64

	end context.CancelFunc
	wg  sync.WaitGroup
}

// maxStreams limits the incoming connections. Further ones wait in the kernel's queue.
const maxStreams = 64

func newTransport(network memberlist.Transport, cluster string, keys func() keyring, reportKey func(net.Addr, keyError)) *transport {
	t := &transport{
		Transport: network, cluster: cluster, keys: keys, reportKey: reportKey,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn),
		places: make(chan struct{}, maxStreams),
	}
	ctx, end := context.WithCancel(context.Background())
	t.end = end
	t.wg.Go(func() { t.receivePackets(ctx.Done()) })
	t.wg.Go(func() { t.receiveStreams(ctx.Done()) })
	return t
}

func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

func (t *transport) receivePackets(end <-chan struct{}) {
	for {
		select {
		case p := <-t.Transport.PacketCh():
			if !t.isPacketAccepted(p.Buf) {
				continue
			}
			// The buffer has room for the longest possible packet, and the messages in it
			// may wait in a long queue.
			p.Buf = slices.Clone(p.Buf)
			select {
			case t.packets <- p:
			case <-end:
				return
			}
		case <-end:
			return
		}
	}
}

func (t *transport) receiveStreams(end <-chan struct{}) {
	for {
		select {
		case t.places <- struct{}{}:
		case <-end:
			return
		}
		select {
		case c := <-t.Transport.StreamCh():
			s := t.newStream(c, "")
			select {
			case t.streams <- s:
			case <-end:
				s.Close()
				return
			}
		case <-end:
			return
		}
	}
}

// Shutdown closes the port. Both goroutines must run until then: the transport waits
// until what it has received is taken.
func (t *transport) Shutdown() error {
	err := t.Transport.Shutdown()
	t.end()
	t.wg.Wait()
	return err
}

func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	if _, err := netip.ParseAddrPort(addr); err != nil {
		return time.Time{}, err
	}
	return t.Transport.WriteTo(b, addr)
}

func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	if _, err := netip.ParseAddrPort(addr); err != nil {
		return nil, err
	}
	c, err := t.Transport.DialTimeout(addr, timeout)
	if err != nil {
		return nil, err
	}
	return t.newStream(c, addr), nil
}

// The types of memberlist's messages, which it does not export.
const (
	messagePing         = 0
	messageIndirectPing = 1
	messageAck          = 2
	messageSuspect      = 3
	messageAlive        = 4
	messageDead         = 5
	messagePushPull     = 6
	messageCompound     = 7
	messageEncrypted    = 10
	messageNack         = 11
	messageChecksum     = 12
	messageError        = 13
	messageLabel        = 244
)

// isPacketAccepted reports whether nodes with the same gossip keys send packets like this one.
func (t *transport) isPacketAccepted(b []byte) bool {
	b, label, err := memberlist.RemoveLabelHeaderFromPacket(b)
	if err == nil && len(t.keys()) > 0 {
		b, err = t.keys().open(b, []byte(label))
	}
	if err != nil {
		return false
	}
	if len(b) > 5 && b[0] == messageChecksum {
		b = b[5:]
	}
	if len(b) < 2 || b[0] != messageCompound {
		return isMessageAccepted(b)
	}
	// The number of messages, their lengths, and the messages.
	lengths, messages := b[2:], b[2:]
	for range b[1] {
		if len(messages) < 2 {
			return false
		}
		messages = messages[2:]
	}
	for range b[1] {
		n := int(lengths[0])<<8 | int(lengths[1])
		if len(messages) < n || !isMessageAccepted(messages[:n]) {
			return false
		}
		lengths, messages = lengths[2:], messages[n:]
	}
	return true
}

func isMessageAccepted(b []byte) bool {
	if len(b) == 0 {
		return false
	}
	switch b[0] {
	case messagePing, messageIndirectPing, messageAck, messageNack, messageSuspect, messageAlive, messageDead:
		return true
	}
	return false
}
