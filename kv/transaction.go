package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// Limits of a transaction. They are constants, because all replicas must decide alike about
// the same entry.
const (
	// MaxTxnSteps is the largest number of comparisons and operations in a [Txn].
	MaxTxnSteps = 1000
	// MaxTxnBytes limits the total length of the keys and values in a [Txn], including about
	// ten bytes for each comparison and operation.
	MaxTxnBytes = 4 << 20
)

// Txn is a transaction, for [Write.Txn]. It carries out all writes in Then if all comparisons hold, and those in Else
// otherwise. No other write happens in between, and readers see all of the writes or none. If a comparison fails and
// Else is empty, it writes nothing and fails with a [*ConflictError] for that comparison. A transaction without writes
// only compares.
//
// Each branch may contain a key only once; otherwise the error is [ErrKeyRepeated]. The deletion of a key that does
// not exist has no effect.
type Txn struct {
	If         []Condition
	Then, Else []Op
}

// Condition is a comparison in a [Txn]. It holds if the key has the given revision, where 0
// means that the key does not exist.
type Condition struct {
	Key      []byte
	Revision uint64
}

// Op is a write in a [Txn]. It deletes the key, or sets it to the value.
type Op struct {
	Key    []byte
	Delete bool
	Value  []byte
	// Session is like that of a [Write]. If it has ended, nothing is written, and the error is [ErrSessionEnded].
	Session uint64
}

// checkTxn validates a transaction, and converts it.
func (s *Store) checkTxn(t *Txn) (*transaction, error) {
	if n := len(t.If) + len(t.Then) + len(t.Else); n > MaxTxnSteps {
		return nil, fmt.Errorf("the transaction is %w: it has %d comparisons and operations, the maximum is %d", raft.ErrTooLarge, n, MaxTxnSteps)
	}
	checked := new(transaction)
	for _, c := range t.If {
		if err := checkKey(c.Key); err != nil {
			return nil, err
		}
		checked.conditions = append(checked.conditions, condition{c.Key, raft.Index(c.Revision)})
	}
	var err error
	if checked.then, err = s.checkBranch(t.Then); err != nil {
		return nil, err
	}
	if checked.otherwise, err = s.checkBranch(t.Else); err != nil {
		return nil, err
	}
	return checked, raft.CheckSize("the transaction", checked.size(), MaxTxnBytes)
}

// checkBranch validates one list of writes, and sorts it by key.
func (s *Store) checkBranch(ops []Op) ([]command, error) {
	writes := make([]command, len(ops))
	for i, op := range ops {
		writes[i] = command{kind: commandPut, key: op.Key, value: op.Value, owner: raft.Index(op.Session)}
		if op.Delete {
			writes[i] = command{kind: commandDelete, key: op.Key}
		}
		if err := s.checkWrite(writes[i]); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(writes, func(a, b command) int { return bytes.Compare(a.key, b.key) })
	for i := 1; i < len(writes); i++ {
		if bytes.Equal(writes[i-1].key, writes[i].key) {
			return nil, fmt.Errorf("%w: %.60q", ErrKeyRepeated, writes[i].key)
		}
	}
	return writes, nil
}

// transaction is the content of commandTransaction.
type transaction struct {
	conditions []condition
	// then and otherwise are the writes, in ascending order of their keys. No key occurs twice,
	// so that they do not depend on each other.
	then, otherwise []command
}

type condition struct {
	key      []byte
	revision raft.Index
}

// sets reports whether the transaction may set a key.
func (t *transaction) sets() bool {
	set := func(c command) bool { return c.kind.sets() }
	return slices.ContainsFunc(t.then, set) || slices.ContainsFunc(t.otherwise, set)
}

// applyTransaction adds the effects of a transaction to the batch. All comparisons refer to the state
// before the transaction.
func (s *State) applyTransaction(batch *pebble.Batch, i raft.Index, t *transaction, o *outcome) error {
	branch, succeeded := t.then, true
	for n, c := range t.conditions { // rule:txn.compare balsa
		s.batch.key = storedKey(s.batch.key[:0], c.key)
		current, err := s.liveVersion(batch, i, c.key)
		if err != nil {
			return err
		}
		if current.revision == c.revision {
			continue
		}
		if len(t.otherwise) == 0 {
			*o = outcome{code: outcomeConflict, revision: current.revision, failed: uint16(n)}
			return nil
		}
		branch, succeeded = t.otherwise, false
		break
	}
	for _, w := range branch {
		if w.owner != 0 && !s.canOwn(w.owner) { // before the first write
			*o = outcome{code: outcomeSessionEnded}
			return nil
		}
	}
	for _, w := range branch { // rule:txn.atomic balsa
		if err := s.applyWrite(batch, i, w, o); err != nil {
			return err
		}
	}
	*o = outcome{code: outcomeApplied, existed: succeeded, revision: i}
	return nil
}

// size returns the length of the encoded transaction.
func (t *transaction) size() int {
	size := 3 * 2
	for _, c := range t.conditions {
		size += 2 + len(c.key) + 8
	}
	for _, branch := range [][]command{t.then, t.otherwise} {
		for _, w := range branch {
			size += 4 + w.writeSize()
		}
	}
	return size
}

// append appends the binary form of the transaction, integers little-endian:
//
//	number of comparisons  2
//	comparisons                key size (2), key, revision (8)
//	number of writes       2   if all comparisons hold
//	writes                     size (4), command
//	number of writes       2   otherwise
//	writes                     size (4), command
func (t *transaction) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(len(t.conditions)))
	for _, c := range t.conditions {
		b = binary.LittleEndian.AppendUint16(b, uint16(len(c.key)))
		b = append(b, c.key...)
		b = binary.LittleEndian.AppendUint64(b, uint64(c.revision))
	}
	for _, branch := range [][]command{t.then, t.otherwise} {
		b = binary.LittleEndian.AppendUint16(b, uint16(len(branch)))
		for _, w := range branch {
			b = binary.LittleEndian.AppendUint32(b, uint32(w.writeSize()))
			b = w.appendWrite(b)
		}
	}
	return b
}

