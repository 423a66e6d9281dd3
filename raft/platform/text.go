package platform

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// DecodeText returns a user's text as UTF-8 without a byte order mark. Some editors on Windows write the mark, and
// ">" in Windows PowerShell writes UTF-16 with one. Any other text stays as it is, even if it is not valid UTF-8.
func DecodeText(text io.Reader) io.Reader {
	return transform.NewReader(text, unicode.BOMOverride(transform.Nop))
}

// PlainText converts a text with [DecodeText], and gives it Unix line ends.
func PlainText(text []byte) []byte {
	decoded, _ := io.ReadAll(DecodeText(bytes.NewReader(text))) // neither the reader nor the decoder can fail
	return bytes.ReplaceAll(decoded, []byte("\r\n"), []byte("\n"))
}

// ReadText reads a file that a user may have edited, and converts it with [PlainText].
func ReadText(file string) ([]byte, error) {
	text, err := ReadFile(file)
	return PlainText(text), err
}

// maxFile is enough for the longest scenario of the simulator. Certificates, keys and source code are far shorter.
const maxFile = 32 << 20

// ReadFile is like [os.ReadFile], but fails for more than 32 MiB: a user may name a backup or a device by mistake.
func ReadFile(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return ReadAtMost(file, maxFile, name)
}

// ReadAtMost is like [io.ReadAll], but fails if there are more bytes than a limit. The error contains the name.
func ReadAtMost(in io.Reader, limit int, name string) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(in, int64(limit)+1))
	if len(content) > limit {
		return nil, fmt.Errorf("%s is longer than %d bytes: check that it is the right file", name, limit)
	}
	return content, err
}
