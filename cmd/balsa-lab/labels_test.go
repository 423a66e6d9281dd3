package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"
)

// testLabels checks that no label covers a line, a dot or another label. The renderer could
// achieve that by leaving the labels out, so the test also counts them.
func testLabels(t *testing.T, dir string) {
	level.Night(t)
	script, err := os.ReadFile("testdata/overlaps.js")
	if err != nil {
		t.Fatal(err)
	}
	page := openLab(t, dir)
	browser.Evaluate[bool](page, string(script)+";true")
	for _, size := range []struct {
		name                   string
		width, height, percent int
	}{
		{"a lesson on a laptop", 1080, 450, 95},
		{"free play on a laptop", 862, 400, 88},
		{"a phone", 366, 440, 100},
	} {
		got := browser.Evaluate[struct {
			Covering       []string
			Labels, Wanted int
		}](page, fmt.Sprintf("overlaps(%d, %d)", size.width, size.height))
		if n := len(got.Covering); n > 0 {
			t.Errorf("%s: %d labels cover something, such as\n%s", size.name, n, strings.Join(got.Covering[:min(n, 10)], "\n"))
		}
		if 100*got.Labels < size.percent*got.Wanted {
			t.Errorf("%s: %d of %d labels are drawn, want at least %d%%", size.name, got.Labels, got.Wanted, size.percent)
		}
	}
}
