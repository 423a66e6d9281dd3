package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
)

// contents is a large state that does not change: the number of its keys, and the size of its values.
type contents struct {
	keys, size int
	// random gives each key its own random bytes. Otherwise, large values overlap, and could be compressed together.
	random bool
}

func (c contents) value(key int) string {
	if c.random {
		var seed [32]byte
		binary.BigEndian.PutUint64(seed[:], uint64(key))
		value := make([]byte, c.size)
		rand.NewChaCha8(seed).Read(value)
		return string(value)
	}
	start := key * 131 % (len(text()) - c.size)
	return text()[start : start+c.size]
}

// fill writes all keys.
func (c contents) fill(ctx context.Context, db database) error {
	const writers, txnKeys = 16, 128 // etcd allows no more keys in a transaction
	return together(writers, func(writer int) error {
		for first := writer * txnKeys; first < c.keys; first += writers * txnKeys {
			var keys, values []string
			for key := first; key < min(first+txnKeys, c.keys); key++ {
				keys, values = append(keys, keyName(key)), append(values, c.value(key))
			}
			if _, err := db.txn(ctx, keys, values, nil); err != nil {
				return fmt.Errorf("transaction: %w", err)
			}
		}
		return nil
	})
}

// lister returns a step that lists all keys, and checks each of them.
func (c contents) lister(db database) step {
	names := make([]string, c.keys)
	for key := range names {
		names[key] = keyName(key)
	}
	return timed(func(ctx context.Context) error {
		n := 0
		err := db.list(ctx, "key", func(key, value []byte) error {
			if n == c.keys || string(key) != names[n] || string(value) != c.value(n) {
				return fmt.Errorf("item %d is key %q with the value %.20q", n, key, value)
			}
			n++
			return nil
		})
		if err == nil && n < c.keys {
			err = fmt.Errorf("it has %d keys, want %d", n, c.keys)
		}
		if err != nil {
			return fmt.Errorf("list: %w", err)
		}
		return nil
	})
}

func prepareList(ctx context.Context, o options, c *contestant) error {
	db, err := c.openDatabase()
	if err != nil {
		return err
	}
	state := contents{keys: o.shrunk(100_000), size: c.load.size}
	c.steps = []step{state.lister(db)}
	return state.fill(ctx, db)
}
