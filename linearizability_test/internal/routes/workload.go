package routes

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"balsa/kv/history"
)

// operationsPerKey limits a key's history, because each write with an unknown outcome makes the rest of
// it harder to check.
const operationsPerKey = 60

// RandomKey returns one of the n keys that are in use.
func (cs *Clients) RandomKey(rng *rand.Rand, n int) history.Text {
	oldest := int(cs.chosen.Add(1)) / operationsPerKey
	return history.Text("k" + strconv.Itoa(oldest+rng.IntN(n)))
}

// RandomRoute returns a route for an operation of this kind.
func RandomRoute(rng *rand.Rand, kind history.Kind) Route {
	possible := For(kind)
	return possible[rng.IntN(len(possible))]
}

// RandomOperation returns a write or a linearizable read.
func (cs *Clients) RandomOperation(rng *rand.Rand, key history.Text) history.Input {
	latest := cs.known.latest(key).revision()
	switch n := rng.IntN(20); {
	case n < 6:
		return history.Input{Kind: history.Get, Key: key}
	case n < 12:
		return history.Input{Kind: history.Put, Key: key, Value: cs.NewValue(rng)}
	case n < 13:
		// To a node that is behind, this write seems to change nothing. The value is empty if there was none.
		return history.Input{Kind: history.Put, Key: key, Value: cs.known.previous(key).value}
	case n < 17:
		return history.Input{Kind: history.CompareAndSet, Key: key, Value: cs.NewValue(rng), Expected: latest}
	case n < 18 && latest != 0:
		return history.Input{Kind: history.CompareAndDelete, Key: key, Expected: latest}
	}
	return history.Input{Kind: history.Delete, Key: key}
}

// StaleRead returns a read of the local state that must reflect all acknowledged writes.
func (cs *Clients) StaleRead(key history.Text) history.Input {
	return history.Input{Kind: history.StaleGet, Key: key, MinRevision: cs.Revision()}
}

// NewValue returns a unique value. A few are long, because long values take other paths through a node.
func (cs *Clients) NewValue(rng *rand.Rand) history.Text {
	if rng.IntN(20) == 0 {
		return history.Text(fmt.Sprintf("v%d%s", cs.values.Add(1), longValue))
	}
	return history.Text(fmt.Sprintf("v%d", cs.values.Add(1)))
}

// A value that ends with longValue is repeated 700 times when it is sent. The history keeps the short, readable form.
const (
	longValue = "*700"
	copies    = 700
)

func expand(value history.Text) string {
	if strings.HasSuffix(string(value), longValue) {
		return strings.Repeat(string(value), copies)
	}
	return string(value)
}

// shorten is the inverse of expand. It does not change a damaged value.
func shorten(value string) history.Text {
	if short := history.Text(value[:len(value)/copies]); expand(short) == value {
		return short
	}
	return history.Text(value)
}
