package platform

import (
	"bytes"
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
	text, err := os.ReadFile(file)
	return PlainText(text), err
}
