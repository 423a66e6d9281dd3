package kv

import (
	"encoding/binary"
	"errors"
	"fmt"

	"balsa/raft"
)

// MaxKey is the length of the longest key, in bytes. The minimum is one byte.
const MaxKey = 4096

// commandKind is the first byte of an encoded command. It also serves as a version: if
// the encoding or meaning of a kind changes, it gets a new number, and numbers are
// never reused. Members stop at a kind that they do not know, so a new one needs a higher
// [StateVersion].
type commandKind uint8

const (
	// Commands that write one key: see operations.go.
	commandPut              commandKind = 1
	commandDelete           commandKind = 2
	commandCompareAndSet    commandKind = 3
	commandCompareAndDelete commandKind = 4
	// Commands that manage sessions: see session.go.
	commandOpenSession  commandKind = 5
	commandCloseSession commandKind = 6
	commandAdvanceClock commandKind = 7
	// commandInSession precedes a write and contains its RequestID.
	commandInSession commandKind = 8
	// commandBatch begins a message with several commands, which a node forwards to the
	// leader. It is never in the log: see encodeMessage.
	commandBatch commandKind = 9
	// commandRaiseVersion allows commands with higher numbers in the log: see version.go.
	commandRaiseVersion commandKind = 10
	// commandTransaction compares and writes several keys: see transaction.go.
	commandTransaction commandKind = 11
	// Commands that make keys expire: see expiry.go. The last two precede a command that sets
	// a key.
	commandOpenExpiring commandKind = 12
	commandRenew        commandKind = 13
	commandOwned        commandKind = 14
	commandExpiring     commandKind = 15
	// commandAdvanceInTerm replaces commandAdvanceClock while there are sessions with a lifetime.
	commandAdvanceInTerm commandKind = 16
	// commandOpenFor opens a session that records its client: see session_owner.go.
	commandOpenFor commandKind = 17
)

// command is a decoded command of the state machine.
type command struct {
	kind commandKind
	key  []byte
	// expected is the revision that a comparing command requires. Zero means that the
	// key must not exist.
	expected raft.Index
	// value is the new value, or the argument of an update.
	value []byte
	// request identifies the command in a session, if it belongs to one. For
	// commandCloseSession and commandRenew, only the Session field is set.
	request RequestID
	// owner is the session that a key belongs to, or zero. The key is deleted with it.
	owner raft.Index
	// lifetime is that of the session that the command opens, or zero. If the command sets a
	// key, the session is for this key alone.
	lifetime milliseconds
	client   string // of commandOpenFor
	// elapsed is the time by which commandAdvanceClock and commandAdvanceInTerm advance the
	// replicated clock.
	elapsed milliseconds
	term    raft.Term // in which the leader has measured it; only of commandAdvanceInTerm
	raising raising   // of commandRaiseVersion
	// transaction is the content of commandTransaction.
	transaction *transaction
}

// errUnknownCommand is the error of the decoder. [Store] does not propose such a
// command, and [State.Apply] fails with this error if the log contains one.
var errUnknownCommand = errors.New("unknown command")

// isRequest reports whether commands of this kind write keys for a client. Only these can be requests of a session.
func (k commandKind) isRequest() bool { return k.writes() || k == commandTransaction }

// opens reports whether commands of this kind do nothing but open a session.
func (k commandKind) opens() bool {
	return k == commandOpenSession || k == commandOpenExpiring || k == commandOpenFor
}

// onlyFromLeader reports whether only the leader's own program proposes commands of this kind.
func (k commandKind) onlyFromLeader() bool {
	return k == commandRaiseVersion || k == commandAdvanceClock || k == commandAdvanceInTerm
}

// reads reports whether a command that writes a key always needs the key's current version. If not, putReads decides.
func (c command) reads() bool { return c.kind != commandPut || c.lifetime != 0 }

// version returns the state version that the command needs.
func (c command) version() StateVersion {
	if c.owner != 0 || c.lifetime != 0 {
		return max(commandOwned.version(), c.kind.version())
	}
	return c.kind.version()
}

// needsRoom reports whether the command may store more data.
func (c command) needsRoom() bool {
	return c.kind.sets() || c.kind == commandTransaction && c.transaction.sets()
}

// idempotent reports whether the command may safely be sent again, even if an earlier
// copy took effect.
func (c command) idempotent() bool {
	return c.request != (RequestID{}) || c.kind.opens()
}

// commandOverhead is the maximum size of an encoded command without its key and value,
// in bytes.
const commandOverhead = requestSize + ownedSize + 1 + 2 + 8

// requestSize is the length of the prefix that a command in a session has.
const requestSize = 1 + 8 + 8

// ownedSize and expiringSize are the lengths of the prefixes of a command that sets an expiring
// key.
const (
	ownedSize    = 1 + 8
	expiringSize = 1 + 4
)

