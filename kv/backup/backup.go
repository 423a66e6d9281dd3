// Package backup defines the file format of backups. It knows nothing about the data in them: a backup
// contains the chunks of a snapshot, and only package kv can read those. It is public because cmd imports
// it.
//
// A file consists of these parts, with lengths as 4 bytes, little-endian:
//
//	"balsa backup 1\n"  the format and its version
//	length, JSON        the [Header]
//	length, data        a chunk; any number of them
//	0, checksum         the end: the SHA-256 of everything before the checksum
//
// The end is there for backups that were cut off: without it, a file that ends between
// two chunks would look complete. Because of the checksum, no reader accepts a file
// that differs in a single bit from the one that was written.
package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"
)

// magic is the beginning of every backup. If the format changes, its number does, too.
const (
	magicName = "balsa backup "
	magic     = magicName + "1\n"
)

// Limits for the lengths in a file, in bytes. They bound the memory of a reader if a
// length is damaged. The longest chunk contains a single value of the maximum size.
const (
	maxHeader = 64 << 10
	maxChunk  = 32 << 20
)

// Errors of a [Reader]. It returns the errors of the underlying reader unchanged.
var (
	errNotBackup  = errors.New("this is not a backup: choose a file that balsa backup has written")
	errVersion    = errors.New("the backup has a newer format: use the version of balsa that wrote it, or a later one")
	ErrIncomplete = errors.New("the backup is incomplete, because it was cut off: use another copy or another backup")
	ErrDamaged    = errors.New("the backup is damaged: use another copy or another backup")
)

// Header describes a backup.
type Header struct {
	// Cluster is the ID of the cluster.
	Cluster string `json:"cluster_id"`
	// Revision is the last revision that the backup contains. It contains every earlier
	// one, too.
	Revision uint64 `json:"revision"`
	// Time is when the backup was begun, by the clock of the node.
	Time time.Time `json:"time"`
	// Program is the version of balsa on the node.
	Program string `json:"program"`
}

// Writer writes a backup.
type Writer struct {
	to  io.Writer // the file and the hash
	sum hash.Hash
}

// NewWriter begins a backup. After an error of any method, the file is unusable.
func NewWriter(w io.Writer, header Header) (*Writer, error) {
	text, err := json.Marshal(header)
	if err != nil {
		return nil, err
	}
	if len(text) > maxHeader {
		return nil, fmt.Errorf("the header of the backup has %d bytes, more than %d", len(text), maxHeader)
	}
	sum := sha256.New()
	b := &Writer{to: io.MultiWriter(w, sum), sum: sum}
	if _, err := io.WriteString(b.to, magic); err != nil {
		return nil, err
	}
	return b, b.write(text)
}

// WriteChunk adds a chunk of 1 to [maxChunk] bytes.
func (b *Writer) WriteChunk(chunk []byte) error {
	if len(chunk) == 0 || len(chunk) > maxChunk {
		return fmt.Errorf("a chunk of a backup has %d bytes, want 1 to %d", len(chunk), maxChunk)
	}
	return b.write(chunk)
}

// Finish writes the end of the backup. It does not close the file.
func (b *Writer) Finish() error {
	if err := b.write(nil); err != nil {
		return err
	}
	_, err := b.to.Write(b.sum.Sum(nil))
	return err
}

// write writes the length of data, then data.
func (b *Writer) write(data []byte) error {
	if _, err := b.to.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(data)))); err != nil {
		return err
	}
	_, err := b.to.Write(data)
	return err
}

// Reader reads a backup and verifies it. What it returns is certain to be intact only
// after Next has returned io.EOF.
type Reader struct {
	Header Header

	file io.Reader
	all  io.Reader // the same, and copies what is read to the hash
	sum  hash.Hash
	buf  []byte
}

// NewReader reads the beginning of a backup.
func NewReader(file io.Reader) (*Reader, error) {
	sum := sha256.New()
	b := &Reader{file: file, all: io.TeeReader(file, sum), sum: sum}
	if err := b.readMagic(); err != nil {
		return nil, err
	}
	text, err := b.read(maxHeader)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &b.Header); err != nil {
		return nil, fmt.Errorf("%w (its header: %w)", ErrDamaged, err)
	}
	return b, nil
}

func (b *Reader) readMagic() error {
	start := make([]byte, len(magic))
	n, err := io.ReadFull(b.all, start)
	start = start[:n]
	switch {
	case string(start) == magic:
		return nil
	case bytes.HasPrefix(start, []byte(magicName)) && n == len(magic):
		return errVersion
	case err != nil && !isEOF(err):
		return err
	case n > 0 && bytes.HasPrefix([]byte(magic), start):
		return ErrIncomplete
	}
	return errNotBackup
}

// Next returns the next chunk, which is valid until the next call. After the last one,
// it verifies the checksum and returns io.EOF.
func (b *Reader) Next() ([]byte, error) {
	chunk, err := b.read(maxChunk)
	if err != nil || len(chunk) > 0 {
		return chunk, err
	}
	want, stored := b.sum.Sum(nil), make([]byte, sha256.Size)
	if _, err := io.ReadFull(b.file, stored); err != nil {
		return nil, incomplete(err)
	}
	if !bytes.Equal(stored, want) {
		return nil, fmt.Errorf("%w (its checksum does not match)", ErrDamaged)
	}
	if _, err := io.ReadFull(b.file, stored[:1]); err == nil {
		return nil, fmt.Errorf("%w (data follows its end)", ErrDamaged)
	} else if !isEOF(err) {
		return nil, err
	}
	return nil, io.EOF
}

// read reads a length, and the data of that length.
func (b *Reader) read(most uint32) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(b.all, length[:]); err != nil {
		return nil, incomplete(err)
	}
	n := binary.LittleEndian.Uint32(length[:])
	if n > most {
		return nil, fmt.Errorf("%w (it contains the length %d)", ErrDamaged, n)
	}
	if uint32(cap(b.buf)) < n {
		b.buf = make([]byte, n)
	}
	b.buf = b.buf[:n]
	_, err := io.ReadFull(b.all, b.buf)
	return b.buf, incomplete(err)
}

func isEOF(err error) bool { return err == io.EOF || err == io.ErrUnexpectedEOF }

// incomplete replaces the error for the end of the file.
func incomplete(err error) error {
	if isEOF(err) {
		return ErrIncomplete
	}
	return err
}
