package api

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"balsa/api/wire"
)

func FuzzStreamWritesTheSameAsPackageJSON(f *testing.F) {
	for _, value := range []string{"", "a", "\x00\"\\<>&\x7f\n\b\f", "\u2028\u2029…", "\xff", "\xe2\x80", "\U0001F600", "\ufffd"} {
		for offset := range uint8(5) {
			f.Add(value, offset)
		}
	}
	f.Fuzz(func(t *testing.T, part string, offset uint8) {
		// The offset moves the ends of the pieces through the characters.
		long := strings.Repeat("-", int(offset)) + strings.Repeat(part, 3*streamPart/(len(part)+1))
		for _, value := range []string{part, long} {
			key := []byte("k" + part)
			var got, want bytes.Buffer
			out := newJSONStream(&got)
			out.WriteByte('{')
			out.keyValue(key, []byte(value))
			out.WriteString("}\n")
			out.end()
			encoder := json.NewEncoder(&want)
			encoder.SetEscapeHTML(false)
			if err := encoder.Encode(wire.NewKeyValue(key, []byte(value))); err != nil || got.String() != want.String() {
				t.Errorf("got %.200q, want %.200q, %v", &got, &want, err)
			}
		}
	})
}
