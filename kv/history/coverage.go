package history

import (
	"errors"
	"fmt"
)

// Coverage says what a linearizable history proves. A store that rejects every write is
// linearizable, and so is one that answers no read.
type Coverage struct {
	Reads  Count `json:"reads"`
	Writes Count `json:"writes"`
	// Unknown is the number of writes of unknown outcome.
	Unknown int `json:"unknown_writes"`
	Keys    int `json:"keys"`

	// sawChange reports that a response has shown the effect of a write, which may be one of
	// unknown outcome.
	sawChange bool
	// hasOperations and hasEvidence report that a history was added, and that a response depends on
	// a write.
	hasOperations, hasEvidence bool
	// stale are those of the reads that need not be linearizable.
	stale Count
}

// Count is a number of requests. A transaction can count as a read and as a write.
type Count struct {
	Tried     int `json:"tried"`
	Succeeded int `json:"succeeded"`
}

// ErrNoProof is wrapped by the error of [Coverage.Err].
var ErrNoProof = errors.New("the history proves nothing")

// Add counts the operations of a history. A test that checks one key after another adds each
// of them.
func (c *Coverage) Add(h History) {
	e := evidence{history: &h, keys: map[Text]*keyEvidence{}}
	for i := range h.Operations {
		op := &h.Operations[i]
		reads, writes := e.add(op)
		if reads {
			c.Reads.add(op)
		}
		if op.Input.Kind == StaleGet {
			c.stale.add(op)
		}
		if writes {
			c.Writes.add(op)
		}
		if writes && op.Output.Outcome == Unknown {
			c.Unknown++
		}
	}
	c.Keys += len(e.keys)
	c.sawChange = c.sawChange || e.showsChange
	c.hasOperations, c.hasEvidence = c.hasOperations || len(h.Operations) > 0, c.hasEvidence || e.isFound()
}

func (c *Count) add(op *Operation) {
	c.Tried++
	if op.Output.Outcome == OK {
		c.Succeeded++
	}
}

// partsOf returns the function and the key of a step of a transaction.
func partsOf(step any) (function, key Text) {
	if parts, _ := step.([]any); len(parts) >= 2 {
		function, _ = parts[0].(Text)
		key, _ = parts[1].(Text)
	}
	return function, key
}

// argumentOf returns the value that a step writes or adds.
func argumentOf(step any) (argument Text) {
	if parts, _ := step.([]any); len(parts) >= 3 {
		argument, _ = parts[2].(Text)
	}
	return argument
}

// Err returns an error if reads or writes were tried and none of them succeeded, or if no response
// depends on a write. A write of unknown outcome has succeeded if a response shows its effect.
func (c Coverage) Err() error {
	switch {
	case c.Writes.Tried > 0 && c.Writes.Succeeded == 0 && !(c.Unknown > 0 && c.sawChange):
		return fmt.Errorf("%w: no write succeeded, of %d", ErrNoProof, c.Writes.Tried)
	case c.Reads.Tried > 0 && c.Reads.Succeeded == 0:
		return fmt.Errorf("%w: no read succeeded, of %d", ErrNoProof, c.Reads.Tried)
	case c.Reads.Tried > c.stale.Tried && c.Reads.Succeeded == c.stale.Succeeded:
		return fmt.Errorf("%w: only stale reads succeeded, and none of %s", ErrNoProof, counted(c.Reads.Tried-c.stale.Tried, "other read"))
	case c.hasOperations && !c.hasEvidence && c.Writes.Tried == 0:
		return fmt.Errorf("%w: it has no writes", ErrNoProof)
	case c.hasOperations && !c.hasEvidence:
		return fmt.Errorf("%w: no response depends on a write, so a store that keeps nothing would pass; read the written keys afterwards", ErrNoProof)
	}
	return nil
}

// String returns a text such as "7 of 8 reads and 4 of 4 writes succeeded, on 2 keys".
func (c Coverage) String() string {
	text := fmt.Sprintf("%d of %s and %d of %s succeeded, on %s",
		c.Reads.Succeeded, counted(c.Reads.Tried, "read"), c.Writes.Succeeded, counted(c.Writes.Tried, "write"), counted(c.Keys, "key"))
	if c.Unknown > 0 {
		text += fmt.Sprintf("; the outcome of %s is unknown", counted(c.Unknown, "write"))
	}
	return text
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
