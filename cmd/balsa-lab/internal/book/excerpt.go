package book

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"balsa/raft/platform"
)

// quotation matches a directive, and the caption and the code that were generated below it.
// The directive names a file, a function or type in it, perhaps the part to show, and perhaps
// names to fold, each perhaps with the chapter that explains it:
//
//	<!-- code: raft/core.go Core.Step part=To..replyToOldTerm fold=To,sticksToLeader:8 -->
//
// The part runs from the first statement that mentions To to the next that mentions replyToOldTerm.
// A directive with only a file shows the whole file.
var quotation = regexp.MustCompile("(?ms)^(<!-- code: (\\S+)(?: (\\S+))?(?: part=(\\S+))?(?: fold=(\\S+))? -->\n)(?:\\[[^\n]*\n```go\n(.*?)^```\n)?")

// indentation matches the first tab of a line, and the others.
var indentation = regexp.MustCompile(`(?m)^\t(\t*)`)

// fold is what a comment such as "// ... chapter 6" stands for.
type fold struct {
	lines    string
	first    int // the number of the first of them in the file
	chapters []int
}

// quoted is an excerpt. In origin.lines, a comment that replaces folded lines has line number 0.
type quoted struct {
	code string
	origin
	folds []fold
}

// quote returns the excerpt for a match of quotation.
func quote(repository fs.FS, match []string) (quoted, error) {
	source, err := fs.ReadFile(repository, match[2])
	if err != nil {
		return quoted{}, err
	}
	if match[3] == "" {
		code := strings.TrimSpace(string(platform.PlainText(source)))
		return quoted{code: code, origin: span(match[2], 1, code)}, nil
	}
	q, err := excerpt(string(source), match[3], match[4], strings.FieldsFunc(match[5], func(r rune) bool { return r == ',' }))
	q.file = match[2]
	return q, err
}

// excerpt returns the source of a function or type, without its doc comment and its tracing.
// Methods are named like "Core.Step". A comment replaces the statements and fields that mention
// one of the words, and lists the chapters that follow these words after a colon. Unless part is
// empty, the excerpt has only that part of a function.
func excerpt(source, name, part string, words []string) (quoted, error) {
	source = strings.ReplaceAll(source, "\r\n", "\n")
	set := token.NewFileSet()
	parsed, err := parser.ParseFile(set, "", source, parser.SkipObjectResolution)
	if err != nil {
		return quoted{}, err
	}
	i := slices.IndexFunc(parsed.Decls, func(d ast.Decl) bool { return declaredName(d) == name })
	if i < 0 {
		return quoted{}, fmt.Errorf("there is no function or type %s", name)
	}
	l := shortened{set: set, declaration: parsed.Decls[i], lines: strings.Split(source, "\n"), folded: map[int]int{}, traces: map[int]bool{}}
	l.first, l.last = l.line(l.declaration.Pos()), l.line(l.declaration.End())
	if part != "" && !l.narrow(part) {
		return quoted{}, fmt.Errorf("%s has no statements that mention %s, in this order", name, part)
	}
	l.findTraces()
	for _, f := range words {
		word, number, hasChapter := strings.Cut(f, ":")
		chapter, err := strconv.Atoi(number)
		if hasChapter && err != nil {
			return quoted{}, fmt.Errorf("%s: want the number of a chapter after the colon", f)
		}
		if !l.fold(word, chapter) {
			return quoted{}, fmt.Errorf("no statement of %s mentions %s", name, word)
		}
	}
	l.foldEmptied()
	text, numbers, folds := l.text()
	code, err := format.Source([]byte(text)) // aligns the comments again
	if part != "" {                          // the statements are no longer inside a function
		code = indentation.ReplaceAll(code, []byte("$1"))
		for i := range folds {
			folds[i].lines = indentation.ReplaceAllString(folds[i].lines, "$1")
		}
	}
	return quoted{string(code), origin{lines: numbers}, folds}, err
}

// shortened is a declaration that is being shortened.
type shortened struct {
	set         *token.FileSet
	declaration ast.Decl
	lines       []string     // of the whole file
	first, last int          // the lines to show
	folded      map[int]int  // for each folded line, the chapter that explains it, or 0
	traces      map[int]bool // the lines that are left out without a comment
}

func (l *shortened) line(p token.Pos) int { return l.set.Position(p).Line - 1 }

// narrow selects a part such as "a..b": from the function's first statement that mentions a, to the
// first from there on that mentions b. "a" is short for "a..a". It reports whether both exist.
func (l *shortened) narrow(part string) bool {
	function, ok := l.declaration.(*ast.FuncDecl)
	if !ok {
		return false
	}
	statements := function.Body.List
	find := func(word string) int {
		return slices.IndexFunc(statements, func(s ast.Stmt) bool {
			return slices.ContainsFunc(l.lines[l.line(s.Pos()):l.line(s.End())+1], wholeWord(word).MatchString)
		})
	}
	from, to, _ := strings.Cut(part, "..")
	i := find(from)
	if i < 0 {
		return false
	}
	statements = statements[i:]
	if i = find(cmp.Or(to, from)); i < 0 {
		return false
	}
	l.first, l.last = l.line(statements[0].Pos()), l.line(statements[i].End())
	return true
}

