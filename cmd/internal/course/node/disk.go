package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"balsa/raft"
	"balsa/raft/platform"
)

// disk is the persistent state of a node, as of the last Save. Its file has one line for each
// sync, so that a student can read it: a checksum, a space, and a record in JSON.
type disk struct {
	file     *os.File
	term     raft.Term
	vote     raft.NodeID
	log      []raft.Entry
	snapshot snapshot
	// changed is set if the file lacks a Save. It then has only log[:synced].
	changed bool
	synced  int
	// compacted is set if the file lacks the snapshot.
	compacted bool
}

// record replaces the term, the vote, and the entries from the index From on. Only the first
// record of a file of your-store can have a Snapshot, which replaces the entries before From.
type record struct {
	Term     raft.Term
	VotedFor raft.NodeID
	From     int
	Entries  []raft.Entry `json:",omitempty"`
	Snapshot *snapshot    `json:",omitempty"`
}

const logFile = "log"

// openDisk reads the state in a directory. A new log has only the given entry.
func openDisk(dir string, first raft.Entry, notices io.Writer) (*disk, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	name := filepath.Join(dir, logFile)
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	d := &disk{file: file, term: raft.BootstrapHardState().CurrentTerm, log: []raft.Entry{{}, first}}
	// A killed process may have written a record without syncing it, and the file may be new.
	if err := errors.Join(d.load(notices), file.Sync(), platform.SyncDirectory(dir), platform.SyncDirectory(filepath.Dir(dir))); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	d.synced = len(d.log)
	return d, nil
}

// load replays the file. Each record is synced before the next one is written, so a crash can tear
// only the last one, on which no message has relied.
func (d *disk) load(notices io.Writer) error {
	text, err := io.ReadAll(d.file)
	if err != nil {
		return err
	}
	valid, number := 0, 0
	for line := range bytes.Lines(text) {
		number++
		if d.replay(line) {
			valid += len(line)
			continue
		}
		if valid+len(line) < len(text) {
			return fmt.Errorf("line %d of %s is damaged: to start again with empty logs, delete the folder %s", number, d.file.Name(), filepath.Dir(filepath.Dir(d.file.Name())))
		}
		fmt.Fprintln(notices, "The last record of the log is incomplete, as after a crash during a write. It is discarded.")
	}
	_, err = d.file.Seek(int64(valid), io.SeekStart)
	return errors.Join(err, d.file.Truncate(int64(valid)))
}

// replay applies a line of the file, and reports whether it is valid.
func (d *disk) replay(line []byte) bool {
	var r record
	_, text, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
	if !bytes.Equal(line, withChecksum(text)) || json.Unmarshal(text, &r) != nil {
		return false
	}
	if r.Snapshot != nil {
		d.snapshot, d.log = *r.Snapshot, r.Snapshot.compactedLog(d.log[1])
	}
	if r.From < 2 || r.From > len(d.log) {
		return false
	}
	d.term, d.vote, d.log = r.Term, r.VotedFor, d.log[:r.From]
	for _, e := range r.Entries {
		d.log = append(d.log, encoded(e))
	}
	return true
}

func withChecksum(text []byte) []byte {
	return fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(text), text)
}

func (d *disk) has(e raft.Entry) bool {
	return e.Index < raft.Index(len(d.log)) && e.Term == d.log[e.Index].Term && bytes.Equal(e.Data, d.log[e.Index].Data)
}

// commonPrefix returns how many entries of a log are saved. It need not compare them all: logs
// that have the same entry are equal up to it (§5.3).
func (d *disk) commonPrefix(log []raft.Entry) int {
	n := min(len(log), len(d.log))
	for n > 2 && (log[n-1].Index != raft.Index(n-1) || !d.has(log[n-1])) {
		n--
	}
	return n
}

// save keeps some entries and adds others. The next sync writes the change.
func (d *disk) save(term raft.Term, vote raft.NodeID, keep int, added []raft.Entry) {
	d.changed = d.changed || term != d.term || vote != d.vote || keep < len(d.log) || len(added) > 0
	d.term, d.vote, d.log, d.synced = term, vote, append(d.log[:keep], added...), min(d.synced, keep)
}

// saveSnapshot replaces the whole log. The save that follows adds the entries after the snapshot.
func (d *disk) saveSnapshot(s snapshot) {
	d.snapshot, d.log, d.changed, d.compacted = s, s.compactedLog(d.log[1]), true, true
}

func (d *disk) sync() error {
	if !d.changed {
		return nil
	}
	r, write := record{Term: d.term, VotedFor: d.vote, From: d.synced}, d.append
	if d.compacted {
		r.From, r.Snapshot, write = len(d.snapshot.Terms), &d.snapshot, d.replace
	}
	r.Entries = d.log[r.From:]
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	d.changed, d.compacted, d.synced = false, false, len(d.log)
	return write(withChecksum(text))
}

func (d *disk) append(line []byte) error {
	if _, err := d.file.Write(line); err != nil {
		return err
	}
	return d.file.Sync()
}

// replace begins a new file, in one atomic step.
func (d *disk) replace(line []byte) (err error) {
	name := d.file.Name()
	if err := d.file.Close(); err != nil { // Windows renames no open file
		return err
	}
	if d.file, err = os.Create(name + ".new"); err != nil {
		return err
	}
	if err := errors.Join(d.append(line), d.file.Close()); err != nil {
		return err
	}
	if err := os.Rename(d.file.Name(), name); err != nil {
		return err
	}
	if d.file, err = os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0); err != nil {
		return err
	}
	return platform.SyncDirectory(filepath.Dir(name))
}
