package platform

import (
	"bytes"
	"errors"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// DecodeText returns a user's text as UTF-8 without a byte order mark. Some editors on Windows write the mark, and
// ">" in Windows PowerShell writes UTF-16 with one. Any other text stays as it is, even if it is not valid UTF-8.
func DecodeText(text io.Reader) io.Reader {
	return transform.NewReader(text, &decoder{Transformer: unicode.BOMOverride(transform.Nop)})
}

// PlainText converts a text with [DecodeText], and gives it Unix line ends. It returns damaged UTF-16 unchanged, so
// that the parser rejects it.
func PlainText(text []byte) []byte {
	decoded, err := io.ReadAll(DecodeText(bytes.NewReader(text)))
	if err != nil {
		return text
	}
	return bytes.ReplaceAll(decoded, []byte("\r\n"), []byte("\n"))
}

// ReadText reads a file that a user may have edited, and converts it with [PlainText].
func ReadText(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	return PlainText(text), err
}

// ErrDamagedUTF16 is returned by the reader of [DecodeText], after the text before the damage.
var ErrDamagedUTF16 = errors.New("the UTF-16 text is damaged or contains U+FFFD: write it again, as UTF-8")

// decoder keeps x/text's decoder from waiting after a short line, and from hiding damage.
type decoder struct {
	transform.Transformer
	begun bool
}

func (d *decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	// BOMOverride waits for three bytes, but a program that has printed "1\n" may be waiting for us.
	isShortLine := !d.begun && len(src) < 3 && bytes.Contains(src, []byte("\n"))
	written, read, err = d.Transformer.Transform(dst, src, atEOF || isShortLine)
	d.begun = d.begun || read > 0

	// It replaces all invalid UTF-16 with U+FFFD, which would make different values equal.
	if converted := !bytes.HasSuffix(src[:read], dst[:written]); converted {
		if damage := bytes.Index(dst[:written], []byte("\ufffd")); damage >= 0 {
			return damage, read, ErrDamagedUTF16
		}
	}
	return written, read, err
}
