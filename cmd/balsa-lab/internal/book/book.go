// Package book renders the Markdown in docs/book as HTML pages next to the lab.
//
// The pages work without a network: each file of the repository that a page links to becomes
// a page, too. A figure is the same SVG as in the Markdown, to which book.js adds buttons.
//
// Files:
//
//   - The site: book.go (which pages there are), navigation.go, whole.go (all chapters on one page), links.go,
//     site.go (links to the lab), page.html, book.css, print.css and book.js.
//   - A page of text: markdown.go, numbers.go (its sections, figures and mentions of chapters), code.go (a code
//     block), excerpt.go (the code that a chapter quotes) and rules.go (links between a rule's text and its code).
//   - A page of source: source.go, highlight.go, definitions.go (where names lead) and comments.go.
package book

import (
	"bytes"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"balsa/raft/platform"
)

const (
	folder = "docs/book/"
	// contents lists the pages of the navigation, in their order.
	contents = folder + "README.md"
	// wholeFile stands for the page with all chapters, which has no Markdown of its own.
	wholeFile = folder + "whole.md"
)

//go:embed page.html book.css print.css book.js
var assets embed.FS

var layout = template.Must(template.ParseFS(assets, "page.html"))

// sources is what all pages are made from.
type sources struct {
	repository fs.FS
	// site is the address with which links to the lab begin.
	site        string
	definitions *definitions
	rules       map[string]rule
}

func openSources(repository fs.FS) (*sources, error) {
	site, err := SiteAddress(repository)
	if err != nil {
		return nil, fmt.Errorf("rendering the book: %w", err)
	}
	return &sources{repository, site, newDefinitions(repository), findRules(repository)}, nil
}

// page is a file of the repository, as HTML.
type page struct {
	*sources
	file     string
	Title    string
	Body     template.HTML
	IsSource bool
	// links are the files that the page links to.
	links map[string]bool
}

// Render returns the files of the book, by their paths in the lab's site.
func Render(repository fs.FS) (map[string][]byte, error) {
	s, err := openSources(repository)
	if err != nil {
		return nil, err
	}
	site := map[string][]byte{}
	for _, name := range []string{"book.css", "print.css", "book.js"} {
		content, err := assets.ReadFile(name)
		if err != nil {
			return nil, err
		}
		site["book/"+name] = content
	}
	pages := map[string]*page{}
	for queue := []string{contents}; len(queue) > 0; queue = queue[1:] {
		file := queue[0]
		switch {
		case pages[file] != nil:
		case isImage(file):
			site[address(file)], err = fs.ReadFile(repository, file)
		default:
			if pages[file], err = s.read(file); err == nil {
				queue = slices.AppendSeq(queue, maps.Keys(pages[file].links))
			}
		}
		if err != nil {
			return nil, fmt.Errorf("rendering the book: %w", err)
		}
	}
	text, err := fs.ReadFile(repository, contents)
	if err != nil {
		return nil, fmt.Errorf("rendering the book: %w", err)
	}
	parts := partsOfContents(string(platform.PlainText(text)), pages)
	chapters := []*page{pages[contents]}
	for _, e := range entriesOf(parts) {
		if e.page.isInBook() {
			chapters = append(chapters, e.page)
		}
	}
	pages[wholeFile] = wholeBook(chapters)
	for file, p := range pages {
		var out bytes.Buffer
		if err := layout.Execute(&out, frame{p, parts}); err != nil {
			return nil, err
		}
		site[address(file)] = out.Bytes()
	}
	return site, nil
}

// Text returns the HTML of a chapter, without the page around it.
func Text(repository fs.FS, name string) (string, error) {
	s, err := openSources(repository)
	if err != nil {
		return "", err
	}
	p, err := s.read(folder + name)
	if err != nil {
		return "", fmt.Errorf("rendering the book: %w", err)
	}
	return string(p.Body), nil
}

// read returns the page for a file or a directory.
func (s *sources) read(file string) (*page, error) {
	p := &page{sources: s, file: file, Title: file, links: map[string]bool{}}
	if entries, err := fs.ReadDir(s.repository, file); err == nil {
		return p, p.renderMarkdown(listing(file, entries))
	}
	text, err := fs.ReadFile(s.repository, file)
	if err != nil {
		return nil, err
	}
	text = platform.PlainText(text)
	if path.Ext(file) == ".md" {
		return p, p.renderMarkdown(text)
	}
	p.renderSource(string(text))
	return p, nil
}

// listing returns Markdown with the names in a directory. They are no links: these would lead
// to the whole repository.
func listing(dir string, entries []fs.DirEntry) []byte {
	text := fmt.Appendf(nil, "# %s\n\nThis folder of the repository contains:\n\n", dir)
	for _, entry := range entries {
		if !platform.IsStray(entry.Name()) {
			text = fmt.Appendf(text, "- `%s`\n", entry.Name())
		}
	}
	return text
}

func isImage(file string) bool { return path.Ext(file) == ".png" || path.Ext(file) == ".svg" }

// address returns the path in the site for a file of the repository.
func address(file string) string {
	name, inBook := strings.CutPrefix(file, folder)
	switch {
	case file == contents:
		return "book/index.html"
	case isImage(file):
		return "book/files/" + file
	case inBook:
		return "book/" + strings.TrimSuffix(name, ".md") + ".html"
	}
	return strings.ReplaceAll("book/files/"+file+".html", "/.", "/dot-") // GitHub Pages leaves out hidden files
}

// Root leads from the page to the top of the site, which any web server may serve at any path.
func (p *page) Root() string { return strings.Repeat("../", strings.Count(address(p.file), "/")) }
