package cli

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestColouredLogContainsNoForeignEscapeCodes(t *testing.T) {
	var log strings.Builder
	const code = "\x1b[2K"
	slog.New(new(logSettings).handler(&log, slog.LevelInfo, true)).Info(code, "name", `a \x1b[2K`, "error", errors.New("b "+code))
	if strings.Contains(log.String(), code) || strings.Count(log.String(), "[2K") != 3 {
		t.Errorf("the log is %q", &log)
	}
}

func TestControlCharactersAreEscapedAcrossWrites(t *testing.T) {
	for text, want := range map[string]string{
		"Zürich\t日本\r\n":          "Zürich\t日本\r\n",
		"\x1b]0;title\a\x1b[2K\n": `\x1b]0;title\x07\x1b[2K` + "\n",
		"wrong\rright\b\n":        `wrong\x0dright\x08` + "\n",
		"\x9b\u009b\x7f\u202e\n":  `\x9b\u009b\u007f\u202e` + "\n",
		"\xe6\x97\n":              `\xe6\x97` + "\n",
	} {
		for split := range len(text) {
			first, rest := escapeControls([]byte(text[:split]), false)
			second, rest := escapeControls(append(rest, text[split:]...), false)
			if got := string(first) + string(second); got != want || len(rest) > 0 {
				t.Errorf("%q, split at %d: %q and the rest %q, want %q", text, split, got, rest, want)
			}
		}
	}
}
