package docs_test

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	relativeLink   = regexp.MustCompile(`\]\(([^):#\s]*)(?:#([^)\s]+))?\)`)
	codeBlock      = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	heading        = regexp.MustCompile(`(?m)^#+ (.+)$`)
	explicitAnchor = regexp.MustCompile(`<a id="([^"]+)">`)
	notInAnchor    = regexp.MustCompile(`[^\pL\pN _-]`)
)

var pagesRoot = flag.String("pages", "..", "follow the links of the pages in this `directory`, such as an unpacked release archive")

func TestLinksLeadSomewhere(t *testing.T) {
	links := 0
	for _, page := range projectFiles(t, *pagesRoot) {
		if !strings.HasSuffix(page, ".md") {
			continue
		}
		for _, link := range relativeLink.FindAllStringSubmatch(prose(t, page), -1) {
			links++
			target, anchor := page, link[2]
			if link[1] != "" {
				target = filepath.Join(filepath.Dir(page), link[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if anchor != "" && !slices.Contains(anchors(prose(t, target)), anchor) {
				t.Errorf("%s: %s has no heading #%s", page, target, anchor)
			}
		}
	}
	if links < 500 {
		t.Errorf("found %d links", links)
	}
}

// pageInSource matches a page that a message, a comment or an alert names, and perhaps its section.
var pageInSource = regexp.MustCompile(`(?:\\?"([^"\\]+)\\?" (?:in|of) )?\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)

func TestPagesThatTheSourceNamesExist(t *testing.T) {
	kinds, named := []string{".go", ".js", ".html", ".py", ".ts", ".sh", ".yml", ".service", ".timer"}, 0
	for _, file := range projectFiles(t, "..") {
		if !slices.Contains(kinds, filepath.Ext(file)) || strings.HasSuffix(file, "_test.go") {
			continue
		}
		for line := range strings.Lines(readText(t, file)) {
			if !strings.Contains(line, ".md") {
				continue
			}
			for _, m := range pageInSource.FindAllStringSubmatch(line, -1) {
				named++
				page, anchor := filepath.Join("..", m[2]), m[3]
				if m[1] != "" {
					anchor = anchors("# " + m[1])[0]
				}
				if _, err := os.Stat(page); err != nil {
					t.Errorf("%s: %v", file, err)
				} else if anchor != "" && !slices.Contains(anchors(prose(t, page)), anchor) {
					t.Errorf("%s: %s has no heading #%s", file, m[2], anchor)
				}
			}
		}
	}
	if named < 30 {
		t.Errorf("found %d pages", named)
	}
}

// prose returns a page without its code blocks.
func prose(t *testing.T, page string) string {
	return codeBlock.ReplaceAllString(readText(t, page), "")
}

// anchors returns the names that GitHub gives to the headings of a page, and then the page's explicit anchors.
func anchors(text string) (names []string) {
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		names = append(names, strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	for _, m := range explicitAnchor.FindAllStringSubmatch(text, -1) {
		names = append(names, m[1])
	}
	return names
}
