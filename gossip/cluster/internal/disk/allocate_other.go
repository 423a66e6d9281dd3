//go:build !linux

package disk

import "io/fs"

// allocatedBytes returns the disk space that a file holds. Pebble preallocates only on Linux.
func allocatedBytes(info fs.FileInfo) int64 { return info.Size() }
