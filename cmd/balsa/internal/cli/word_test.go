package cli

import (
	"strconv"
	"strings"
	"testing"
)

func TestWordIsQuotedOnlyIfNecessary(t *testing.T) {
	texts := []string{"", "größe", "a\u00a0b", "\u202e"}
	for c := range 256 {
		texts = append(texts, string([]byte{byte(c)}), string([]byte{'a', byte(c), 'z'}))
	}
	for _, text := range texts {
		want := strconv.Quote(text)
		if text != "" && want == `"`+text+`"` && !strings.Contains(text, " ") {
			want = text
		}
		if got := word([]byte(text)); got != want {
			t.Errorf("%q is printed as %s, want %s", text, got, want)
		}
	}
}
