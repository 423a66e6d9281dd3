package docs_test

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"strings"
	"testing"

	"balsa/raft/platform"
)

// The book's appendix quotes a line of code for each line of the paper's Figure 2. To update it
// after a change: go test ./docs/internal -run Quote -update

const figure2 = "book/figure-2.md"

// figureRow matches a row of the tables in figure-2.md: the text of the figure, and the rule or
// field that implements it. The third column, a line of code, is generated.
var figureRow = regexp.MustCompile("^\\| (.+?) \\| `([a-z]+\\.[a-z-]+|[A-Za-z]+\\.[A-Za-z]+)` \\|")

func TestQuotedLinesOfFigure2AreThoseOfTheSource(t *testing.T) {
	page, err := os.ReadFile(figure2)
	if err != nil {
		t.Fatal(err)
	}
	lines := taggedLines(t)
	quoted := 0
	var b strings.Builder
	for line := range strings.Lines(string(page)) {
		m := figureRow.FindStringSubmatch(line)
		if m == nil {
			b.WriteString(line)
			continue
		}
		quoted++
		code, ok := lines[m[2]]
		if ok && strings.Contains(b.String(), "| `"+m[2]+"` |") {
			t.Errorf("figure-2.md: two lines of the figure cannot have the same code, that of %s", m[2])
		}
		if !ok {
			if code, err = fieldLine(m[2]); err != nil {
				t.Error(err)
			}
		}
		fmt.Fprintf(&b, "| %s | `%s` | %s |\n", m[1], m[2], code)
	}
	if quoted < 25 {
		t.Errorf("figure-2.md has %d rows with code; has the format of the table changed?", quoted)
	}
	checkPage(t, figure2, b.String())
}

// taggedLines returns the table cell for each rule: a link to the file and the line of code with
// the rule's tag.
func taggedLines(t *testing.T) map[string]string {
	tagged := map[string]string{}
	goFiles(t, func(path string, lines []string) {
		if strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "raft/mutants/") {
			return
		}
		for i, line := range lines {
			if m := tagPattern.FindStringSubmatch(line); m != nil {
				tagged[m[1]] = quotedLine(path, wholeCondition(lines, i))
			}
		}
	})
	return tagged
}

// wholeCondition returns the code in line i, joined with the other lines of the same condition.
func wholeCondition(lines []string, i int) string {
	code := func(i int) string {
		text, _, _ := strings.Cut(lines[i], "//")
		return strings.TrimSpace(text)
	}
	open := func(i int) bool { return strings.HasSuffix(code(i), "||") || strings.HasSuffix(code(i), "&&") }
	first, last := i, i
	for open(first - 1) {
		first--
	}
	for open(last) {
		last++
	}
	var all []string
	for ; first <= last; first++ {
		all = append(all, code(first))
	}
	return strings.Join(all, " ")
}

func quotedLine(path, code string) string {
	code = strings.ReplaceAll(strings.TrimSpace(code), "|", `\|`)
	return fmt.Sprintf("[`%s`](../../%[1]s): `%s`", path, strings.Join(strings.Fields(code), " "))
}

// fieldLine returns the table cell for a field of package raft, such as "Core.votedFor": a link to
// the file and the line that declares the field.
func fieldLine(name string) (string, error) {
	typeName, field, _ := strings.Cut(name, ".")
	set := token.NewFileSet()
	entries, err := os.ReadDir("../raft")
	if err != nil {
		return "", err
	}
	var problems []error
	for _, entry := range entries {
		if entry.IsDir() || platform.IsStray(entry.Name()) || !strings.HasSuffix(entry.Name(), ".go") || strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}
		path := "raft/" + entry.Name()
		parsed, err := parser.ParseFile(set, "../"+path, nil, parser.SkipObjectResolution)
		problems = append(problems, err)
		line := 0
		ast.Inspect(parsed, func(n ast.Node) bool {
			spec, ok := n.(*ast.TypeSpec)
			if !ok || spec.Name.Name != typeName {
				return true
			}
			if structure, ok := spec.Type.(*ast.StructType); ok {
				for _, f := range structure.Fields.List {
					for _, id := range f.Names {
						if id.Name == field {
							line = set.Position(id.Pos()).Line
						}
					}
				}
			}
			return false
		})
		if line == 0 {
			continue
		}
		text, err := os.ReadFile("../" + path)
		if err != nil {
			return "", err
		}
		code, _, _ := strings.Cut(strings.Split(string(text), "\n")[line-1], "//")
		return quotedLine(path, code), nil
	}
	return "", errors.Join(append(problems, fmt.Errorf("package raft has no field %s", name))...)
}
