package kv

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"
)

var someTransaction = transaction{
	conditions: []condition{at("a", 1), at("c", 0)},
	then:       []command{put("a", "1"), del("b")},
	otherwise:  []command{del("a"), put("b", "")},
}

func TestCommandsRoundTrip(t *testing.T) {
	longest := strings.Repeat("k", MaxKey)
	for _, c := range []command{
		put("a", "x"), put("a", ""), put(longest, strings.Repeat("v", 1<<20)), put("\x00\xff", "\x00"),
		del("a"), del(longest),
		cas("a", 0, "x"), cas("a", math.MaxUint64, ""), cas(longest, 7, "x"),
		cad("a", 0), cad(longest, 1<<63),
		in(1, 1, put("a", "x")), in(math.MaxUint64, 0, cas(longest, 7, "")), in(0, math.MaxUint64, del("a")),
		opening, closing(0), closing(math.MaxUint64), advancingClock(0), advancingClock(math.MaxUint32),
		{kind: commandAdvanceInTerm, elapsed: 5, term: 7}, opensFor(1), opensFor(math.MaxUint32), renewing(7),
		{kind: commandOpenFor, client: "a"}, {kind: commandOpenFor, lifetime: 5, client: strings.Repeat("a", maxClientName)},
		ownedBy(1, put("a", "x")), ownedBy(math.MaxUint64, cas("a", 7, "")), in(1, 2, ownedBy(3, put("a", "x"))),
		expiringAfter(1, put("a", "x")), in(1, 2, expiringAfter(math.MaxUint32, cas("a", 0, ""))),
		transact(transaction{}), in(1, 2, transact(someTransaction)),
	} {
		got, err := decodeCommand(c.encode())
		if err != nil {
			t.Errorf("%d %.10q: %v", c.kind, c.key, err)
			continue
		}
		if got.kind != c.kind || got.expected != c.expected || got.request != c.request || got.elapsed != c.elapsed ||
			got.owner != c.owner || got.lifetime != c.lifetime || got.term != c.term || got.client != c.client ||
			!bytes.Equal(got.key, c.key) || !bytes.Equal(got.value, c.value) || !bytes.Equal(got.encode(), c.encode()) {
			t.Errorf("%.40v came back as %.40v", c, got)
		}
	}
}

func TestDecoderRejectsInvalidCommands(t *testing.T) {
	for name, b := range map[string][]byte{
		"nothing":                    {},
		"kind only":                  {1},
		"half a key size":            {1, 1},
		"kind zero":                  {0, 1, 0, 'a'},
		"a kind of a later version":  {9, 1, 0, 'a'},
		"kind 255":                   {255, 1, 0, 'a'},
		"empty key":                  {1, 0, 0, 'v'},
		"key longer than the rest":   {1, 2, 0, 'a'},
		"key over the limit":         append([]byte{1, 1, 0x10}, make([]byte, MaxKey+1)...),
		"largest key size":           {1, 0xff, 0xff, 'a'},
		"delete with a value":        {2, 1, 0, 'a', 'v'},
		"expected revision missing":  {3, 1, 0, 'a'},
		"expected revision cut":      {3, 1, 0, 'a', 1, 2, 3, 4, 5, 6, 7},
		"compare-and-delete, cut":    {4, 1, 0, 'a', 1, 2, 3, 4, 5, 6, 7},
		"compare-and-delete, longer": {4, 1, 0, 'a', 1, 2, 3, 4, 5, 6, 7, 8, 9},
		"open, longer":               {5, 0},
		"close, cut":                 {6, 1, 2, 3, 4, 5, 6, 7},
		"close, longer":              {6, 1, 2, 3, 4, 5, 6, 7, 8, 9},
		"time, cut":                  {7, 1, 2, 3},
		"time, longer":               {7, 1, 2, 3, 4, 5},
		"no lifetime":                opensFor(0).encode(),
		"owned deletion":             ownedBy(1, del("a")).encode(),
		"owned by no session":        append([]byte{14, 0, 0, 0, 0, 0, 0, 0, 0}, put("a", "x").encode()...),
		"owned and expiring":         append([]byte{14, 1, 0, 0, 0, 0, 0, 0, 0}, expiringAfter(1, put("a", "x")).encode()...),
		"expiring deletion":          expiringAfter(1, del("a")).encode(),
		"request of nothing":         in(1, 1, command{}).encode()[:requestSize],
		"request in a request":       append(in(1, 1, command{}).encode()[:requestSize], in(1, 1, del("a")).encode()...),
		"opening in a request":       append(in(1, 1, command{}).encode()[:requestSize], opening.encode()...),
		"request of no session":      append(append([]byte{8}, make([]byte, 16)...), del("a").encode()...),
	} {
		if c, err := decodeCommand(b); !errors.Is(err, errUnknownCommand) {
			t.Errorf("%s: decoded as %+v, error %v", name, c, err)
		}
	}
}

