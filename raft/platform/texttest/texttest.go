// Package texttest encodes the input for tests of the readers of users' text. It is public because tests in
// other folders import it.
package texttest

import (
	"encoding/binary"
	"unicode/utf16"
)

// Encodings returns a text in each encoding that a reader must accept, by name.
func Encodings(text string) map[string]string {
	return map[string]string{
		"UTF-8":             text,
		"UTF-8 with a mark": "\ufeff" + text,
		"UTF-16LE":          UTF16(binary.LittleEndian, text),
		"UTF-16BE":          UTF16(binary.BigEndian, text),
	}
}

// UTF16 returns a text in UTF-16, with a byte order mark.
func UTF16(order binary.AppendByteOrder, text string) string {
	var encoded []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		encoded = order.AppendUint16(encoded, unit)
	}
	return string(encoded)
}
