package history

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"balsa/raft/platform"
)

var (
	errTooManyLines = fmt.Errorf("more than %d lines; check the keys in several files", MaxLines)
	errTooLarge     = fmt.Errorf("larger than %d bytes; check the keys in several files", MaxJepsen)
)

// ReadAny reads a history in the format of this package or of Jepsen, even if it is
// compressed with gzip. The beginning of the file decides which.
//
// If r can seek, as a regular file can, a history above the limits is rejected before any of it
// is kept in memory.
func ReadAny(r io.Reader) (History, error) { return readAny(r, nil, false) }

// ReadAnyWithInitial is like [ReadAny], but initial, unless it is nil, replaces the initial value of the file.
// The reader needs it to decide whether a value such as [] stands for a missing key.
//
// Explanations of the returned history show times as they appear in the file. In contrast, [Read] and [ReadAny] are the
// inverse of [Write], so they assume that a file in this package's format has its times in nanoseconds.
func ReadAnyWithInitial(r io.Reader, initial *Text) (History, error) {
	return readAny(r, initial, true)
}

func readAny(r io.Reader, initial *Text, keepsNotation bool) (History, error) {
	var size fileSize
	if file, ok := r.(io.ReadSeeker); ok {
		var err error
		if size, err = measure(file); err != nil {
			return History{}, err
		}
	}
	f, err := open(r)
	switch {
	case err != nil:
		return History{}, err
	case f.isJepsen:
		return readJepsen(f, size.bytes, initial)
	}
	return read(f, int(min(size.lines+1, size.bytes/shortestOperation)), initial, keepsNotation)
}

// shortestOperation is less than the length of any line with an operation.
const shortestOperation = 64

// openFile is the text of a file.
type openFile struct {
	*bufio.Reader
	isJepsen, isCompressed bool
}

// open recognizes a file by its beginning.
func open(r io.Reader) (f openFile, err error) {
	const lookahead = 1 << 16
	f.Reader = bufio.NewReaderSize(r, lookahead)
	if magic, _ := f.Peek(2); string(magic) == "\x1f\x8b" {
		unzipped, err := gzip.NewReader(f.Reader)
		if err != nil {
			return f, fmt.Errorf("history: %w", explainGzip(err))
		}
		f.Reader, f.isCompressed = bufio.NewReaderSize(gzipReader{unzipped}, lookahead), true
	}
	f.Reader = bufio.NewReaderSize(decodeText(f.Reader), lookahead)
	start, err := f.Peek(lookahead)
	if err != nil && err != io.EOF {
		return f, fmt.Errorf("history: %w", err)
	}
	start = bytes.TrimLeft(start, " \t\r\n,")
	switch {
	case len(start) == 0:
	case bytes.HasPrefix(start, []byte("JEPSEN")):
		return f, fmt.Errorf("history: %w: the file is in Jepsen's binary format; use the history.edn beside it", ErrFormat)
	case binaryStart.Match(start): // otherwise jepsenLine would find a log even inside an archive
		return f, fmt.Errorf("history: %w: the file is binary; unpack it, or save it as UTF-8", ErrFormat)
	case jsonStart.Match(start):
		first := start[bytes.IndexByte(start, '{'):]
		if n := objectLength(first); n > 0 {
			first = first[:n]
		}
		f.isJepsen = jepsenField.Match(first) && !ownField.Match(first)
	case startsEDN(start[0]), jepsenLine.Match(start), jepsenLog.Match(start):
		f.isJepsen = true
	default:
		return f, lineError(1, fmt.Errorf(`want a file that begins with {"format":%q,... or a history.edn of Jepsen`, formatName))
	}
	return f, nil
}

func decodeText(r io.Reader) io.Reader { return textReader{platform.DecodeText(r)} }

// textReader fills the whole buffer in each read. [eachObject] scans an incomplete object again after every read, so
// with the decoder's reads of 4 KiB, a long object would take quadratic time.
type textReader struct{ io.Reader }

func (r textReader) Read(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = r.Reader.Read(p[n:])
		n += more
	}
	return n, err
}

// gzipReader explains the errors of a compressed file.
type gzipReader struct{ *gzip.Reader }

func (r gzipReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	return n, explainGzip(err)
}

func explainGzip(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the compressed file is truncated: %w", ErrFormat, err)
	}
	return err
}

// startsEDN reports whether a file that begins with c can be EDN, or maps in JSON.
func startsEDN(c byte) bool { return strings.IndexByte("{[(;#", c) >= 0 }

var (
	// binaryStart matches a zero byte in the first line, before any string: a string of EDN may contain one.
	binaryStart = regexp.MustCompile(`^[^"\n]*\x00`)
	// jsonStart matches the beginning of JSON, and what Python and JavaScript print instead of it.
	jsonStart   = regexp.MustCompile(`^\[?\s*\{\s*("[^"]*"\s*:|'|\w+:)`)
	jepsenField = regexp.MustCompile(`":?process"\s*:|":?type"\s*:\s*":?(invoke|ok|fail|info)"`)
	ownField    = regexp.MustCompile(`^\[?\s*\{\s*"(format|version|model|initial|op|event)"`)
)

type fileSize struct{ bytes, lines int64 }

// measure returns the size of the text, or an error if it is above the limits. The size is zero if
// the file cannot seek after all.
func measure(file io.ReadSeeker) (size fileSize, err error) {
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return size, nil
	}
	f, err := open(file)
	if err != nil {
		return size, err
	}
	if f.isJepsen && !f.isCompressed {
		size.bytes, err = file.Seek(0, io.SeekEnd)
		size.bytes -= start
	} else {
		size, err = f.size()
	}
	switch {
	case err != nil:
		return size, fmt.Errorf("history: %w", err)
	case f.isJepsen && size.bytes > MaxJepsen:
		return size, fmt.Errorf("history: %w: %w", ErrFormat, errTooLarge)
	case !f.isJepsen && size.lines > MaxLines:
		return size, fmt.Errorf("history: %w: %w", ErrFormat, errTooManyLines)
	}
	if _, err := file.Seek(start, io.SeekStart); err != nil {
		return size, fmt.Errorf("history: %w", err)
	}
	return size, nil
}

// size counts until the end of the text, or until a limit is exceeded.
func (f openFile) size() (size fileSize, err error) {
	buffer := make([]byte, 1<<16)
	lineStart := int64(0)
	for err == nil {
		var n int
		n, err = f.Read(buffer)
		if last := bytes.LastIndexByte(buffer[:n], '\n'); last >= 0 {
			lineStart = size.bytes + int64(last)
		}
		size.bytes, size.lines = size.bytes+int64(n), size.lines+int64(bytes.Count(buffer[:n], []byte("\n")))
		if f.isJepsen && size.bytes > MaxJepsen || !f.isJepsen && (size.lines > MaxLines || size.bytes-lineStart > MaxLine) {
			return size, nil
		}
	}
	if err == io.EOF {
		err = nil
	}
	return size, err
}
