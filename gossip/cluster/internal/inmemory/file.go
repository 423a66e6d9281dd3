package inmemory

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"balsa/raft"
	"balsa/raft/platform"
)

// The file of a [State], with little-endian integers:
//
//	14 bytes  "balsa-snapshot"
//	 4        the version of the format: 1
//	 1        1 if the state is exactly a snapshot from another node, or else 0
//	 4        n
//	 n        the last applied entry and its configuration: see [raft.Snapshot.AppendTo]
//	 any      the result of MarshalBinary
//	 4        the CRC-32 of all bytes before it
//
// Later versions must keep the first two fields and the last one.
const (
	snapshotMagic      = "balsa-snapshot"
	snapshotVersion    = 1
	snapshotHeaderSize = len(snapshotMagic) + 4 + 1 + 4
)

type snapshotContent struct {
	installed bool
	snapshot  raft.Snapshot
	state     []byte
}

// header returns the fields before the state.
func (c snapshotContent) header() []byte {
	b := binary.LittleEndian.AppendUint32([]byte(snapshotMagic), snapshotVersion)
	if b = append(b, 0); c.installed {
		b[len(b)-1] = 1
	}
	description := c.snapshot.AppendTo(nil)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(description)))
	return append(b, description...)
}

func decodeSnapshotContent(data []byte) (c snapshotContent, err error) {
	if !bytes.HasPrefix(data, []byte(snapshotMagic)) {
		return c, fmt.Errorf("%w: it does not begin with %q", raft.ErrCorrupt, snapshotMagic)
	}
	b, ok := cutChecksum(data)
	if !ok || len(b) < snapshotHeaderSize {
		return c, fmt.Errorf("%w: it is truncated, or its checksum does not match", raft.ErrCorrupt)
	}
	header, b := b[len(snapshotMagic):snapshotHeaderSize], b[snapshotHeaderSize:]
	if version := binary.LittleEndian.Uint32(header); version != snapshotVersion {
		return c, fmt.Errorf("its format has version %d, and this program knows only version %d: use the newer program", version, snapshotVersion)
	}
	n := binary.LittleEndian.Uint32(header[5:])
	if header[4] > 1 || uint64(n) > uint64(len(b)) {
		return c, fmt.Errorf("%w: its header is invalid", raft.ErrCorrupt)
	}
	c.installed, c.state = header[4] == 1, b[n:]
	c.snapshot, err = raft.DecodeSnapshot(b[:n])
	return c, err
}

func appendChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// cutChecksum is the inverse of appendChecksum.
func cutChecksum(b []byte) (data []byte, ok bool) {
	n := len(b) - crc32.Size
	if n < 0 {
		return nil, false
	}
	return b[:n:n], binary.LittleEndian.Uint32(b[n:]) == crc32.ChecksumIEEE(b[:n])
}

// snapshotFile is a file that is replaced atomically: its next content is written and synced under
// its name with a suffix, and then renamed. What a crash leaves under such a name is never read.
type snapshotFile struct {
	name string
	fileSystem
}

const (
	flushSuffix   = ".next"
	receiveSuffix = ".received"
)

func (f snapshotFile) writeTemporary(suffix string, data []byte, claim func(bytes int) error) error {
	file, err := f.Create(f.name + suffix)
	if err != nil {
		return err
	}
	if err = errors.Join(writeInParts(file, data, claim), file.Close()); err != nil {
		return errors.Join(err, f.remove(suffix)) // the disk may be full
	}
	return nil
}

// bytesPerSync is how much of a snapshot is passed to the disk at a time. A sync of the log waits
// for the writes that the disk already has.
const bytesPerSync = 1 << 20

func writeInParts(file syncedFile, data []byte, claim func(bytes int) error) error {
	remaining := len(data)
	for part := range slices.Chunk(data, bytesPerSync) {
		if err := claim(remaining); err != nil { // each time, because others use the disk, too
			return err
		}
		remaining -= len(part)
		if _, err := file.Write(part); err != nil {
			return err
		}
		if err := file.Sync(); err != nil {
			return err
		}
	}
	return nil
}

func (f snapshotFile) replaceWith(suffix string) error {
	if err := f.Rename(f.name+suffix, f.name); err != nil {
		return err
	}
	return f.syncDirectory()
}

func (f snapshotFile) syncDirectory() error { return f.SyncDirectory(filepath.Dir(f.name)) }

func (f snapshotFile) remove(suffix string) error {
	if err := f.Remove(f.name + suffix); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// fileSystem lets tests simulate crashes.
type fileSystem interface {
	ReadFile(name string) ([]byte, error)
	Create(name string) (syncedFile, error)
	Rename(from, to string) error
	Remove(name string) error
	SyncDirectory(name string) error
}

type syncedFile interface {
	io.WriteCloser
	Sync() error
}

type osFiles struct{}

func (osFiles) ReadFile(name string) ([]byte, error) { return os.ReadFile(name) }
func (osFiles) Rename(from, to string) error         { return os.Rename(from, to) }
func (osFiles) Remove(name string) error             { return os.Remove(name) }
func (osFiles) SyncDirectory(name string) error      { return platform.SyncDirectory(name) }

func (osFiles) Create(name string) (syncedFile, error) {
	return os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
}