// FuzzDecodeCommand checks that every command has exactly one encoding, and that no
// input makes the decoder panic or allocate.
func FuzzDecodeCommand(f *testing.F) {
	for _, c := range []command{put("a", "x"), del("a"), cas("a", 3, "x"), cad("a", 3), in(1, 2, cas("a", 3, "x")), opening, closing(1), advancingClock(1),
		transact(transaction{}), transact(someTransaction), in(1, 2, transact(someTransaction))} {
		f.Add(c.encode())
	}
	f.Add([]byte{})
	f.Add([]byte{1, 0xff, 0xff})
	// Found by the fuzzer:
	f.Add([]byte("\x02\x01\x00ax"))
	f.Add([]byte("\x04\x11\x00a\x03\x17\x9b;\x002ۖ\xe0\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("\x03\x01\x00\x00"))
	f.Add([]byte("x\x01\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeCommand(b)
		if err != nil {
			if !reflect.DeepEqual(c, command{}) {
				t.Fatalf("%x is rejected, but decodes as %+v", b, c)
			}
			return
		}
		if c.kind.writes() && len(c.key) == 0 || len(c.key) > MaxKey {
			t.Fatalf("%x has a key of %d bytes", b, len(c.key))
		}
		if again := c.encode(); !bytes.Equal(again, b) {
			t.Fatalf("%x encodes as %x", b, again)
		}
	})
}

func TestOutcomesRoundTrip(t *testing.T) {
	for _, o := range []outcome{
		applied(1), deleted(math.MaxUint64), conflict(0), conflict(9), {code: outcomeConflict, revision: 3, failed: MaxTxnSteps - 1},
		{code: outcomeUnknownCommand}, {code: outcomeNotLeader},
		{code: outcomeDropped}, {code: outcomeBusy}, {code: outcomeUnknown}, {code: outcomeStopped},
		mismatch, stale, {code: outcomeRequestMismatch},
	} {
		if got, err := decodeOutcome(o.encode()); err != nil || got != o {
			t.Errorf("%+v came back as %+v, error %v", o, got, err)
		}
	}
}

func FuzzDecodeOutcome(f *testing.F) {
	f.Add(deleted(7).encode())
	f.Add(conflict(0).encode())
	f.Add(outcome{code: outcomeConflict, revision: 3, failed: 2}.encode())
	f.Add(outcome{code: outcomeNotLeader}.encode())
	f.Add(outcome{}.encode())
	f.Add(append(applied(7).encode(), 0))
	// Found by the fuzzer:
	f.Add([]byte("\x02\xde\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("\x06\x01\a\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff\xff\xe8\x00\x00"))
	f.Add([]byte("\a\x01\a\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("\b\x01\a\x00\x00\x00\x00\x00\x00\x00\x19\x00\x00\x00\x00\x01\x00\x00"))
	f.Add([]byte("\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xe6\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		o, err := decodeOutcome(b)
		if err != nil {
			return
		}
		if again := o.encode(); !bytes.Equal(again, b) {
			t.Fatalf("%x encodes as %x", b, again)
		}
		// Every reply of a peer must become a result or an error.
		for _, c := range []command{put("k", "v"), transact(someTransaction)} {
			if r, err := o.result(c); err == nil && (o.code != outcomeApplied || r.Revision == 0) {
				t.Fatalf("%+v counts as success: %+v", o, r)
			}
		}
	})
}
