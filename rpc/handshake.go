package rpc

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"time"

	"balsa/raft"
)

// The dialling side starts with a hello of fixed size. All integers are little-endian:
//
//	0   magic     4   "BLSA"
//	4   version   2
//	6   class     1
//	7   cluster  16   of the dialling node, zero if it has none yet
//	23  from      8   the dialling node
//	31  instance 16   of the dialling node
//	47  to        8   the node it wants to reach, zero for any
//	55  checksum  4   CRC-32C of everything before
//
// The accepting side answers:
//
//	0   magic     4
//	4   version   2
//	6   code      1   0 for accepted, otherwise a RefusalCode
//	7   cluster  16   of the accepting node
//	23  node      8
//	31  instance 16
//	47  length    2   of the message, at most 512
//	49  message
//	    checksum  4   CRC-32C of everything before
//
// The first six bytes of both, and the layout of the answer, must never change: this
// allows nodes with different protocol versions to report the mismatch.
const (
	protocolVersion = 2
	prefixSize      = 6
	helloSize       = 59
	answerSize      = 49 // without message and checksum
	checksumSize    = 4
)

var (
	magic      = [4]byte{'B', 'L', 'S', 'A'}
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// hello is the first message of the dialling side.
type hello struct {
	class class
	from  Identity
	to    raft.NodeID
}

func (h hello) encode() []byte {
	b := make([]byte, 0, helloSize)
	b = appendPrefix(b)
	b = append(b, byte(h.class))
	b = h.from.appendTo(b)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.to))
	return appendChecksum(b)
}

// decodeHello decodes a hello whose prefix has been checked.
func decodeHello(b []byte) (hello, *Refusal) {
	if len(b) != helloSize || !checksumMatches(b) {
		return hello{}, refuse(Malformed, "the hello is damaged; if this repeats, look for a faulty network device or proxy")
	}
	h := hello{
		class: class(b[6]),
		from:  decodeIdentity(b[7:]),
		to:    raft.NodeID(binary.LittleEndian.Uint64(b[47:])),
	}
	if h.from.Node == raft.None || h.from.Instance == (raft.InstanceID{}) {
		// Raft would take a node without an instance ID for any member with its node ID.
		return hello{}, refuse(Malformed, "the hello does not identify the node; run the same version of balsa on both")
	}
	return h, nil
}

// answer is what the accepting side says.
type answer struct {
	code    RefusalCode
	from    Identity
	message string
}

func (a answer) encode() []byte {
	message := truncate(a.message)
	b := make([]byte, 0, answerSize+len(message)+checksumSize)
	b = appendPrefix(b)
	b = append(b, byte(a.code))
	b = a.from.appendTo(b)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(message)))
	b = append(b, message...)
	return appendChecksum(b)
}

// readAnswer reads the answer to a hello. The error is a [*Refusal] if the other side
// is not a healthy balsa node, and an I/O error otherwise.
func readAnswer(r io.Reader) (answer, error) {
	buf := make([]byte, answerSize+maxRefusalMessage+checksumSize)
	if _, err := io.ReadFull(r, buf[:prefixSize]); err != nil {
		return answer{}, err
	}
	if [4]byte(buf) != magic {
		return answer{}, refuse(NotBalsa, "this address is not the rpc port of a balsa node; check the address")
	}
	if _, err := io.ReadFull(r, buf[prefixSize:answerSize]); err != nil {
		return answer{}, err
	}
	length := int(binary.LittleEndian.Uint16(buf[47:]))
	if length > maxRefusalMessage {
		return answer{}, refuse(Malformed, "the answer to the hello claims a message of %d bytes; run the same version of balsa on both nodes", length)
	}
	buf = buf[:answerSize+length+checksumSize]
	if _, err := io.ReadFull(r, buf[answerSize:]); err != nil {
		return answer{}, err
	}
	if !checksumMatches(buf) {
		return answer{}, refuse(Malformed, "the answer to the hello is damaged; if this repeats, look for a faulty network device or proxy")
	}
	return answer{
		code:    RefusalCode(buf[6]),
		from:    decodeIdentity(buf[7:]),
		message: printable(buf[answerSize : answerSize+length]),
	}, nil
}

func appendPrefix(b []byte) []byte {
	return binary.LittleEndian.AppendUint16(append(b, magic[:]...), protocolVersion)
}

func (id Identity) appendTo(b []byte) []byte {
	b = append(b, id.Cluster[:]...)
	b = binary.LittleEndian.AppendUint64(b, uint64(id.Node))
	return append(b, id.Instance[:]...)
}

func decodeIdentity(b []byte) Identity {
	return Identity{
		Cluster:  [16]byte(b[:16]),
		Node:     raft.NodeID(binary.LittleEndian.Uint64(b[16:])),
		Instance: raft.InstanceID(b[24:40]),
	}
}

func appendChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func checksumMatches(b []byte) bool {
	body := b[:len(b)-checksumSize]
	return crc32.Checksum(body, castagnoli) == binary.LittleEndian.Uint32(b[len(body):])
}

