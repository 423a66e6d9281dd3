package docs_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	ruleName  = regexp.MustCompile("`([a-z]+\\.[a-z-]+)`")
	chapterOf = regexp.MustCompile(`^\d\d-`)
)

func bookPages(t *testing.T) []string {
	pages, err := filepath.Glob("book/[^.]*.md")
	if err != nil || len(pages) < 12 {
		t.Fatalf("the book has the pages %q: %v", pages, err)
	}
	return pages
}

func TestChaptersAreListedAndNameRealExercises(t *testing.T) {
	contents, index := readText(t, "book/README.md"), readText(t, "book/questions.md")
	exercises := readText(t, "../cmd/balsa-exercise/exercises.go")
	for _, file := range bookPages(t) {
		name := filepath.Base(file)
		if name != "README.md" && !strings.Contains(contents, "]("+name+")") {
			t.Errorf("the contents do not list %s", name)
		}
		if !chapterOf.MatchString(name) {
			continue
		}
		text := prose(t, file)
		if !strings.Contains(index, "]("+name) {
			t.Errorf("no question in the index leads to %s", name)
		}
		_, tasks, _ := strings.Cut(text, "## Try it")
		for _, m := range ruleName.FindAllStringSubmatch(tasks, -1) {
			if !strings.Contains(exercises, `"`+m[1]+`"`) {
				t.Errorf("%s: there is no exercise %s", name, m[1])
			}
		}
	}
}

var (
	inlineCode = regexp.MustCompile("`[^`]*`")
	// sectionSign matches a citation such as §5.2, and the word "paper" if that comes just before it.
	sectionSign = regexp.MustCompile(`(\b[Pp]aper(?:['’]s)?\s+)?§\S*`)
)

// The site numbers the book's own sections, so a bare §5.4 could mean either the book or the paper.
func TestCitationsNameThePaper(t *testing.T) {
	for _, file := range bookPages(t) {
		text := inlineCode.ReplaceAllString(prose(t, file), "code")
		for _, m := range sectionSign.FindAllStringSubmatch(text, -1) {
			if m[1] == "" {
				t.Errorf(`%s: %q could be a section of the book: put "paper" or "the paper's" before it`, file, m[0])
			}
		}
	}
}

const readingHeader = "| Exercise | Read first |\n|---|---|\n"

var (
	readingTable    = regexp.MustCompile(regexp.QuoteMeta(readingHeader) + `(?:\|.*\n)*`)
	exerciseReading = regexp.MustCompile(`(?s)Rule: +"([^"]+)".*?Read: +\[\]string\{(.*?)\}`)
	bookSection     = regexp.MustCompile(`"docs/(book/[^#"]+)#?([^"]*)"`)
)

func TestReadingsOfExercisesAreThoseOfTheSource(t *testing.T) {
	const file = "reference/exercise-reading.md"
	page := readText(t, file)
	exercises := exerciseReading.FindAllStringSubmatch(readText(t, "../cmd/balsa-exercise/exercises.go"), -1)
	if len(exercises) < 25 || !readingTable.MatchString(page) {
		t.Fatalf("found %d exercises; has exercises.go or the table in %s changed its form?", len(exercises), file)
	}
	var rows strings.Builder
	for _, e := range exercises {
		var links []string
		for _, section := range bookSection.FindAllStringSubmatch(e[2], -1) {
			links = append(links, sectionLink(t, section[1], section[2]))
		}
		fmt.Fprintf(&rows, "| `%s` | %s |\n", e[1], strings.Join(links, ", "))
	}
	checkPage(t, file, readingTable.ReplaceAllLiteralString(page, readingHeader+rows.String()))
}

// sectionLink returns a link from a reference page to a section of the book, followed by its chapter or appendix.
func sectionLink(t *testing.T, file, anchor string) string {
	text := prose(t, file)
	i := slices.Index(anchors(text), anchor)
	headings := heading.FindAllStringSubmatch(text, -1)
	if i < 0 || i >= len(headings) {
		t.Fatalf("exercises.go: %s has no heading #%s", file, anchor)
	}
	part, _, _ := strings.Cut(strings.Replace(headings[0][1], "Appendix", "appendix", 1), ":")
	if number, _, ok := strings.Cut(part, ". "); ok {
		part = "chapter " + number
	}
	return fmt.Sprintf("[%s](../%s#%s) (%s)", headings[i][1], file, anchor, part)
}
