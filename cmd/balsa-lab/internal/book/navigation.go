package book

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// contentsLine matches a heading of the contents, or the link with which a row of its tables begins.
var contentsLine = regexp.MustCompile(`(?m)^## (Step (\d): )?(.+)|^\| \[(.+?)\]\((.+?)\)`)

// part is a section of the contents that lists pages.
type part struct {
	// Step is the number of one of the reader's steps, and "" for the parts after them.
	Step          string
	Title, Anchor string
	Entries       []entry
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
		if m[3] != "" {
			parts = append(parts, part{Step: m[2], Title: m[3], Anchor: headingAnchor(m[1] + m[3])})
		} else if p := pages[path.Join(folder, m[5])]; p != nil {
			last := &parts[len(parts)-1]
			last.Entries = append(last.Entries, entry{m[4], p})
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

// Neighbour returns the entry before (-1) or after (1) this page, or nil.
func (f frame) Neighbour(distance int) *entry {
	entries := entriesOf(f.Parts)
	i := slices.IndexFunc(entries, f.Is) // -1 for the contents page, which comes before entry 0
	if i < 0 && f.file != contents || i+distance < 0 || i+distance >= len(entries) {
		return nil
	}
	return &entries[i+distance]
}
