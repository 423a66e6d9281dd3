package docs_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestChaptersAreNumberedAsTheyAreRead(t *testing.T) {
	chapter := regexp.MustCompile(`(?m)^\| (\[(\d+\. .+?)\]\((.+?)\))`)
	rows := chapter.FindAllStringSubmatch(readText(t, "book/README.md"), -1)
	if files, _ := filepath.Glob("book/[0-9][0-9]-*.md"); len(files) != len(rows) || len(rows) == 0 {
		t.Fatalf("the contents list %d chapters, but there are these files: %q", len(rows), files)
	}
	for i, row := range rows {
		title, file := row[2], row[3]
		text := strings.TrimSpace(readText(t, "book/"+file))
		if !strings.HasPrefix(title, fmt.Sprintf("%d. ", i)) || !strings.HasPrefix(file, fmt.Sprintf("%02d-", i)) ||
			!strings.HasPrefix(text, "# "+title+"\n") {
			t.Errorf("%s is chapter %d: give it that number in its name, its heading and the contents", file, i)
		}
		end := text[strings.LastIndex(text, "\n\n"):]
		if i+1 < len(rows) && !strings.Contains(end, "("+rows[i+1][3]+")") {
			t.Errorf("%s does not lead to the next chapter: end it with the line\nNext: %s", file, rows[i+1][1])
		}
	}
}
