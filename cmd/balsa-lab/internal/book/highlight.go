package book

import (
	"fmt"
	"go/scanner"
	"go/token"
	"html"
	"strings"
)

// origin is the place in the repository that some Go code comes from. It is zero if there is none.
type origin struct {
	file string
	// lines holds, for each non-empty line of the code, its line number in file.
	lines []int
}

// span returns the origin of text, which starts at the given line of file.
func span(file string, first int, text string) origin {
	from := origin{file: file}
	for i, line := range strings.Split(text, "\n") {
		if line != "" {
			from.lines = append(from.lines, first+i)
		}
	}
	return from
}

// highlight returns Go code as HTML with the same lines. Keywords, comments and literals have
// classes, and names lead to their definitions. No element crosses the end of a line.
func (p *page) highlight(code string, from origin) string {
	var out strings.Builder
	var s scanner.Scanner
	file := token.NewFileSet().AddFile("", -1, len(code))
	s.Init(file, []byte(code), nil, scanner.ScanComments)
	names, written := p.namesIn(code, from), 0
	for position, kind, text := s.Scan(); kind != token.EOF; position, kind, text = s.Scan() {
		var element string
		switch line := file.PositionFor(position, false).Line; {
		case kind == token.IDENT && len(names[line]) > 0:
			element, names[line] = p.linkName(text, names[line][0]), names[line][1:]
		case kind.IsKeyword():
			element = withClass("keyword", text)
		case kind == token.COMMENT:
			element = withClass("comment", p.linkComment(text, from.file))
		case kind.IsLiteral() && kind != token.IDENT:
			element = withClass("literal", html.EscapeString(text))
		default:
			continue
		}
		out.WriteString(html.EscapeString(code[written:file.Offset(position)]))
		out.WriteString(element)
		written = file.Offset(position) + len(text)
	}
	return out.String() + html.EscapeString(code[written:])
}

// namesIn is checkedFile.names with the line numbers of the code.
func (p *page) namesIn(code string, from origin) map[int][]definition {
	lines := span("", 1, code).lines
	// The line counts differ if the reader has joined lines in the file, and formatting has split them again.
	if from.file == "" || len(lines) != len(from.lines) {
		return nil
	}
	names, inFile := map[int][]definition{}, p.definitions.of(from.file).names
	for i, line := range lines {
		names[line] = inFile[from.lines[i]]
	}
	return names
}

func (p *page) linkName(name string, to definition) string {
	switch {
	case to.url != "":
		return link(to.url, name)
	case to.isLocal && to.file == p.file:
		return fmt.Sprintf(`<a class="local" tabindex="-1" href="#%s">%s</a>`, lineAnchor(to.line), name)
	case to.isLocal || to.file == "":
		return name
	}
	return link(p.linkTo(to.file, lineAnchor(to.line)), name)
}

// link returns the HTML of a link, or only its content if there is no address.
func link(address, content string) string {
	if address == "" {
		return content
	}
	return `<a href="` + html.EscapeString(address) + `">` + content + "</a>"
}

func withClass(class, content string) string {
	begin := `<span class="` + class + `">`
	return begin + strings.ReplaceAll(content, "\n", "</span>\n"+begin) + "</span>"
}