// encode returns the binary form of the command, integers little-endian:
//
//	kind      1
//	key size  2
//	key
//	expected  8   only for kinds that compare
//	value         the rest, only for kinds that set
//
// A command in a session has this prefix:
//
//	commandInSession  1
//	session           8
//	serial            8
//
// A command that sets an expiring key has one of these prefixes, after the one above:
//
//	commandOwned     1      commandExpiring  1
//	session          8      lifetime in ms   4
//
// The other commands have their own layouts. A transaction is the kind and what
// transaction.append describes. Opening a session is the kind and, if it has a lifetime, the
// milliseconds (4 bytes). commandOpenFor always has these, and then the name of the client.
// Closing or renewing one is the kind and the session (8 bytes). Advancing the clock is
// the kind, the elapsed milliseconds (4 bytes) and, for commandAdvanceInTerm, the term (8
// bytes). Raising the version is the kind, the
// version (4 bytes) and the index of a configuration (8 bytes).
func (c command) encode() []byte {
	size := c.writeSize()
	if c.kind == commandTransaction {
		size = 1 + c.transaction.size()
	}
	b := make([]byte, 0, requestSize+size)
	switch c.kind {
	case commandOpenSession:
		return append(b, byte(c.kind))
	case commandOpenExpiring, commandOpenFor:
		return append(binary.LittleEndian.AppendUint32(append(b, byte(c.kind)), uint32(c.lifetime)), c.client...)
	case commandCloseSession, commandRenew:
		return binary.LittleEndian.AppendUint64(append(b, byte(c.kind)), c.request.Session)
	case commandAdvanceClock:
		return binary.LittleEndian.AppendUint32(append(b, byte(c.kind)), uint32(c.elapsed))
	case commandAdvanceInTerm:
		b = binary.LittleEndian.AppendUint32(append(b, byte(c.kind)), uint32(c.elapsed))
		return binary.LittleEndian.AppendUint64(b, uint64(c.term))
	case commandRaiseVersion:
		b = binary.LittleEndian.AppendUint32(append(b, byte(c.kind)), uint32(c.raising.to))
		return binary.LittleEndian.AppendUint64(b, uint64(c.raising.configuration))
	}
	if c.request != (RequestID{}) {
		b = append(b, byte(commandInSession))
		b = binary.LittleEndian.AppendUint64(b, c.request.Session)
		b = binary.LittleEndian.AppendUint64(b, c.request.Serial)
	}
	if c.kind == commandTransaction {
		return c.transaction.append(append(b, byte(c.kind)))
	}
	return c.appendWrite(b)
}

// writeSize returns the length of what appendWrite appends.
func (c command) writeSize() int {
	size := 1 + 2 + len(c.key) + len(c.value)
	if c.kind.compares() {
		size += 8
	}
	if c.owner != 0 {
		size += ownedSize
	} else if c.lifetime != 0 {
		size += expiringSize
	}
	return size
}

// appendWrite appends the binary form of a command that writes a key.
func (c command) appendWrite(b []byte) []byte {
	switch {
	case c.owner != 0:
		b = binary.LittleEndian.AppendUint64(append(b, byte(commandOwned)), uint64(c.owner))
	case c.lifetime != 0:
		b = binary.LittleEndian.AppendUint32(append(b, byte(commandExpiring)), uint32(c.lifetime))
	}
	b = append(b, byte(c.kind))
	b = binary.LittleEndian.AppendUint16(b, uint16(len(c.key)))
	b = append(b, c.key...)
	if c.kind.compares() {
		b = binary.LittleEndian.AppendUint64(b, uint64(c.expected))
	}
	return append(b, c.value...)
}

