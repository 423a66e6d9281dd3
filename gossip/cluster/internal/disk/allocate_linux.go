package disk

import (
	"io/fs"
	"syscall"
)

// allocatedBytes returns the disk space that a file holds.
func allocatedBytes(info fs.FileInfo) int64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Blocks * 512
	}
	return info.Size()
}
