package gossip

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// stream is a connection that returns an error if the other side sends something that a node
// with the same gossip keys does not send. Each side sends one message. Before it, the dialling
// side sends the label, which is the name of the cluster.
type stream struct {
	net.Conn
	transport *transport
	dialled   string // the address, or "" if the connection was accepted
	network   *bufio.Reader
	parts     io.Reader // what memberlist reads
	close     func() error
	size      int64 // of the encrypted message, as counted by transport
	// text is the message, as far as it has been read and decrypted. Its last stateSize bytes are the LocalState.
	text      bytes.Buffer
	stateSize int
}

func (t *transport) newStream(c net.Conn, dialled string) *stream {
	accepted := dialled == ""
	s := &stream{Conn: c, transport: t, dialled: dialled, network: bufio.NewReader(c)}
	s.parts = &part{open: s.openMessage}
	if accepted {
		// The label is a part of its own. If the message is rejected after it, memberlist
		// answers with an error, from which the other node learns whether this one has a key.
		s.parts = io.MultiReader(&part{open: s.openLabel}, s.parts)
	}
	s.close = sync.OnceValue(func() error {
		err := c.Close()
		t.encrypted.Add(-s.size)
		if accepted {
			<-t.places
		} else if 0 < s.stateSize && s.stateSize < s.text.Len() {
			t.reportAnswer(dialled, s.text.Bytes()[s.text.Len()-s.stateSize:])
		}
		return err
	})
	return s
}

func (s *stream) Read(b []byte) (int, error) { return s.parts.Read(b) }

func (s *stream) Close() error { return s.close() }

// part is a reader that is opened by the first Read.
type part struct {
	open func() (io.Reader, error)
	io.Reader
}

func (p *part) Read(b []byte) (int, error) {
	if p.Reader == nil {
		r, err := p.open()
		if err != nil {
			return 0, err
		}
		p.Reader = r
	}
	return p.Reader.Read(b)
}

// errNotBalsa is returned to memberlist for a connection from a process that is not a
// balsa node.
var errNotBalsa = errors.New("it does not come from a balsa node")

func (s *stream) openLabel() (io.Reader, error) {
	b, err := s.network.Peek(2)
	if err != nil {
		return nil, err
	}
	if b[0] != messageLabel {
		return nil, errNotBalsa
	}
	return io.LimitReader(s.network, 2+int64(b[1])), nil
}

func (s *stream) openMessage() (io.Reader, error) {
	message, err := s.checkedMessage()
	if reason, ok := errors.AsType[keyError](err); ok {
		s.transport.reportKey(s.RemoteAddr(), reason)
	}
	return message, err
}

// checkedMessage returns the message as it was received, unless it is rejected.
func (s *stream) checkedMessage() (io.Reader, error) {
	b, err := s.network.Peek(1)
	if err != nil {
		return nil, err
	}
	hasKeys := len(s.transport.keys()) > 0
	if b[0] == messageEncrypted {
		if !hasKeys {
			return nil, errNeedsKey
		}
		return s.readEncrypted()
	}
	if s.stateSize, err = checkMessage(s.network); err != nil {
		return nil, err
	}
	if hasKeys {
		return nil, errNoKey
	}
	if s.dialled != "" {
		return io.TeeReader(s.network, &s.text), nil
	}
	return s.network, nil
}

const (
	// maxEncrypted is the maximum size of an encrypted message. It has room for as many nodes
	// as there may be, with the longest addresses.
	maxEncrypted = maxMembers << 10
	// maxAllEncrypted limits the sum over all connections. memberlist needs several times as
	// much while it decodes the messages.
	maxAllEncrypted = 4 * maxEncrypted
)

// errTooMuch is returned to memberlist, which tries again later.
var errTooMuch = errors.New("too much encrypted gossip arrives at the same time")

// readEncrypted reads a whole message, because only then can it be authenticated.
func (s *stream) readEncrypted() (io.Reader, error) {
	header, err := s.network.Peek(5) // the type and the size of the rest
	if err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(header[1:]))
	if size > maxEncrypted {
		return nil, errNotBalsa
	}
	s.size = size
	if s.transport.encrypted.Add(size) > maxAllEncrypted {
		return nil, errTooMuch
	}
	message := make([]byte, len(header)+int(size))
	if _, err := io.ReadFull(s.network, message); err != nil {
		return nil, err
	}
	header, rest := message[:5:5], message[5:]
	text, err := s.transport.keys().open(rest, append(header, s.transport.cluster...))
	if err != nil {
		return nil, err
	}
	s.text = *bytes.NewBuffer(text)
	s.stateSize, err = checkMessage(bufio.NewReader(bytes.NewReader(text)))
	return bytes.NewReader(message), err
}

// pushPullHeader is the beginning of memberlist's push/pull exchange.
type pushPullHeader struct{ Nodes, UserStateLen int }

// maxHeader is the length of the longest header. At least one node follows it, and has
// more bytes.
const maxHeader = 48

// checkMessage checks the beginning of a message that is not encrypted, without reading it.
// It returns the size of the LocalState at its end.
func checkMessage(r *bufio.Reader) (stateSize int, err error) {
	b, err := r.Peek(1)
	if err != nil {
		return 0, err
	}
	switch b[0] {
	case messagePing, messageAck, messageError:
		return 0, nil
	case messagePushPull:
	default:
		return 0, errNotBalsa
	}
	if b, err = r.Peek(1 + maxHeader); err != nil {
		return 0, err
	}
	var h pushPullHeader
	if err := codec.NewDecoderBytes(b[1:], new(codec.MsgpackHandle)).Decode(&h); err != nil {
		return 0, fmt.Errorf("%w: %w", errNotBalsa, err)
	}
	// memberlist remembers some nodes that this package has forgotten.
	if h.Nodes > 4*maxMembers || h.UserStateLen > maxMembers*256 {
		return 0, errNotBalsa
	}
	return h.UserStateLen, nil
}
