package book

import (
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/renderer"
)

// writeCode writes a code block, whose text renderMarkdown has replaced by the result of renderCode.
func writeCode(w io.Writer, source []byte, n ast.Node, entering bool, _ renderer.Context) (ast.WalkStatus, error) {
	if !entering {
		return ast.WalkContinue, nil
	}
	_, err := n.(*ast.CodeBlock).Value.WriteTo(w, source)
	return ast.WalkContinue, err
}

// excerptsOf returns a page's excerpts, keyed by their code. If the reader has edited the quoted
// source file, the page's code block may match no key, and then gets no links and no folds.
func excerptsOf(repository fs.FS, source []byte) map[string]quoted {
	all := map[string]quoted{}
	for _, m := range quotation.FindAllStringSubmatch(string(source), -1) {
		if q, err := quote(repository, m); err == nil {
			all[q.code+"\n"] = q
		}
	}
	return all
}

// renderCode returns a code block.
func (p *page) renderCode(code, language string, q quoted) string {
	switch escaped := template.HTMLEscapeString(code); language {
	case "go":
		return p.renderGo(code, q)
	case "diff":
		escaped = addedLine.ReplaceAllString(escaped, "<ins>$0</ins>")
		return scrollable(wrappable(removedLine.ReplaceAllString(escaped, "<del>$0</del>")))
	case "console", "sh":
		return scrollable(wrappable(escaped))
	default: // it may be a diagram, whose lines must not wrap
		return scrollable(preformatted(escaped))
	}
}

var addedLine, removedLine = regexp.MustCompile(`(?m)^\+.*`), regexp.MustCompile(`(?m)^-.*`)

// renderGo returns Go code, in which the comment of each fold opens to show its lines.
func (p *page) renderGo(code string, q quoted) string {
	var out strings.Builder
	before, folds := "", q.folds
	for _, line := range anchorDeclarations(code, p.highlight(code, q.origin)) {
		if len(folds) == 0 || strings.TrimSpace(line) != withClass("comment", folds[0].comment()) {
			before += line + "\n"
			continue
		}
		f := folds[0]
		fmt.Fprintf(&out, `%s<details><summary><code>%s</code></summary>%s%s</details>`, wrappable(before),
			line, wrappable(p.highlight(f.lines, span(q.file, f.first, f.lines))), p.chapterLinks(f))
		before, folds = "", folds[1:]
	}
	return scrollable(out.String() + wrappable(before))
}

func preformatted(html string) string { return "<pre><code>" + html + "</code></pre>" }

// wrappable gives each line its own element and its depth, so that the rest of a long line can be indented.
func wrappable(html string) string {
	var out strings.Builder
	for line := range strings.Lines(html) {
		fmt.Fprintf(&out, `<span class="line" style="--tabs:%d">%s</span>`, strings.Count(line, "\t"), line)
	}
	return preformatted(out.String())
}

// chapterLinks returns a paragraph that names the chapters which explain a fold, or "".
func (p *page) chapterLinks(f fold) string {
	var links []string
	for _, number := range f.chapters {
		if file := chapterFile(p.repository, strconv.Itoa(number)); file != "" {
			text, _ := fs.ReadFile(p.repository, file)
			heading, _, _ := strings.Cut(string(text), "\n")
			_, title, _ := strings.Cut(strings.TrimSpace(heading), ". ")
			links = append(links, fmt.Sprintf(`<a href="%s">chapter %d (%s)</a>`, p.follow(path.Base(file)), number, template.HTMLEscapeString(title)))
		}
	}
	if len(links) == 0 {
		return ""
	}
	return "<p>Explained in " + strings.Join(links, " and ") + "</p>"
}

// scrollable puts code into a box in which long lines scroll, also with the keyboard.
func scrollable(html string) string { return `<div class="code" tabindex="0">` + html + "</div>\n" }
