package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/kv/backup"
)

const (
	backupSuffix = ".backup"
	// abandonedAfter is how long an incomplete backup must be unchanged to count as that of a
	// command that was killed.
	abandonedAfter = time.Hour
	// busyPause and maxBusyPauses limit the wait for a node that is still sending a backup.
	busyPause     = 100 * time.Millisecond
	maxBusyPauses = 100
)

// rotation deletes old backups for balsa backup --rotate.
type rotation struct {
	file    string        // the new backup
	cluster func() string // returns the ID of the cluster whose backups may be deleted
	maxAge  time.Duration
	log     io.Writer
}

// savedBackup is a file beside the new backup.
type savedBackup struct {
	path     string
	revision uint64
	written  time.Time
}

// around calls save, which creates the new backup, and then deletes the expired ones.
//
// If nothing were deleted before save has succeeded, a full disk would stay full. If the expired
// backups were deleted first, a month of failures would leave none. So only a full disk makes it
// delete earlier, and never the newest intact backup.
func (r rotation) around(save func() error) error {
	for attempt := save; ; attempt = func() error { return whenNotBusy(save) } {
		failure := attempt()
		if failure != nil && !vfs.IsNoSpaceError(failure) && !errors.Is(failure, syscall.EDQUOT) {
			return failure
		}
		backups, expired, foreign, err := r.list()
		if err != nil {
			return errors.Join(failure, err)
		}
		backups = r.withoutNewestIntact(backups)
		for _, b := range backups {
			if time.Since(b.written) > r.maxAge {
				expired = append(expired, b.path)
			}
		}
		if failure != nil && len(expired) == 0 {
			if len(backups) == 0 {
				return fmt.Errorf("%w; --rotate keeps the newest backup, and all files that are no backups of this cluster: delete some, or enlarge the disk", failure)
			}
			notice(r.log, "the disk is full, so the oldest backup is deleted early: enlarge the disk, or lower --rotate")
			expired = []string{backups[0].path}
		}
		if err := r.delete(expired); err != nil {
			return errors.Join(failure, err)
		}
		if failure == nil {
			for _, path := range foreign {
				notice(r.log, "%s is kept, because it cannot be read as a backup of this cluster", path)
			}
			return nil
		}
	}
}

// whenNotBusy calls save after a download was broken off. A node sends one backup at a time, and
// needs a moment to notice that.
func whenNotBusy(save func() error) error {
	for pauses := 0; ; pauses++ {
		err := save()
		e, ok := errors.AsType[*client.Error](err)
		if !ok || e.Problem == nil || e.Problem.Type != wire.Busy || pauses == maxBusyPauses {
			return err
		}
		time.Sleep(busyPause)
	}
}

// list returns the backups of the cluster, the files that killed commands have left, and old files that
// only have the name of a backup. The backups are sorted by revision, because a copy or a wrong clock
// changes the time of a file.
func (r rotation) list() (backups []savedBackup, abandoned, foreign []string, err error) {
	dir := filepath.Dir(r.file)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, nil, err
	}
	for _, entry := range entries {
		name, isPart := strings.CutSuffix(entry.Name(), partSuffix)
		info, err := entry.Info()
		if err != nil || !info.Mode().IsRegular() || !strings.HasSuffix(name, backupSuffix) {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		switch reader, err := readBackupFile(path, backup.NewReader); {
		case err != nil || reader.Header.Cluster != r.cluster():
			if time.Since(info.ModTime()) > r.maxAge {
				foreign = append(foreign, path)
			}
		case !isPart:
			backups = append(backups, savedBackup{path, reader.Header.Revision, info.ModTime()})
		case time.Since(info.ModTime()) > abandonedAfter:
			abandoned = append(abandoned, path)
		}
	}
	slices.SortStableFunc(backups, func(a, b savedBackup) int {
		return cmp.Or(cmp.Compare(a.revision, b.revision), a.written.Compare(b.written))
	})
	return backups, abandoned, foreign, nil
}

// withoutNewestIntact also leaves out the new backup, which need not be the newest with --stale.
func (r rotation) withoutNewestIntact(backups []savedBackup) []savedBackup {
	isNew := func(b savedBackup) bool { return b.path == filepath.Clean(r.file) }
	for i := len(backups) - 1; i >= 0 && !isNew(backups[i]); i-- {
		_, err := readBackupFile(backups[i].path, kv.VerifyBackup)
		if errors.Is(err, backup.ErrDamaged) || errors.Is(err, backup.ErrIncomplete) {
			continue
		}
		backups = slices.Delete(backups, i, i+1) // after another error, it may be intact
		if err == nil {
			break
		}
	}
	return slices.DeleteFunc(backups, isNew)
}

func (r rotation) delete(paths []string) error {
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		notice(r.log, "deleted %s", path)
	}
	return nil
}

func readBackupFile[T any](path string, read func(io.Reader) (T, error)) (result T, err error) {
	file, err := os.Open(path)
	if err != nil {
		return result, err
	}
	defer file.Close()
	return read(file)
}
