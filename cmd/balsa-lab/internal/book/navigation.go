package book

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// contentsLine matches a heading of the contents, or the link with which a row of its tables begins.
var contentsLine = regexp.MustCompile(`(?m)^## (.+)|^\| \[(.+?)\]\((.+?)\)`)

// part is a section of the contents that lists pages.
type part struct {
	Title   string
	Entries []entry
}

// entry is a page, with the title that it has in the contents.
type entry struct {
	Title string
	page  *page
}

// partsOfContents returns the navigation, given the Markdown of the contents.
func partsOfContents(text string, pages map[string]*page) []part {
	parts := []part{{}}
	for _, m := range contentsLine.FindAllStringSubmatch(text, -1) {
		if m[1] != "" {
			parts = append(parts, part{Title: m[1]})
		} else if p := pages[path.Join(folder, m[3])]; p != nil {
			last := &parts[len(parts)-1]
			last.Entries = append(last.Entries, entry{m[2], p})
		}
	}
	return slices.DeleteFunc(parts, func(p part) bool { return len(p.Entries) == 0 })
}

func entriesOf(parts []part) (all []entry) {
	for _, p := range parts {
		all = append(all, p.Entries...)
	}
	return all
}

// IsChapter reports whether the page has a place in the reading order. An appendix has none.
func (p *page) IsChapter() bool {
	_, err := strconv.Atoi(p.number())
	return err == nil
}

func (p *page) isInBook() bool { return strings.HasPrefix(p.file, folder) }

// frame is a page with its navigation.
type frame struct {
	*page
	Parts []part
}

// Link returns the address of an entry.
func (f frame) Link(to entry) string {
	if f.file == wholeFile && to.page.isInBook() {
		return "#" + to.page.name()
	}
	return f.Root() + address(to.page.file)
}

// Is reports whether an entry is this page.
func (f frame) Is(e entry) bool { return e.page == f.page }

// IsIn reports whether this page belongs to a part. Outside the book, an entry stands for its folder.
func (f frame) IsIn(p part) bool {
	return slices.ContainsFunc(p.Entries, func(e entry) bool {
		return f.Is(e) || !f.isInBook() && strings.HasPrefix(f.file, path.Dir(e.page.file)+"/")
	})
}

// Neighbour returns the chapter before (-1) or after (1) this one, or nil.
func (f frame) Neighbour(distance int) *entry {
	chapters := slices.DeleteFunc(entriesOf(f.Parts), func(e entry) bool { return !e.page.IsChapter() })
	i := slices.IndexFunc(chapters, f.Is) + distance
	if i < 0 || i >= len(chapters) {
		return nil
	}
	return &chapters[i]
}
