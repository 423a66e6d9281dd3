package cluster

import "github.com/cockroachdb/pebble/v2/vfs"

// withoutSyncs returns a file system whose syncs do nothing. These tests simulate no power
// failure, so they cannot tell the difference. Real syncs would add six minutes on a Mac.
func withoutSyncs(files vfs.FS) vfs.FS { return noSyncFS{files} }

type noSyncFS struct{ vfs.FS }

func (fs noSyncFS) Unwrap() vfs.FS { return fs.FS }

func (fs noSyncFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(fs.FS.Create(name, category))
}

func (fs noSyncFS) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(fs.FS.ReuseForWrite(old, name, category))
}

func (fs noSyncFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return unsynced(fs.FS.OpenReadWrite(name, category, opts...))
}

func (fs noSyncFS) OpenDir(name string) (vfs.File, error) { return unsynced(fs.FS.OpenDir(name)) }

type noSyncFile struct{ vfs.File }

func unsynced(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return noSyncFile{file}, nil
}

func (noSyncFile) Sync() error                         { return nil }
func (noSyncFile) SyncData() error                     { return nil }
func (noSyncFile) SyncTo(int64) (full bool, err error) { return false, nil }
