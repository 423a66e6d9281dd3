package linearizability_test

import (
	"bytes"
	"compress/lzw"
	endian "encoding/binary"
	"hash/crc32"
	"net"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"balsa/gossip"
)

// Types of memberlist's messages. All others are from 0 (ping) to 13.
const (
	gossipCompound   = 7
	gossipCompressed = 9
	gossipEncrypted  = 10
	gossipChecksum   = 12
	gossipLabel      = 244
)

// sendToGossip sends a random message to the gossip port, over UDP or TCP.
func sendToGossip(f *foreignProcess) {
	message, overTCP := f.gossipMessage(0), f.coin()
	if f.trusted {
		message = encryptGossip(message, overTCP)
	}
	if f.rng.IntN(8) > 0 {
		label := gossip.DefaultCluster
		message = append(append([]byte{gossipLabel, byte(len(label))}, label...), message...)
	}
	if overTCP {
		f.send(f.to.Gossip, nil, message)
		return
	}
	c, err := net.Dial("udp", f.to.Gossip)
	if err != nil {
		f.to.t.Error(err)
		return
	}
	defer c.Close()
	_, _ = c.Write(message) // fails if the message is too long for a packet
}

// encryptGossip encrypts a message as memberlist does. Over TCP, its type and length precede it.
func encryptGossip(message []byte, overTCP bool) []byte {
	const version = 1
	nonce := make([]byte, secrets.gossip.NonceSize())
	encrypted := []byte{}
	if overTCP {
		length := 1 + len(nonce) + len(message) + secrets.gossip.Overhead()
		encrypted = endian.BigEndian.AppendUint32([]byte{gossipEncrypted}, uint32(length))
	}
	context := append(slices.Clone(encrypted), gossip.DefaultCluster...)
	encrypted = append(append(encrypted, version), nonce...)
	return secrets.gossip.Seal(encrypted, nonce, message, context)
}

// gossipMessage returns a random message in memberlist's format. Some messages contain others.
func (f *foreignProcess) gossipMessage(depth int) []byte {
	if kind := f.rng.IntN(20); depth < 3 {
		switch kind {
		case 0:
			return f.bytes(2000)
		case 1:
			parts, lengths := []byte{}, []byte{}
			for range f.rng.IntN(5) {
				part := f.gossipMessage(depth + 1)
				lengths, parts = endian.BigEndian.AppendUint16(lengths, uint16(len(part))), append(parts, part...)
			}
			return append(append([]byte{gossipCompound, byte(len(lengths) / 2)}, lengths...), parts...)
		case 2:
			part := f.gossipMessage(depth + 1)
			return append(endian.BigEndian.AppendUint32([]byte{gossipChecksum}, crc32.ChecksumIEEE(part)), part...)
		case 3:
			return append([]byte{gossipCompressed}, encodeGossip(map[string]any{"Algo": 0, "Buf": compress(f.gossipMessage(depth + 1))})...)
		case 4: // much larger after decompression
			zeros := make([]byte, 1<<f.rng.IntN(25))
			return append([]byte{gossipCompressed}, encodeGossip(map[string]any{"Algo": 0, "Buf": compress(zeros)})...)
		}
	}
	return append([]byte{byte(f.rng.IntN(14))}, f.gossipFields()...)
}

// gossipFields returns the fields of all types of messages, with random values. memberlist
// ignores those that a type does not have.
func (f *foreignProcess) gossipFields() []byte {
	name := func() string { return "foreign-" + string(f.bytes(10)) }
	address := func() []byte {
		id := f.id()
		return id[:4*f.rng.IntN(5)]
	}
	fields := map[string]any{
		"SeqNo": uint32(f.number()), "Incarnation": uint32(f.number()), "Nack": f.coin(), "Payload": f.bytes(100),
		"Node": name(), "From": name(), "Name": name(), "SourceNode": name(),
		"Addr": address(), "Target": address(), "SourceAddr": address(), "Port": uint16(f.number()), "SourcePort": uint16(f.number()),
		"Meta": f.bytes(600), "Vsn": []byte{1, 5, 2, 2, 5, 4}[:f.rng.IntN(7)], "State": f.rng.IntN(5),
		"Nodes": f.number(), "UserStateLen": f.number(), "UserMsgLen": f.number(), "Join": f.coin(),
	}
	for key := range fields {
		if f.rng.IntN(10) == 0 {
			delete(fields, key)
		}
	}
	// A push/pull message has the fields of each node after a header.
	encoded := encodeGossip(fields)
	return bytes.Repeat(encoded, 1+f.rng.IntN(3))
}

func encodeGossip(fields map[string]any) (encoded []byte) {
	codec.NewEncoderBytes(&encoded, &codec.MsgpackHandle{}).MustEncode(fields)
	return encoded
}

func compress(b []byte) []byte {
	var compressed bytes.Buffer
	w := lzw.NewWriter(&compressed, lzw.LSB, 8)
	_, _ = w.Write(b) // a bytes.Buffer returns no errors
	_ = w.Close()
	return compressed.Bytes()
}
