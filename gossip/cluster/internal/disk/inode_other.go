//go:build !linux

package disk

import "io/fs"

// hasInode leaves the comparison to [os.Stat], which slows down later syncs only on Linux.
func hasInode(string, fs.FileInfo) bool { return false }
