package cli

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// escapingTerminal shows control characters as text. Keys, values, names and the messages of nodes
// come from others, and a terminal would obey their escape codes: erase lines, set its title, or fill
// the clipboard.
type escapingTerminal struct {
	file *os.File
	// progress allows a carriage return anywhere, because progress lines need it.
	progress bool

	mu sync.Mutex
	// partial is the end of the last write, if its meaning depends on the next byte.
	partial []byte
}

// escaping returns a writer that escapes control characters if w is a terminal, and otherwise w.
func escaping(w io.Writer, progress bool) io.Writer {
	if file, ok := w.(*os.File); ok && isTerminal(file) {
		return &escapingTerminal{file: file, progress: progress}
	}
	return w
}

// Fd is for isTerminal.
func (t *escapingTerminal) Fd() uintptr { return t.file.Fd() }

func (t *escapingTerminal) Write(text []byte) (int, error) {
	t.mu.Lock()
	var shown []byte
	shown, t.partial = escapeControls(append(t.partial, text...), t.progress)
	t.mu.Unlock()
	if _, err := t.file.Write(shown); err != nil {
		return 0, err
	}
	return len(text), nil
}

// escapeControls returns text as a terminal may get it, and the rest that needs more bytes. It keeps
// tabs and line breaks. JSON stays valid: its encoder leaves only characters that become \uXXXX here.
func escapeControls(text []byte, progress bool) (shown, rest []byte) {
	for utf8.FullRune(text) {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == '\r' && !progress && len(text) == 1:
			return shown, text
		case r == '\n', r == '\t', r == '\r' && (progress || text[1] == '\n'):
			shown = append(shown, text[0])
		case r < ' ', r == utf8.RuneError && size == 1:
			shown = fmt.Appendf(shown, `\x%02x`, text[0])
		case unicode.IsControl(r), reordersText(r):
			shown = fmt.Appendf(shown, `\u%04x`, r)
		default:
			shown = append(shown, text[:size]...)
		}
		text = text[size:]
	}
	return shown, text
}

// withoutEscapeCodes escapes the control characters in an attribute of a coloured log, whose handler
// would take them for colours.
func withoutEscapeCodes(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return a
	}
	shown, _ := escapeControls([]byte(a.Value.String()+"\n"), false) // the line break leaves no rest
	// In a value that it quotes, the handler even turns this text into the character.
	text := strings.ReplaceAll(string(shown[:len(shown)-1]), `\x1b`, `\u001b`)
	if text != a.Value.String() {
		a.Value = slog.StringValue(text)
	}
	return a
}

// reordersText reports whether a character changes the direction of the text after it.
func reordersText(r rune) bool { return r >= 0x202a && r <= 0x202e || r >= 0x2066 && r <= 0x2069 }
