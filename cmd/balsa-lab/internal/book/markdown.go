package book

import (
	"bytes"
	"fmt"
	"html/template"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"

	"balsa/raft/platform"
)

var markdownParser = parser.New(parser.WithExtensions(extension.NewTableParser()))

// The pages are balsa's own, and contain HTML: <details> hides the answer to a question.
var htmlRenderer = html.New(
	html.WithUnsafe(),
	html.WithExtensions(extension.NewTableHTMLRenderer()),
	html.WithNodeRenderer(ast.KindCodeBlock, html.NodeRendererFunc(writeCode)),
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
	document := markdownParser.Parse(source)
	err := ast.Walk(document, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Heading:
			title := text.NewLines(n.Source()).Str(source)
			n.SetAttribute("id", text.NewMultiLineValue(headingAnchor(title), text.IdentityDecoder))
			if n.Level == 1 {
				p.Title = strings.ReplaceAll(title, "`", "")
			}
		case *ast.CodeBlock:
			code := n.Value.Str(source)
			language, _ := n.Language(source)
			n.Value = text.NewLines(p.renderCode(code, language, excerpts[code]))
		case *ast.Image:
			n.Destination = text.NewSingleLineValue(p.follow(n.Destination.Value(source)), text.IdentityDecoder)
		case *ast.Link:
			link := n.Destination.Value(source) + p.anchorInSource(n, source)
			n.Destination = text.NewSingleLineValue(p.follow(link), text.IdentityDecoder)
		}
		return ast.WalkContinue, nil
	})
	if err != nil {
		return err
	}
	var out bytes.Buffer
	err = htmlRenderer.Render(&out, source, document)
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
