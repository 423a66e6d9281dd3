package docs_test

import (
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

var bookSection = regexp.MustCompile(`"docs/(book/[^#"]+)#([^"]*)"`)

func TestReadingsOfExercisesExist(t *testing.T) {
	sections := bookSection.FindAllStringSubmatch(readText(t, "../cmd/balsa-exercise/exercises.go"), -1)
	if len(sections) < 25 {
		t.Fatalf("found %d sections; has exercises.go changed its form?", len(sections))
	}
	for _, s := range sections {
		if !slices.Contains(anchors(prose(t, s[1])), s[2]) {
			t.Errorf("exercises.go: %s has no heading #%s", s[1], s[2])
		}
	}
}
