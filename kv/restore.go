package kv

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"balsa/kv/backup"
	"balsa/raft"
	"balsa/raft/node"
)

// BackupContents describes a backup that was verified.
type BackupContents struct {
	backup.Header
	// Keys and Sessions are the numbers of keys and sessions, and Bytes is the total
	// size of the keys and values.
	Keys, Bytes, Sessions uint64
	// Prefixes are the largest groups of keys, in descending order of size.
	Prefixes []PrefixSize

	snapshot raft.Snapshot
	size     uint64 // of all chunks
}

// PrefixSize is the size of the group of all keys that are equal up to and including
// their first slash. Keys without a slash form one group, with an empty prefix.
type PrefixSize struct {
	Prefix      []byte
	Keys, Bytes uint64
}

// maxPrefixes is the number of groups in BackupContents.
const maxPrefixes = 10

// ErrNewerBackup means that a backup contains records that this version of the program
// does not know. Without them, the restored state would be incomplete.
var ErrNewerBackup = errors.New("the backup was written by a newer version of balsa: use that version")

// VerifyBackup reads a whole backup and checks it: its format, its checksums, and that
// this program knows all records in it. It needs memory for one chunk. Errors of the
// file format are those of package backup; others wrap [backup.ErrDamaged] or
// [ErrNewerBackup].
func VerifyBackup(file io.Reader) (BackupContents, error) {
	var c contentsReader
	header, err := readBackup(file, c.readChunk)
	if err == nil {
		err = c.finish()
	}
	if err != nil {
		return BackupContents{}, err
	}
	c.Header = header
	return c.BackupContents, nil
}

// contentsReader collects the description of a backup.
type contentsReader struct {
	BackupContents
	last []byte // the key of the last record
	// group is the group of the last key. All keys of a group with a slash are adjacent,
	// because keys are sorted. plain is the group of the keys without a slash.
	group, plain PrefixSize
}

func (c *contentsReader) readChunk(chunk node.Chunk) error {
	records, err := verifyChunk(chunk)
	if err != nil {
		return damagedChunk(chunk)
	}
	for records.key = c.last; ; {
		key, record, err := records.next()
		if err == nil && key != nil {
			err = c.readRecord(key, record)
		}
		if errors.Is(err, ErrNewerBackup) {
			return err
		}
		if err != nil {
			return damagedChunk(chunk)
		}
		if key == nil {
			c.last = bytes.Clone(records.key)
			c.size += uint64(len(chunk.Data))
			return nil
		}
	}
}

// damagedChunk returns the error for a damaged chunk. The original error would not help,
// because its remedy is for a node.
func damagedChunk(chunk node.Chunk) error {
	return fmt.Errorf("%w (the chunk at offset %d)", backup.ErrDamaged, chunk.Offset)
}

func (c *contentsReader) readRecord(key, record []byte) (err error) {
	switch {
	case key[0] == prefixKey:
		var value []byte
		_, value, err = decodeValue(key, record)
		c.count(key[1:], value)
	case key[0] == prefixSession:
		_, err = decodeSession(key, record)
		c.Sessions++
	case key[0] == prefixOwned:
		// The chunk reader has verified its checksum, and there is no content.
	case bytes.Equal(key, appliedKey):
		c.snapshot.Last, err = decodeEntryID(key, record)
	case bytes.Equal(key, configurationKey):
		c.snapshot.Configuration, err = decodeConfiguration(record)
	case bytes.Equal(key, clockKey):
		_, err = decodeClock(record)
	case bytes.Equal(key, lostKey):
		_, err = decodeLost(record)
	case bytes.Equal(key, versionKey):
		var version StateVersion
		if version, err = decodeVersion(record); version > NewestVersion {
			return fmt.Errorf("%w (its state has version %d)", ErrNewerBackup, version)
		}
	default:
		return fmt.Errorf("%w (it has an unknown record %.80q)", ErrNewerBackup, key)
	}
	return err
}

func (c *contentsReader) count(key, value []byte) {
	size := uint64(len(key) + len(value))
	c.Keys++
	c.Bytes += size
	group := &c.plain
	if slash := bytes.IndexByte(key, '/'); slash >= 0 {
		if prefix := key[:slash+1]; !bytes.Equal(prefix, c.group.Prefix) {
			c.addGroup(c.group)
			c.group = PrefixSize{Prefix: bytes.Clone(prefix)}
		}
		group = &c.group
	}
	group.Keys++
	group.Bytes += size
}

// addGroup adds a complete group to the result, if it is one of the largest.
func (c *contentsReader) addGroup(group PrefixSize) {
	i := slices.IndexFunc(c.Prefixes, func(p PrefixSize) bool { return p.Bytes < group.Bytes })
	if i < 0 {
		i = len(c.Prefixes)
	}
	if group.Keys > 0 && i < maxPrefixes {
		c.Prefixes = slices.Insert(c.Prefixes, i, group)
		c.Prefixes = c.Prefixes[:min(len(c.Prefixes), maxPrefixes)]
	}
}

// finish completes the description after the last chunk.
func (c *contentsReader) finish() error {
	c.addGroup(c.group)
	c.addGroup(c.plain)
	if c.snapshot.Last.Index == 0 || c.snapshot.Configuration.Index == 0 {
		return fmt.Errorf("%w (it has no last entry or no configuration)", backup.ErrDamaged)
	}
	return nil
}

// Restore fills an empty state with the contents of a backup, which VerifyBackup has
// described. It treats them like a snapshot from a leader, so it needs memory for one
// chunk, and a failure leaves the state empty. Call [State.BeginCluster] afterwards.
func (s *State) Restore(file io.Reader, contents BackupContents) error {
	offer := node.SnapshotOffer{Snapshot: contents.snapshot, Size: contents.size}
	_, _ = rand.Read(offer.ID[:]) // never fails
	writer, err := s.Receive(offer)
	if err != nil {
		return err
	}
	if _, err = readBackup(file, writer.Write); err == nil {
		err = writer.Finish()
	}
	if err != nil {
		return errors.Join(err, writer.Discard())
	}
	return s.Install(writer)
}