var errInvalidTransaction = fmt.Errorf("%w: invalid transaction", errUnknownCommand)

// decodeTransaction is the inverse of append. Keys and values alias b.
func decodeTransaction(b []byte) (*transaction, error) {
	if len(b) > MaxTxnBytes {
		return nil, errInvalidTransaction
	}
	d := transactionDecoder{rest: b, steps: MaxTxnSteps}
	t := &transaction{conditions: make([]condition, d.count())}
	for i := range t.conditions {
		t.conditions[i] = condition{key: d.next(int(d.number(2))), revision: raft.Index(d.number(8))}
		if size := len(t.conditions[i].key); size == 0 || size > MaxKey {
			return nil, errInvalidTransaction
		}
	}
	t.then, t.otherwise = d.branch(), d.branch()
	if d.failed || len(d.rest) > 0 {
		return nil, errInvalidTransaction
	}
	return t, nil
}

// transactionSteps returns the number of comparisons and writes in an encoded command, or zero if it is no
// transaction. Unlike decodeTransaction, it allocates nothing.
func transactionSteps(encoded []byte) int {
	encoded = skipPrefixes(encoded)
	if kindOf(encoded) != commandTransaction {
		return 0
	}
	d := transactionDecoder{rest: encoded[1:], steps: MaxTxnSteps}
	for range d.count() {
		d.next(int(d.number(2)) + 8)
	}
	for range 2 { // both branches
		for range d.count() {
			d.next(int(d.number(4)))
		}
	}
	return MaxTxnSteps - max(d.steps, 0)
}

// transactionDecoder reads the parts of a transaction. After an error, failed is set, and all
// further parts are empty.
type transactionDecoder struct {
	rest   []byte
	steps  int // how many comparisons and writes may follow
	failed bool
}

// next returns the next n bytes.
func (d *transactionDecoder) next(n int) []byte {
	if d.failed || n > len(d.rest) {
		d.failed = true
		return nil
	}
	part := d.rest[:n:n]
	d.rest = d.rest[n:]
	return part
}

// number returns the next number, which has n bytes.
func (d *transactionDecoder) number(n int) uint64 {
	var b [8]byte
	copy(b[:], d.next(n))
	return binary.LittleEndian.Uint64(b[:])
}

// count returns the length of the next list.
func (d *transactionDecoder) count() int {
	n := int(d.number(2))
	if d.steps -= n; d.steps < 0 {
		d.failed = true
		return 0
	}
	return n
}

// branch returns the next list of writes.
func (d *transactionDecoder) branch() []command {
	writes := make([]command, d.count())
	for i := range writes {
		var err error
		writes[i], err = decodeWrite(d.next(int(d.number(4))))
		plain := (writes[i].kind == commandPut || writes[i].kind == commandDelete) && writes[i].lifetime == 0
		if err != nil || !plain || i > 0 && bytes.Compare(writes[i-1].key, writes[i].key) >= 0 {
			d.failed = true
			return nil
		}
	}
	return writes
}
