package platform

import (
	"bytes"
	"encoding/binary"
	"os"
	"unicode/utf16"
)

// PlainText returns a text as UTF-8 with Unix line ends and without a byte order mark. Editors on
// Windows save files with CRLF, some with the mark, and ">" in Windows PowerShell writes UTF-16.
func PlainText(text []byte) []byte {
	if rest, ok := bytes.CutPrefix(text, []byte{0xff, 0xfe}); ok && len(rest)%2 == 0 {
		units := make([]uint16, len(rest)/2)
		for i := range units {
			units[i] = binary.LittleEndian.Uint16(rest[2*i:])
		}
		text = []byte(string(utf16.Decode(units)))
	}
	return bytes.ReplaceAll(bytes.TrimPrefix(text, []byte("\ufeff")), []byte("\r\n"), []byte("\n"))
}

// ReadText reads a file that a user may have edited, and converts it with [PlainText].
func ReadText(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	return PlainText(text), err
}
