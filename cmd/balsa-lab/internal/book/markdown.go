package book

import (
	"bytes"
	"fmt"
	"html/template"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/renderer"
	"github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"

	"balsa/raft/platform"
)

// The pages are balsa's own, and contain HTML: <details> hides the answer to a question.
var markdown = goldmark.New(
	goldmark.WithExtensions(extension.Table),
	goldmark.WithRendererOptions(html.WithUnsafe(), renderer.WithNodeRenderers(util.Prioritized(codeRenderer{}, 0))),
)

var (
	// figure matches the directive of a figure, its image, and its caption.
	figure = regexp.MustCompile(`(?m)^<!-- figure: (?s:.*?)-->\n!\[.*\]\((.+)\)\n\n((?:.+\n)+)`)
	// drawing matches the image of a drawing, and its caption.
	drawing = regexp.MustCompile(`(?m)^(!\[.*\]\(drawings/.+\)\n)\n((?:.+\n)+)`)
	// nextLink matches a chapter's last line, which the site's own navigation replaces.
	nextLink    = regexp.MustCompile(`\nNext: \[.+\]\(.+\)\n$`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
)

// accessibleTables lets the keyboard scroll a wide table, and keeps a screen reader from announcing an empty header.
var accessibleTables = strings.NewReplacer("<table>", `<table tabindex="0">`, "<th></th>", "<td></td>")

func (p *page) renderMarkdown(source []byte) error {
	if p.isInBook() {
		source = nextLink.ReplaceAll(source, nil)
	}
	source = p.includeFigures(source)
	source = drawing.ReplaceAll(source, []byte("<figure>\n\n$1\n<figcaption>\n\n$2\n</figcaption>\n</figure>\n"))
	excerpts := excerptsOf(p.repository, source)
	document := markdown.Parser().Parse(text.NewReader(source))
	err := ast.Walk(document, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Heading:
			title := string(n.Lines().Value(source))
			n.SetAttributeString("id", headingAnchor(title))
			if n.Level == 1 {
				p.Title = strings.ReplaceAll(title, "`", "")
			}
		case *ast.CodeBlock:
			n.SetAttributeString(rendered, p.renderCode(string(n.Lines().Value(source)), "", quoted{}))
		case *ast.FencedCodeBlock:
			code := string(n.Lines().Value(source))
			n.SetAttributeString(rendered, p.renderCode(code, string(n.Language(source)), excerpts[code]))
		case *ast.Image:
			n.Destination = p.follow(string(n.Destination))
		case *ast.Link:
			n.Destination = p.follow(string(n.Destination) + p.anchorInSource(n, source))
		}
		return ast.WalkContinue, nil
	})
	if err != nil {
		return err
	}
	var out bytes.Buffer
	err = markdown.Renderer().Render(&out, source, document)
	body := p.linkRules(p.anchorRows(accessibleTables.Replace(out.String())))
	if p.isInBook() {
		body = p.linkChapters(p.numberFigures(p.numberSections(body)))
	}
	p.Body = template.HTML(body)
	return err
}

// includeFigures replaces the image of each figure by the SVG itself, so that book.js can reveal it
// step by step.
func (p *page) includeFigures(source []byte) []byte {
	return figure.ReplaceAllFunc(source, func(match []byte) []byte {
		m := figure.FindSubmatch(match)
		svg, err := fs.ReadFile(p.repository, path.Join(path.Dir(p.file), string(m[1])))
		if err != nil {
			return match // see linkTo
		}
		return fmt.Appendf(nil, "<figure class=\"steps\">\n%s<figcaption>\n\n%s\n</figcaption>\n</figure>\n", platform.PlainText(svg), m[2])
	})
}

// headingAnchor returns the same anchor as GitHub, so that a link works in both places.
func headingAnchor(title string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}
