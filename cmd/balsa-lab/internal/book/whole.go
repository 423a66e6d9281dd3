package book

import (
	"fmt"
	"html/template"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	anchorAttribute = regexp.MustCompile(` id="([^"]*)"`)
	linkAttribute   = regexp.MustCompile(` href="([^"#]*)(?:#([^"]*))?"`)
)

const howToSearch = `<p id="how-to-search">This page contains the whole book. To search it, press Ctrl+F (⌘F on a Mac),
or choose “Find” in your browser’s menu. To print it with all solutions, press Ctrl+P (⌘P).</p>
`

// wholeBook returns one page with all chapters, which a browser can search and print. Chapters
// have headings in common, so each anchor there begins with the name of its chapter.
func wholeBook(chapters []*page) *page {
	whole := &page{file: wholeFile, Title: "The whole book", Body: howToSearch}
	for _, chapter := range chapters {
		html := anchorAttribute.ReplaceAllString(string(chapter.Body), ` id="`+chapter.name()+`/$1"`)
		html = linkAttribute.ReplaceAllStringFunc(html, func(match string) string {
			m := linkAttribute.FindStringSubmatch(match)
			target := chapter
			if m[1] != "" {
				i := slices.IndexFunc(chapters, func(p *page) bool { return m[1] == chapter.Root()+address(p.file) })
				if i < 0 {
					return match
				}
				target = chapters[i]
			}
			return fmt.Sprintf(` href="#%s"`, path.Join(target.name(), m[2]))
		})
		whole.Body += template.HTML(fmt.Sprintf("<section id=\"%s\">\n%s</section>\n", chapter.name(), html))
	}
	return whole
}

// name returns a name such as "03-replication".
func (p *page) name() string { return strings.TrimSuffix(path.Base(address(p.file)), ".html") }
