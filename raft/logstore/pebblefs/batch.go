package pebblefs

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// reusedBatch is the size in bytes up to which Pebble reuses the memory of a batch.
const reusedBatch = 1 << 20

// Reserve makes space for the given number of bytes in an empty batch. Pebble would double its size
// until they fit, and keep a large batch in memory until it is flushed.
func Reserve(batch *pebble.Batch, size int) {
	if size > reusedBatch {
		_ = batch.SetRepr(make([]byte, batchrepr.HeaderLen, size)) // a header of zeros is valid
	}
}