func wholeWord(word string) *regexp.Regexp {
	return regexp.MustCompile(`\b` + regexp.QuoteMeta(word) + `\b`)
}

// findTraces finds the calls of Core.trace. One that is alone in its block stays, because an
// empty block would look like a mistake.
func (l *shortened) findTraces() {
	ast.Inspect(l.declaration, func(n ast.Node) bool {
		parts := partsOf(n)
		for _, part := range parts {
			first := l.line(part.Pos())
			l.traces[first] = len(parts) > 1 && strings.HasPrefix(strings.TrimSpace(l.lines[first]), "c.trace(")
		}
		return true
	})
}

// fold folds the statements and fields that mention a word, and reports whether there are any.
func (l *shortened) fold(word string, chapter int) (found bool) {
	mention := wholeWord(word)
	ast.Inspect(l.declaration, func(n ast.Node) bool {
		for _, part := range partsOf(n) {
			if slices.ContainsFunc(l.lines[l.line(part.Pos()):l.line(endOfHeader(part))+1], mention.MatchString) {
				found = true
				l.foldLines(part, chapter)
			}
		}
		return true
	})
	return found
}

// foldEmptied folds each if statement of which only the condition would remain.
func (l *shortened) foldEmptied() {
	ast.Inspect(l.declaration, func(n ast.Node) bool {
		if s, ok := n.(*ast.IfStmt); ok && s.Else == nil && len(s.Body.List) == 1 {
			if chapter, folded := l.folded[l.line(s.Body.List[0].Pos())]; folded {
				l.foldLines(s, chapter)
			}
		}
		return true
	})
}

// foldLines folds a part with the comments above it.
func (l *shortened) foldLines(part ast.Node, chapter int) {
	n := l.line(part.Pos())
	for strings.HasPrefix(strings.TrimSpace(l.lines[n-1]), "//") {
		n--
	}
	for ; n <= l.line(part.End()); n++ {
		l.folded[n] = cmp.Or(l.folded[n], chapter)
	}
}

// text returns the lines that remain, their numbers as in origin, and the folds. Folds with only empty lines
// between them share a comment.
func (l *shortened) text() (text string, numbers []int, folds []fold) {
	var kept []string
	comment := -1 // the position in kept of the comment that the next fold would share
	first := 0    // the first line that this comment stands for
	for n := l.first; n <= l.last; n++ {
		chapter, folded := l.folded[n]
		switch {
		case folded:
			if comment < 0 {
				comment, first = len(kept), n
				kept, folds = append(kept, l.lines[n]), append(folds, fold{first: n + 1})
				numbers = append(numbers, 0)
			}
			f := &folds[len(folds)-1]
			f.lines = strings.Join(l.lines[first:n+1], "\n") + "\n"
			if i, found := slices.BinarySearch(f.chapters, chapter); chapter != 0 && !found {
				f.chapters = slices.Insert(f.chapters, i, chapter)
			}
			indent := strings.TrimSuffix(kept[comment], strings.TrimLeft(kept[comment], "\t"))
			kept = append(kept[:comment], indent+f.comment())
		case l.traces[n]:
		case l.lines[n] == "":
			kept = append(kept, "")
		default:
			kept, comment = append(kept, l.lines[n]), -1
			numbers = append(numbers, n+1)
		}
	}
	return strings.Join(kept, "\n"), numbers, folds
}

func (f fold) comment() string {
	var numbers []string
	for _, chapter := range f.chapters {
		numbers = append(numbers, strconv.Itoa(chapter))
	}
	switch len(numbers) {
	case 0:
		return "// ..."
	case 1:
		return "// ... chapter " + numbers[0]
	}
	return "// ... chapters " + strings.Join(numbers, ", ")
}

// partsOf returns the statements of a block or of a case, or the fields of a struct.
func partsOf(n ast.Node) []ast.Node {
	switch n := n.(type) {
	case *ast.BlockStmt:
		return nodes(n.List)
	case *ast.CaseClause:
		return nodes(n.Body)
	case *ast.CommClause:
		return nodes(n.Body)
	case *ast.StructType:
		return nodes(n.Fields.List)
	}
	return nil
}

func nodes[N ast.Node](list []N) (all []ast.Node) {
	for _, n := range list {
		all = append(all, n)
	}
	return all
}

// endOfHeader returns where a statement ends, or where the statements inside of it begin.
func endOfHeader(s ast.Node) token.Pos {
	end := s.End()
	ast.Inspect(s, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BlockStmt:
			end = min(end, n.Lbrace)
		case *ast.CaseClause:
			end = min(end, n.Colon)
		case *ast.CommClause:
			end = min(end, n.Colon)
		}
		return true
	})
	return end
}

func declaredName(d ast.Decl) string {
	switch d := d.(type) {
	case *ast.FuncDecl:
		return functionName(d)
	case *ast.GenDecl:
		if d.Tok == token.TYPE && len(d.Specs) == 1 {
			return d.Specs[0].(*ast.TypeSpec).Name.Name
		}
	}
	return ""
}

func functionName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	receiver := f.Recv.List[0].Type
	if pointer, ok := receiver.(*ast.StarExpr); ok {
		receiver = pointer.X
	}
	if generic, ok := receiver.(*ast.IndexExpr); ok {
		receiver = generic.X
	}
	return receiver.(*ast.Ident).Name + "." + f.Name.Name
}
