// Package swiss stands in for github.com/cockroachdb/swiss, the hash map of Pebble's block cache.
//
// The original depends on internals of Go's runtime, so it refuses to compile with any Go that its authors have not
// tried yet. This package has only the names that Pebble uses, and wraps Go's own map. A replace line in balsa's go.mod
// selects it. It is part of balsa, and has a copy of balsa's LICENSE because .ci/licenses needs one in each module.
package swiss

// Map needs a call of Init before the first Put. Like Go's map, it allows concurrent reads.
type Map[K comparable, V any] struct {
	items map[K]V
}

func (m *Map[K, V]) Init(capacity int, _ ...Option[K, V]) { m.items = make(map[K]V, capacity) }
func (m *Map[K, V]) Close()                               { m.items = nil }
func (m *Map[K, V]) Len() int                             { return len(m.items) }
func (m *Map[K, V]) Put(key K, value V)                   { m.items[key] = value }
func (m *Map[K, V]) Delete(key K)                         { delete(m.items, key) }

func (m *Map[K, V]) Get(key K) (V, bool) {
	value, ok := m.items[key]
	return value, ok
}

func (m *Map[K, V]) All(yield func(K, V) bool) {
	for key, value := range m.items {
		if !yield(key, value) {
			return
		}
	}
}

// Option tunes the original's hashing and allocation. It has no effect here, because Go's map does both itself.
type Option[K comparable, V any] struct{}

func WithHash[K comparable, V any](func(*K, uintptr) uintptr) Option[K, V] { return Option[K, V]{} }
func WithMaxBucketCapacity[K comparable, V any](uint32) Option[K, V]       { return Option[K, V]{} }
func WithAllocator[K comparable, V any](any) Option[K, V]                  { return Option[K, V]{} }

// Group is the unit of memory in Pebble's allocator, which this package never calls.
type Group[K comparable, V any] struct{}
