package divergence

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"uuid"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/logstore/pebblefs"
)

// markFile returns the file whose existence marks the log as diverged. Its content only describes
// the conflict, so no damage to it makes the node serve again. The name has the ID of the cluster,
// because the mark does not apply to a cluster that is recovered from this directory.
func (d *Detector) markFile() string {
	return d.files.PathJoin(d.dir, "diverged-"+uuid.UUID(d.log.Identity().ClusterID).String())
}

func (d *Detector) writeMark(conflict *raft.DivergedError) error {
	file, err := d.files.Create(d.markFile(), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(file).Encode(conflict), file.Sync(), file.Close()); err != nil {
		return err
	}
	return pebblefs.SyncDirectory(d.files, d.dir)
}

// readMark returns the conflict that an earlier run has found, or nil.
func (d *Detector) readMark() error {
	file, err := d.files.Open(d.markFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		defer file.Close()
		if conflict := new(raft.DivergedError); json.NewDecoder(file).Decode(conflict) == nil && conflict.Index != 0 {
			return conflict
		}
	}
	return damagedMark{d.markFile()}
}

// damagedMark is a conflict whose details are lost.
type damagedMark struct{ file string }

func (e damagedMark) Error() string {
	return fmt.Sprintf("%q shows that the log of this node conflicts with that of a leader", e.file)
}

func (damagedMark) Unwrap() error { return new(raft.DivergedError) }
