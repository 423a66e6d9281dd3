package cli

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/spf13/cobra"
)

// standardStream stands for stdin or stdout in place of the name of a file.
const standardStream = "-"

// input is a file that a command reads, or stdin. It is unpacked if it is compressed with gzip.
type input struct {
	name string
	ctx  context.Context
	file *os.File // nil for stdin
	// source is the file as it is stored, and content the same after unpacking, or nil before the
	// first read.
	source, content io.Reader
	// size is 0 unless source is a regular file.
	size int64
	// copy keeps what was read from a pipe, for Seek. It is nil if that is not needed.
	copy *spool
	// position is the number of bytes that were read from source, and again is set by Seek.
	position atomic.Int64
	again    atomic.Bool
}

// openInput opens the file with this name, or stdin for "-".
func openInput(cmd *cobra.Command, name string) (*input, error) {
	if name == standardStream {
		return &input{name: "stdin", ctx: cmd.Context(), source: cmd.InOrStdin()}, nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	in := &input{name: name, ctx: cmd.Context(), file: file, source: file}
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		in.size = info.Size()
	}
	return in, nil
}

// openInputTwice opens a file that the command verifies completely before it uses it.
func openInputTwice(cmd *cobra.Command, name string) (*input, error) {
	in, err := openInput(cmd, name)
	if err == nil && in.size == 0 {
		in.copy = new(spool)
	}
	return in, err
}

// Read implements [io.Reader]. It fails after Ctrl-C.
func (in *input) Read(p []byte) (int, error) {
	if in.content == nil {
		buffered := bufio.NewReaderSize(readerFunc(in.readSource), 64<<10)
		in.content = buffered
		if magic, _ := buffered.Peek(2); string(magic) == "\x1f\x8b" { // the next read fails again
			unpacked, err := gzip.NewReader(buffered)
			if err != nil {
				in.content = readerFunc(func([]byte) (int, error) { return 0, err })
			} else {
				in.content = unpacked
			}
		}
	}
	return in.content.Read(p)
}

func (in *input) readSource(p []byte) (int, error) {
	if err := context.Cause(in.ctx); err != nil {
		return 0, err
	}
	n, err := in.source.Read(p)
	in.position.Add(int64(n))
	if in.copy != nil && !in.again.Load() {
		if failed := in.copy.add(p[:n]); failed != nil {
			n, err = 0, fmt.Errorf("keeping a copy of the input: %w; set $TMPDIR to a directory with room, or name a file", failed)
		}
	}
	if err != nil { // a terminal would wait for a second Ctrl-D
		in.source = readerFunc(func([]byte) (int, error) { return 0, err })
	}
	return n, err
}

// Seek implements [io.Seeker] for openInputTwice. It can only return to the start, after the end was read.
func (in *input) Seek(offset int64, whence int) (_ int64, err error) {
	switch {
	case offset != 0 || whence != io.SeekStart:
		return 0, errors.ErrUnsupported
	case in.copy == nil:
		in.source, err = in.file, rewind(in.file)
	default:
		in.source, err = in.copy.reader()
	}
	in.content = nil
	in.position.Store(0)
	in.again.Store(true)
	return 0, err
}

// progress returns a line for showProgress. second names the purpose of the second reading.
func (in *input) progress(second string) string {
	action, position := "checking", in.position.Load()
	if in.again.Load() {
		action = second
	}
	switch {
	case position == 0: // the program before this one in the pipeline may be asking for a password
		return ""
	case in.size == 0:
		return fmt.Sprintf("%s: %s", action, roundedSize(uint64(position)))
	}
	return fmt.Sprintf("%s: %s of %s", action, roundedSize(uint64(position)), roundedSize(uint64(in.size)))
}

// close ignores errors, because nothing that must last was written.
func (in *input) close() {
	if in.file != nil {
		_ = in.file.Close()
	}
	if in.copy != nil && in.copy.file != nil {
		_ = in.copy.file.Close()
		_ = os.Remove(in.copy.file.Name())
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// maxSpoolMemory is the length from which a spool needs a file. Containers often have no
// directory for temporary files.
const maxSpoolMemory = 32 << 20

// spool keeps data in memory, or in a temporary file if it is long.
type spool struct {
	memory bytes.Buffer
	file   *os.File
}

func (s *spool) add(data []byte) (err error) {
	s.memory.Write(data)
	if s.file == nil {
		if s.memory.Len() <= maxSpoolMemory {
			return nil
		}
		if s.file, err = os.CreateTemp("", "balsa-input-"); err != nil {
			return err
		}
		// Without a name, the data disappears even if the process is killed. Windows refuses this.
		_ = os.Remove(s.file.Name())
	}
	_, err = s.memory.WriteTo(s.file)
	return err
}

func (s *spool) reader() (io.Reader, error) {
	if s.file == nil {
		return bytes.NewReader(s.memory.Bytes()), nil
	}
	return s.file, rewind(s.file)
}