// dialHandshake performs the handshake on the dialling side, within the deadline of
// ctx. If both sides accept each other, it returns the connection to use from now on, and the
// identity of the peer.
func (t *Transport) dialHandshake(ctx context.Context, tcp net.Conn, c class, to raft.NodeID) (*conn, Identity, error) {
	interrupt := context.AfterFunc(ctx, func() { tcp.SetDeadline(time.Unix(1, 0)) })
	self := t.identity()
	nc, err := t.secure(tcp, tls.Client)
	var a answer
	began := time.Now()
	if err == nil {
		a, err = exchangeHello(nc, hello{class: c, from: self, to: to})
	}
	if !interrupt() {
		return nil, Identity{}, ctx.Err()
	}
	if err != nil {
		return nil, Identity{}, explainTLS(err) // in TLS 1.3, a rejected client learns of it here
	}
	if r := checkCertificate(nc, a.from.Node); r != nil {
		t.rejectAccepted(nc, r)
		return nil, Identity{}, r
	}
	if a.code != accepted {
		return nil, a.from, &Refusal{Code: a.code, Message: a.message, Peer: a.from}
	}
	if c == classReport && a.from.Cluster == ([16]byte{}) {
		c = classQuestion // the other side, which wants to join, has accepted this member
	}
	r := t.checkHello(hello{class: c, from: a.from, to: self.Node}, self)
	if r == nil && to != raft.None && a.from.Node != to {
		r = refuse(WrongNode, "node %s answered at the address of node %s; check the addresses of both", a.from.Node, to)
	}
	if r != nil {
		r.Peer = a.from
		t.rejectAccepted(nc, r)
		return nil, a.from, r
	}
	connection := newConn(t.ctx, nc, a.from, t.limits.stallTimeout(c))
	connection.roundTrip = time.Since(began)
	connection.unused.Store(true)
	return connection, a.from, nil
}

func exchangeHello(nc net.Conn, h hello) (answer, error) {
	if _, err := nc.Write(h.encode()); err != nil {
		return answer{}, err
	}
	a, err := readAnswer(nc)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return answer{}, errors.New("the peer closed the connection during the handshake")
	}
	return a, err
}

// receiveHello reads the hello on the accepting side. A [*Refusal] should be sent to
// the peer; after any other error the connection is unusable.
func receiveHello(r io.Reader) (hello, error) {
	buf := make([]byte, helloSize)
	if _, err := io.ReadFull(r, buf[:prefixSize]); err != nil {
		return hello{}, fmt.Errorf("no hello received: %w", err)
	}
	if refusal := checkMagic([recordHeader]byte(buf)); refusal != nil {
		return hello{}, refusal
	}
	if v := binary.LittleEndian.Uint16(buf[4:]); v != protocolVersion {
		return hello{}, refuse(WrongVersion, "this node uses protocol version %d, the other one %d; run the same version of balsa on both", protocolVersion, v)
	}
	if _, err := io.ReadFull(r, buf[prefixSize:]); err != nil {
		return hello{}, fmt.Errorf("incomplete hello: %w", err)
	}
	h, refusal := decodeHello(buf)
	if refusal != nil {
		return hello{}, refusal
	}
	return h, nil
}

// recordHeader is how many bytes a [tls.RecordHeaderError] contains.
const recordHeader = 5

// checkMagic returns a refusal if the first bytes of a connection are not those of a hello.
func checkMagic(first [recordHeader]byte) *Refusal {
	const tlsHandshake, tlsVersion = 22, 3
	switch {
	case [4]byte(first[:]) == magic:
		return nil
	case first[0] == tlsHandshake && first[1] == tlsVersion:
		return refuse(WrongCertificate, "this node does not use TLS, and the node that connects to it does; give this one its certificates, too")
	}
	return refuse(NotBalsa, "this is balsa's rpc port, which is only for other nodes; clients must use the API port")
}

// checkHello returns a refusal if this node must not communicate with the node that
// sent a hello, and nil otherwise. The dialling side uses it, too, by treating the
// answer as a hello in the other direction.
func (t *Transport) checkHello(h hello, self Identity) *Refusal {
	if _, known := protocolOf(h.class); !known {
		return refuse(WrongVersion, "this node does not support connections of %s; run the same version of balsa on both", h.class)
	}
	switch {
	case h.from.Instance == self.Instance && h.from.Node == self.Node:
		return refuse(SelfConnection, "node %s has connected to itself; configure the addresses of the other nodes", self.Node)
	case h.from.Node == self.Node:
		return refuse(DuplicateID, "two nodes run with ID %s; give each its own", self.Node)
	case h.to != raft.None && h.to != self.Node:
		return refuse(WrongNode, "this is node %s, not node %s; check the addresses of both", self.Node, h.to)
	}
	noCluster := [16]byte{}
	switch {
	case h.class == classQuestion && (self.Cluster == noCluster || h.from.Cluster == noCluster):
		return nil
	case h.class == classReport && self.Cluster == noCluster && h.from.Cluster != noCluster:
		return nil // a member asks this node before its cluster adds it
	case self.Cluster == noCluster || h.from.Cluster == noCluster:
		r := refuse(WrongCluster, "node %s belongs to %s and node %s to %s; if one of them is joining, this resolves itself in a moment",
			self.Node, clusterName(self.Cluster), h.from.Node, clusterName(h.from.Cluster))
		r.joining = true
		return r
	case h.from.Cluster != self.Cluster:
		return refuse(WrongCluster, "node %s belongs to %s and node %s to %s; if one has created its cluster by mistake, start it with its old data, or set its data directory aside and let it join the other cluster",
			self.Node, clusterName(self.Cluster), h.from.Node, clusterName(h.from.Cluster))
	case h.class == classQuestion:
		return nil
	}
	return t.checkAdmission(h.from)
}

// checkAdmission returns the refusal of [Config.Admit], or nil.
func (t *Transport) checkAdmission(peer Identity) *Refusal {
	if t.config.Admit == nil {
		return nil
	}
	if err := t.config.Admit(peer); err != nil {
		return asRefusal(err)
	}
	return nil
}
