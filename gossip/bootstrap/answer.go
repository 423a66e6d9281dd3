package bootstrap

import (
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"

	"balsa/gossip"
)

// answerCode is the kind of an answer.
type answerCode uint8

const (
	// answerYes is a binding agreement: the data directory is empty, the node sees this
	// plan, and it will reject plans with other nodes until it restarts.
	answerYes answerCode = 1
	// answerNo means that the node does not agree at the moment; the reason says why.
	answerNo answerCode = 2
	// answerBootstrapped means that the node belongs to a cluster.
	answerBootstrapped answerCode = 3
)

// answer is a node's answer to a question about a plan, with its identity.
type answer struct {
	id       uint64
	instance gossip.UUID
	code     answerCode
	// cluster is the ID of the plan, for answerYes, and of the node's cluster, for
	// answerBootstrapped.
	cluster gossip.UUID
	// reason is a text for operators, for answerNo.
	reason string
	// plan is the plan from which the node's cluster was bootstrapped, if the node
	// knows it; for answerBootstrapped.
	plan *Plan
}

// maxReason is the maximum length of a reason, in bytes.
const maxReason = 300

// encode returns the binary form of the answer:
//
//	0   code          1
//	1   id            8, little-endian
//	9   instance      16
//	25  yes:          the plan's ID, 16
//	    no:           the reason, to the end
//	    bootstrapped: the cluster's ID, 16, then the plan, to the end, if known
func (a answer) encode() []byte {
	b := []byte{byte(a.code)}
	b = binary.LittleEndian.AppendUint64(b, a.id)
	b = append(b, a.instance[:]...)
	switch a.code {
	case answerNo:
		return append(b, a.reason[:min(len(a.reason), maxReason)]...)
	case answerYes:
		return append(b, a.cluster[:]...)
	}
	b = append(b, a.cluster[:]...)
	if a.plan != nil {
		b = append(b, a.plan.Encode()...)
	}
	return b
}

// decodeAnswer decodes and checks an answer. If it contains a plan, its hash must equal
// the cluster ID in the answer. So a node that bootstraps from another node's plan
// writes the same first entry.
func decodeAnswer(b []byte) (answer, error) {
	r := reader{rest: b}
	a := answer{code: answerCode(r.byte()), id: r.uint64(), instance: r.uuid()}
	switch a.code {
	case answerYes:
		a.cluster = r.uuid()
	case answerNo:
		if len(r.rest) > maxReason {
			r.fail("a reason of %d bytes, want at most %d", len(r.rest), maxReason)
		}
		a.reason, r.rest = printable(r.rest), nil
	case answerBootstrapped:
		a.cluster = r.uuid()
		if r.err == nil && len(r.rest) > 0 {
			plan, err := DecodePlan(r.rest)
			if err != nil {
				return answer{}, err
			}
			if plan.ClusterID() != a.cluster {
				r.fail("the plan belongs to cluster %s, the answer to %s", plan.ClusterID(), a.cluster)
			}
			a.plan, r.rest = &plan, nil
		}
	default:
		r.fail("unknown code %d", a.code)
	}
	r.end()
	if r.err != nil {
		return answer{}, r.err
	}
	return a, nil
}

// printable replaces characters that could garble a log or a terminal.
func printable(b []byte) string {
	return strings.Map(func(c rune) rune {
		if c == unicode.ReplacementChar || !unicode.IsPrint(c) {
			return '?'
		}
		return c
	}, string(b))
}

// reader reads values from the front of a slice. After the first error it returns zero
// values, so that the caller can check the error once, at the end.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: "+format, append([]any{ErrCorrupt}, args...)...)
	}
}

func (r *reader) take(n int) []byte {
	if r.err == nil && len(r.rest) < n {
		r.fail("%d more bytes expected, %d left", n, len(r.rest))
	}
	if r.err != nil {
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if b := r.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

func (r *reader) uuid() (u gossip.UUID) {
	copy(u[:], r.take(len(u)))
	return u
}

// end records an error if any bytes are left.
func (r *reader) end() {
	if len(r.rest) > 0 {
		r.fail("%d unexpected bytes at the end", len(r.rest))
	}
}
