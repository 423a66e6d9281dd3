package book

import (
	"fmt"
	"html"
	"html/template"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// completeFolders have a page for each of their Go files, even if no text links to it.
var completeFolders = []string{"raft", "cmd/balsa-mini"}

var declaration = regexp.MustCompile(`^(?:func(?: \((?:\w+ )?\*?(\w+)[^)]*\))?|type) (\w+)`)

// declared returns the name of the function or type with which text begins, or "". Methods are
// named like "Core.Step".
func declared(text string) string {
	m := declaration.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	return strings.TrimPrefix(m[1]+"."+m[2], ".")
}

// anchorDeclarations returns the lines of highlighted code, with an anchor for each function and type.
func anchorDeclarations(code, highlighted string) []string {
	lines := linesOf(highlighted)
	for i, line := range linesOf(code) {
		if name := declared(line); name != "" {
			lines[i] = fmt.Sprintf(`<span id="%s">%s</span>`, name, lines[i])
		}
	}
	return lines
}

func linesOf(text string) []string { return strings.Split(strings.TrimSuffix(text, "\n"), "\n") }

func lineAnchor(line int) string { return "L" + strconv.Itoa(line) }

// renderSource shows a file with line numbers, which are anchors.
func (p *page) renderSource(text string) {
	text = strings.ReplaceAll(text, "\r", "") // as the scanner does in comments
	code := linesOf(html.EscapeString(text))
	var declarations []string
	if path.Ext(p.file) == ".go" {
		code = anchorDeclarations(text, p.highlight(text, span(p.file, 1, text)))
		for line := range strings.Lines(text) {
			if name := declared(line); name != "" {
				declarations = append(declarations, link("#"+name, name))
			}
		}
	}
	var lines strings.Builder
	for i, line := range code {
		fmt.Fprintf(&lines, "<span id=\"%s\"><a tabindex=\"-1\" href=\"#%[1]s\">%d</a>%s\n</span>", lineAnchor(i+1), i+1, line)
	}
	p.IsSource = true
	p.Body = template.HTML("<h1>" + html.EscapeString(p.file) + "</h1>\n" +
		menu("Files of "+path.Dir(p.file), p.siblings()) + menu("Functions and types", declarations) + scrollable(preformatted(lines.String())))
}

// siblings returns links to the files in the page's folder, if all of them have a page.
func (p *page) siblings() (links []string) {
	dir := path.Dir(p.file)
	if !slices.Contains(completeFolders, dir) {
		return nil
	}
	readme, _ := fs.Glob(p.repository, dir+"/README.md")
	files, _ := fs.Glob(p.repository, dir+"/[^._]*.go")
	for _, file := range slices.Concat(readme, slices.DeleteFunc(files, isTest)) {
		links = append(links, link(p.linkTo(file, ""), html.EscapeString(path.Base(file))))
	}
	return links
}

// menu returns a list of links that opens on a click, or "" if there are none.
func menu(title string, links []string) string {
	if len(links) == 0 {
		return ""
	}
	return fmt.Sprintf("<details class=\"menu\"><summary>%s</summary><nav aria-label=\"%[1]s\">%s</nav></details>\n", html.EscapeString(title), strings.Join(links, "\n"))
}
