package client

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"time"
)

// spoolMemory is the size from which a list needs a file.
const spoolMemory = 8 << 20

// spool is a sequence of items. Whenever they exceed its memory, it moves them to a temporary file. If it
// cannot, as in many containers, they stay in memory. Its owner must call close.
type spool struct {
	memory int
	count  int
	// file has the first stored bytes, and buffer the rest.
	file   *os.File
	stored int64
	buffer []byte
}

// An item begins with five numbers: the lengths of its key and value, its revision, its session and its ttl.
// The length of a nil value is -1.
const itemHeader = 5 * 8

func (s *spool) add(item Item) {
	length := int64(len(item.Value))
	if item.Value == nil {
		length = -1
	}
	header := [...]uint64{uint64(len(item.Key)), uint64(length), item.Revision, item.Session, uint64(item.TTL)}
	for _, n := range header {
		s.buffer = binary.LittleEndian.AppendUint64(s.buffer, n)
	}
	s.buffer = append(append(s.buffer, item.Key...), item.Value...)
	s.count++
	if len(s.buffer) > s.memory && s.flush() != nil {
		s.memory = math.MaxInt
	}
}

func (s *spool) flush() (err error) {
	if s.file == nil {
		if s.file, err = createTemporary(); err != nil {
			return err
		}
	}
	if _, err := s.file.Write(s.buffer); err != nil {
		return err
	}
	if s.stored == 0 { // from now on, the buffer only saves system calls
		s.memory = min(s.memory, 256<<10)
		defer func() { s.buffer = nil }()
	}
	s.stored += int64(len(s.buffer))
	s.buffer = s.buffer[:0]
	return nil
}

// createTemporary returns a private file that disappears when it is closed, even if the process is killed.
func createTemporary() (*os.File, error) {
	const flags = os.O_RDWR | os.O_CREATE | os.O_EXCL
	name := filepath.Join(os.TempDir(), "balsa-list-"+rand.Text())
	if runtime.GOOS == "windows" { // which cannot remove an open file
		const deleteOnClose = 0x04000000
		return os.OpenFile(name, flags|deleteOnClose, 0o600)
	}
	file, err := os.OpenFile(name, flags, 0o600)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(name); err != nil {
		_ = file.Close() // it is empty
		return nil, err
	}
	return file, nil
}

// size returns the offset of the next item that is added.
func (s *spool) size() int64 { return s.stored + int64(len(s.buffer)) }

// from returns a reader for [readItem] that begins at an offset.
func (s *spool) from(offset int64) io.Reader {
	if offset >= s.stored {
		return bytes.NewReader(s.buffer[offset-s.stored:])
	}
	return io.MultiReader(io.NewSectionReader(s.file, offset, s.stored-offset), bytes.NewReader(s.buffer))
}

func readItem(from io.Reader) (Item, error) {
	var header [itemHeader]byte
	if _, err := io.ReadFull(from, header[:]); err != nil {
		return Item{}, err
	}
	number := func(i int) uint64 { return binary.LittleEndian.Uint64(header[8*i:]) }
	keyLength, valueLength := int64(number(0)), int64(number(1))
	data := make([]byte, keyLength+max(valueLength, 0))
	item := Item{Key: data[:keyLength:keyLength], Revision: number(2), Session: number(3)}
	item.TTL = time.Duration(number(4))
	if valueLength >= 0 {
		item.Value = data[keyLength:]
	}
	_, err := io.ReadFull(from, data)
	return item, err
}

// close ignores errors, because nothing that must last was written.
func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close()
	}
}
