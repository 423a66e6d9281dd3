package docs_test

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// To update the page after a change: go test ./docs/internal -run LanguagesPage -update
func TestLanguagesPageHasThePrograms(t *testing.T) {
	names := map[string]string{".py": "python", ".ts": "ts", ".js": "js"}
	listing := regexp.MustCompile("(?ms)^(\\[`[^`]+`\\]\\(\\.\\./(languages/[^)]+)\\):\n)(?:```\\w+\n.*?^```\n)?")
	page := listing.ReplaceAllStringFunc(readText(t, "use/languages.md"), func(match string) string {
		m := listing.FindStringSubmatch(match)
		return fmt.Sprintf("%s```%s\n%s```\n", m[1], names[path.Ext(m[2])], readText(t, m[2]))
	})
	checkPage(t, "use/languages.md", page)
	files, _ := filepath.Glob("languages/[^.]*")
	for _, file := range files {
		if names[path.Ext(file)] != "" && !strings.Contains(page, "](../"+filepath.ToSlash(file)+")") {
			t.Errorf("languages.md does not link to %s", file)
		}
	}
}
