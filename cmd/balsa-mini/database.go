package main

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"iter"
	"log"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// Everything that a server stores is in one Pebble database, which is a sorted map on disk. Changes are
// collected in a batch, and written by its method Commit, which has nothing to do with Raft's commit.
// The server relies on three guarantees:
//
//  1. A batch is atomic. After a crash, the database has all of its changes, or none.
//  2. Commit(pebble.Sync) returns when the batch is durable. Commit(pebble.NoSync) does not wait.
//  3. Batches become durable in order. If a batch survives a crash, so do all earlier ones.

// The database has these five keys, one key for each entry, and one for each item.
var (
	identityKey  = []byte("identity")  // which server this is: identity.go
	hardStateKey = []byte("hardstate") // currentTerm and votedFor: disk.go
	appliedKey   = []byte("applied")   // the last entry that was applied: store.go
	compactedKey = []byte("compacted") // the last entry that was compacted: snapshot.go
	installedKey = []byte("installed") // the last snapshot that was installed: snapshot.go
)

// entryKey pads the index with zeros, so that entry 9 sorts before entry 10.
func entryKey(i raft.Index) []byte { return fmt.Appendf(nil, "entry/%020d", i) }

func itemKey(key string) []byte { return []byte("item/" + key) }

// A range of keys includes its start, but not its end. "entry0" sorts after every "entry/...".
var endOfEntries, endOfItems = []byte("entry0"), []byte("item0")

func openDatabase(dataDir string) *pebble.DB {
	db, err := pebble.Open(filepath.Join(dataDir, "pebble"), &pebble.Options{
		FormatMajorVersion: pebble.FormatNewest,
		Logger:             onlyErrors{pebble.DefaultLogger},
	})
	if err != nil {
		log.Fatalf("cannot open --data-dir %q: %v; check that it is writable, and not used by another server", dataDir, err)
	}
	return db
}

type onlyErrors struct{ pebble.Logger }

func (onlyErrors) Infof(string, ...any) {}

// get decodes the value of a key into v. If the key does not exist, it leaves v unchanged.
func get(db *pebble.DB, key []byte, v any) (found bool) {
	value, closer, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return false
	}
	check(err)
	defer closer.Close()
	fromJSON(value, v)
	return true
}

// set adds a key and its value to a batch.
func set(batch *pebble.Batch, key []byte, v any) {
	check(batch.Set(key, toJSON(v), nil))
}

// scan lets a for loop range over the values of some keys, in order. Each call to yield runs the loop's body.
func scan(db pebble.Reader, start, end []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		cursor, err := db.NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
		check(err)
		for cursor.First(); cursor.Valid(); cursor.Next() {
			if !yield(slices.Clone(cursor.Value())) { // Pebble reuses the bytes
				break
			}
		}
		check(cursor.Close())
	}
}

// toJSON stops the server if a string is not valid UTF-8, so check clients' input first.
func toJSON(v any) []byte {
	data, err := json.Marshal(v, json.Deterministic(true))
	check(err)
	return data
}

// fromJSON decodes what toJSON has encoded. It stops the server on an error, so it is not for clients' input.
func fromJSON(data []byte, v any) {
	check(json.Unmarshal(data, v, json.RejectUnknownMembers(true)))
}
