// Package volatile serves a directory through FUSE, and can discard what was not synced, as a loss
// of power does. It needs Linux and the program fusermount3, but not root.
//
// After a loss of power, each file has the contents that it had at its last sync. These count as a
// sync: fsync, fdatasync, msync with MS_SYNC, and a write with O_SYNC, O_DSYNC, O_DIRECT, RWF_SYNC or
// RWF_DSYNC. The kernel does not tell a FUSE file system of the calls in [Unseen].
//
// In doubt, data is kept, because a store that syncs correctly must not lose any. So changes to
// directories are always durable, and no write is torn. [Disk.Omissions] lists the changes that a
// real disk might have lost.
//
// Reading order:
//
//	disk_linux.go         mounting, and the loss of power
//	files_linux.go        the requests that change or sync a file
//	undo_linux.go         the former contents of files
//	directories_linux.go  the requests that change or sync a directory
//	names_linux.go        the changes to directories that were not synced
package volatile

import "time"

// Unseen lists the ways of syncing that have no effect on a [Disk].
const Unseen = "sync, syncfs and sync_file_range"

// SyncRequestTime is how long a process may take from a change of a directory to the request to sync it.
const SyncRequestTime = 300 * time.Millisecond

// Loss describes one loss of power.
type Loss struct {
	// Written reports whether a file has changed since the last loss or [Disk.Sync].
	Written bool
	// Files are the paths of the files whose changes were discarded.
	Files []string
}

// Omission is a change of a directory that lacks a sync.
type Omission struct {
	Kind OmissionKind
	Path string // after the change
}

// OmissionKind is a change of a directory, and the sync that it lacks.
type OmissionKind int

// The kinds of omissions.
const (
	// The directory was not synced after these changes.
	Created OmissionKind = iota
	Renamed
	Deleted
	// NeverSynced means that a file was renamed, but its contents were never synced.
	NeverSynced
)