// decodeCommand is the inverse of encode. Key and value alias b. It accepts exactly
// what encode produces for keys of valid length, and does not allocate for a write. Its
// limits are constants, not settings, because all replicas must decide alike about the
// same bytes.
func decodeCommand(b []byte) (command, error) {
	if len(b) == 0 {
		return command{}, fmt.Errorf("%w: empty", errUnknownCommand)
	}
	switch kind := commandKind(b[0]); {
	case kind.isRequest(), kind == commandOwned, kind == commandExpiring:
		return decodeRequest(b)
	case kind == commandInSession && len(b) > requestSize:
		request := RequestID{Session: binary.LittleEndian.Uint64(b[1:]), Serial: binary.LittleEndian.Uint64(b[9:])}
		if request == (RequestID{}) {
			return command{}, fmt.Errorf("%w: request without a session", errUnknownCommand)
		}
		c, err := decodeRequest(b[requestSize:])
		if err == nil {
			c.request = request
		}
		return c, err
	case kind == commandOpenSession && len(b) == 1:
		return command{kind: kind}, nil
	case kind == commandOpenExpiring && len(b) == 1+4 && binary.LittleEndian.Uint32(b[1:]) != 0:
		return command{kind: kind, lifetime: milliseconds(binary.LittleEndian.Uint32(b[1:]))}, nil
	case kind == commandOpenFor && len(b) > 1+4 && len(b) <= 1+4+maxClientName:
		return command{kind: kind, lifetime: milliseconds(binary.LittleEndian.Uint32(b[1:])), client: string(b[1+4:])}, nil
	case (kind == commandCloseSession || kind == commandRenew) && len(b) == 1+8:
		return command{kind: kind, request: RequestID{Session: binary.LittleEndian.Uint64(b[1:])}}, nil
	case kind == commandAdvanceClock && len(b) == 1+4:
		return command{kind: kind, elapsed: milliseconds(binary.LittleEndian.Uint32(b[1:]))}, nil
	case kind == commandAdvanceInTerm && len(b) == 1+4+8:
		return command{kind: kind, elapsed: milliseconds(binary.LittleEndian.Uint32(b[1:])), term: raft.Term(binary.LittleEndian.Uint64(b[5:]))}, nil
	case kind == commandRaiseVersion && len(b) == 1+4+8:
		return command{kind: kind, raising: raising{
			to: StateVersion(binary.LittleEndian.Uint32(b[1:])), configuration: raft.Index(binary.LittleEndian.Uint64(b[5:])),
		}}, nil
	}
	return command{}, fmt.Errorf("%w: kind %d, %d bytes", errUnknownCommand, b[0], len(b))
}

// decodeRequest decodes a command that can be a request of a session.
func decodeRequest(b []byte) (command, error) {
	if commandKind(b[0]) != commandTransaction {
		return decodeWrite(b)
	}
	t, err := decodeTransaction(b[1:])
	if err != nil {
		return command{}, err
	}
	return command{kind: commandTransaction, transaction: t}, nil
}

// decodeWrite decodes a command that writes a key, with the prefix of an expiring one.
func decodeWrite(b []byte) (command, error) {
	var owner raft.Index
	var lifetime milliseconds
	switch {
	case len(b) > ownedSize && commandKind(b[0]) == commandOwned:
		owner, b = raft.Index(binary.LittleEndian.Uint64(b[1:])), b[ownedSize:]
	case len(b) > expiringSize && commandKind(b[0]) == commandExpiring:
		lifetime, b = milliseconds(binary.LittleEndian.Uint32(b[1:])), b[expiringSize:]
	default:
		return decodePlainWrite(b)
	}
	c, err := decodePlainWrite(b)
	if err != nil {
		return command{}, err
	}
	if !c.kind.sets() || owner == 0 && lifetime == 0 {
		return command{}, fmt.Errorf("%w: kind %d cannot expire, or has no session", errUnknownCommand, c.kind)
	}
	c.owner, c.lifetime = owner, lifetime
	return c, nil
}

func decodePlainWrite(b []byte) (command, error) {
	if len(b) < 3 {
		return command{}, fmt.Errorf("%w: %d bytes", errUnknownCommand, len(b))
	}
	c := command{kind: commandKind(b[0])}
	if !c.kind.writes() {
		return command{}, fmt.Errorf("%w: kind %d", errUnknownCommand, c.kind)
	}
	size := int(binary.LittleEndian.Uint16(b[1:]))
	rest := b[3:]
	if size == 0 || size > MaxKey || size > len(rest) {
		return command{}, fmt.Errorf("%w: key size %d, with %d bytes left", errUnknownCommand, size, len(rest))
	}
	c.key, rest = rest[:size:size], rest[size:]
	if c.kind.compares() {
		if len(rest) < 8 {
			return command{}, fmt.Errorf("%w: the expected revision is truncated", errUnknownCommand)
		}
		c.expected, rest = raft.Index(binary.LittleEndian.Uint64(rest)), rest[8:]
	}
	if c.kind.sets() {
		c.value = rest
	} else if len(rest) > 0 {
		return command{}, fmt.Errorf("%w: %d extra bytes at the end", errUnknownCommand, len(rest))
	}
	return c, nil
}

// skipPrefixes returns an encoded command from its kind on. It lets a caller look at a command without decoding it,
// and checks nothing else: a malformed command is never applied.
func skipPrefixes(encoded []byte) []byte {
	if kindOf(encoded) == commandInSession && len(encoded) > requestSize {
		encoded = encoded[requestSize:]
	}
	switch kind := kindOf(encoded); {
	case kind == commandOwned && len(encoded) > ownedSize:
		return encoded[ownedSize:]
	case kind == commandExpiring && len(encoded) > expiringSize:
		return encoded[expiringSize:]
	}
	return encoded
}

// kindOf returns the first byte of an encoded command, or zero if it is empty.
func kindOf(encoded []byte) commandKind {
	if len(encoded) == 0 {
		return 0
	}
	return commandKind(encoded[0])
}
