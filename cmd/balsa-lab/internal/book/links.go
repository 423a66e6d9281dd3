package book

import (
	"io/fs"
	"path"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	extension "github.com/yuin/goldmark/v2/extension/ast"
)

// linkTo returns the address of a file of the repository, and records that the file needs a page.
// It returns "" if there is no such file: a reader who has deleted one still gets the lab.
func (p *page) linkTo(file, anchor string) string {
	if anchor != "" {
		anchor = "#" + anchor
	}
	if !p.links[file] {
		if _, err := fs.Stat(p.repository, file); err != nil {
			return ""
		}
		if isRun(file) {
			return p.Root() + "#" + path.Base(file)
		}
		p.links[file] = true
	}
	if !p.isInBook() && path.Dir(address(file)) == path.Dir(address(p.file)) {
		return path.Base(address(file)) + anchor // keep it short: a source page has hundreds of links
	}
	return p.Root() + address(file) + anchor
}

// follow returns where a link of the Markdown leads in the site.
func (p *page) follow(link string) string {
	if rest, ok := strings.CutPrefix(link, p.site); ok {
		return p.Root() + rest
	}
	if target, anchor, _ := strings.Cut(link, "#"); target != "" && !strings.Contains(target, ":") {
		if address := p.linkTo(path.Join(path.Dir(p.file), target), anchor); address != "" {
			return address
		}
	}
	return link
}

// anchorInSource returns the anchor that takes a link to the right line of a Go file, or "". It looks for a
// name in the link's text, as in [`Core.Step`](core.go), and then in the earlier cells of the same table row.
func (p *page) anchorInSource(link *ast.Link, source []byte) string {
	file := path.Join(path.Dir(p.file), link.Destination.Value(source))
	if path.Ext(file) != ".go" {
		return ""
	}
	labels := []ast.Node{link}
	if cell, ok := link.Parent().(*extension.TableCell); ok {
		for other := cell.PreviousSibling(); other != nil; other = other.PreviousSibling() {
			labels = append(labels, other)
		}
	}
	for _, label := range labels {
		if code, ok := label.FirstChild().(*ast.CodeSpan); ok {
			if anchor := p.anchorOf(code.Value.Value(source), file); anchor != "" {
				return "#" + anchor
			}
		}
	}
	return ""
}

// anchorOf returns the anchor of a rule or a Go name in a file, or "".
func (p *page) anchorOf(name, file string) string {
	if p.rules[name].code == file {
		return ruleAnchor(name)
	}
	text, _ := fs.ReadFile(p.repository, file) // see linkTo
	for line := range strings.Lines(string(text)) {
		if declared(line) == name {
			return name // unlike a line number, it outlasts a change of the file
		}
	}
	if to := p.definitions.lookUp(file, name); to.file == file {
		return lineAnchor(to.line)
	}
	return ""
}
