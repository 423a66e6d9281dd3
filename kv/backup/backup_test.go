package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

var testHeader = Header{
	Cluster: "0ba15a00-0000-4000-8000-000000000001", Revision: 75,
	Time: time.Date(2026, 12, 17, 12, 0, 0, 0, time.UTC), Program: "v1.2.3",
}

// fileOf returns a backup with the given chunks.
func fileOf(t testing.TB, chunks ...string) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := NewWriter(&file, testHeader)
	if err != nil {
		t.Fatal(err)
	}
	for _, chunk := range chunks {
		if err := w.WriteChunk([]byte(chunk)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Finish(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// readAll returns the header and the chunks of a backup. The error is nil only if the
// backup is complete and intact.
func readAll(file io.Reader) (Header, []string, error) {
	r, err := NewReader(file)
	if err != nil {
		return Header{}, nil, err
	}
	var chunks []string
	for {
		chunk, err := r.Next()
		if err == io.EOF {
			return r.Header, chunks, nil
		}
		if err != nil {
			return r.Header, chunks, err
		}
		chunks = append(chunks, string(chunk))
	}
}

func TestReaderReturnsWhatWasWritten(t *testing.T) {
	for _, want := range [][]string{nil, {"a"}, {"a", strings.Repeat("b", 100_000), "c"}} {
		file := fileOf(t, want...)
		for _, r := range []io.Reader{bytes.NewReader(file), iotest.OneByteReader(bytes.NewReader(file)), iotest.DataErrReader(bytes.NewReader(file))} {
			header, got, err := readAll(r)
			if err != nil || header != testHeader || !slices.Equal(got, want) {
				t.Errorf("header %+v, %d chunks, %v; want %d chunks", header, len(got), err, len(want))
			}
		}
	}
}

func TestReaderRejectsEveryTruncation(t *testing.T) {
	file := fileOf(t, "first chunk", "second chunk")
	for n := range file {
		want := ErrIncomplete
		if n == 0 {
			want = errNotBackup
		}
		if _, _, err := readAll(bytes.NewReader(file[:n])); !errors.Is(err, want) {
			t.Errorf("the first %d of %d bytes: %v, want %v", n, len(file), err, want)
		}
	}
}

func TestReaderRejectsEveryChangedBit(t *testing.T) {
	file := fileOf(t, "first chunk", "second chunk")
	for i := range file {
		for bit := range 8 {
			file[i] ^= 1 << bit
			if _, _, err := readAll(bytes.NewReader(file)); err == nil {
				t.Errorf("bit %d of byte %d was changed, and the backup is accepted", bit, i)
			}
			file[i] ^= 1 << bit
		}
	}
}

func TestReaderExplainsRejection(t *testing.T) {
	broken := errors.New("the disk is broken")
	file := fileOf(t, "chunk")
	for name, test := range map[string]struct {
		file io.Reader
		want error
	}{
		"another kind of file": {strings.NewReader("{\"key\":\"value\"}\n{\"key\":\"value\"}\n"), errNotBackup},
		"a short file":         {strings.NewReader("hello"), errNotBackup},
		"a newer format":       {strings.NewReader(magicName + "2\n..."), errVersion},
		"a much newer format":  {strings.NewReader(magicName + "10\n..."), errVersion},
		"two backups":          {bytes.NewReader(slices.Concat(file, file)), ErrDamaged},
		"a long header":        {strings.NewReader(magic + "\xff\xff\xff\xff"), ErrDamaged},
		"a read error":         {io.MultiReader(bytes.NewReader(file[:len(file)-9]), iotest.ErrReader(broken)), broken},
		"an early read error":  {iotest.ErrReader(broken), broken},
	} {
		if _, _, err := readAll(test.file); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

func TestWriterRejectsInvalidChunks(t *testing.T) {
	w, err := NewWriter(io.Discard, testHeader)
	if err != nil {
		t.Fatal(err)
	}
	// An empty chunk would be read as the end.
	if w.WriteChunk(nil) == nil || w.WriteChunk(make([]byte, maxChunk+1)) == nil {
		t.Error("a chunk was accepted that no reader accepts")
	}
}

// failingWriter fails after n bytes.
type failingWriter struct{ n int }

var errFull = errors.New("no space left on device")

func (w *failingWriter) Write(p []byte) (int, error) {
	if len(p) > w.n {
		return w.n, errFull
	}
	w.n -= len(p)
	return len(p), nil
}

func TestWriterReportsFullDisk(t *testing.T) {
	for n := range fileOf(t, "chunk") {
		w, err := NewWriter(&failingWriter{n}, testHeader)
		if err == nil {
			err = w.WriteChunk([]byte("chunk"))
		}
		if err == nil {
			err = w.Finish()
		}
		if !errors.Is(err, errFull) {
			t.Errorf("disk full after %d bytes: %v", n, err)
		}
	}
}

// FuzzReader reads any data after a valid magic and before a valid checksum. A file that
// is accepted must have exactly the chunks that were found.
func FuzzReader(f *testing.F) {
	file := fileOf(f, "first chunk", "second chunk")
	f.Add(file[len(magic) : len(file)-sha256.Size])
	f.Add([]byte("\x02\x00\x00\x00{}\x00\x00\x00\x00"))
	f.Add([]byte("\x02\x00\x00\x00{}\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, content []byte) {
		body := slices.Concat([]byte(magic), content)
		sum := sha256.Sum256(body)
		_, chunks, err := readAll(bytes.NewReader(append(body, sum[:]...)))
		if err != nil {
			return
		}
		again := body[:len(magic)+4+int(binary.LittleEndian.Uint32(content))]
		for _, chunk := range append(chunks, "") {
			again = binary.LittleEndian.AppendUint32(slices.Clip(again), uint32(len(chunk)))
			again = append(again, chunk...)
		}
		if !bytes.Equal(again, body) {
			t.Errorf("%q was read as the chunks %q", body, chunks)
		}
	})
}
