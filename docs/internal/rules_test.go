package docs_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// sections contains all sections and figures of the paper and the dissertation, and the two other
// sources of rules.
var sections = func() map[string]bool {
	all := map[string]bool{"balsa": true, "raft-dev": true}
	for s := range strings.FieldsSeq("1 2 3 4 5 5.1 5.2 5.3 5.4 5.4.1 5.4.2 5.4.3 5.5 5.6 6 7 8 9 9.1 9.2 9.3 10 11 12") {
		all["§"+s] = true
	}
	for s := range strings.FieldsSeq(`1 2 2.1 2.2 2.3 3 3.1 3.2 3.3 3.4 3.5 3.6 3.6.1 3.6.2 3.6.3 3.7 3.8 3.9 3.10 3.11
		4 4.1 4.2 4.2.1 4.2.2 4.2.3 4.2.4 4.3 4.4 5 5.1 5.1.1 5.1.2 5.1.3 5.2 5.3 5.3.1 5.3.2 5.3.3 5.4 5.4.1 5.4.2
		6 6.1 6.2 6.3 6.4 6.4.1 6.5 7 8 8.1 8.2 8.3 9 9.1 9.2 9.3 9.4 9.5 9.6 10 10.1 10.2 10.2.1 10.2.2 10.3 11 12`) {
		all["thesis "+s] = true
	}
	for s := range strings.FieldsSeq("2 3 4 5 6 7 8 9 10 11 12 13") {
		all["Fig. "+s] = true
	}
	return all
}()

var (
	tagPattern      = regexp.MustCompile(`// rule:([a-z]+\.[a-z-]+) (§[0-9.]*[0-9]|thesis [0-9.]*[0-9]|Fig\. [0-9]+|balsa|raft-dev)$`)
	citationPattern = regexp.MustCompile(`§[0-9.]*[0-9]|thesis (?:[0-9]+(?:\.[0-9]+)*)`)
	rowPattern      = regexp.MustCompile("^\\| `([a-z]+\\.[a-z-]+)` \\| ([^|]+) \\| ([^|]+) \\|")
)

func TestRulesAreCovered(t *testing.T) {
	table, err := os.ReadFile("design/rules.md")
	if err != nil {
		t.Fatal(err)
	}
	page, problems := rulesPage(string(table), ruleTags(t), findMarkers(t, ".."), mutantsByRule(t, "../raft/mutants"))
	for _, problem := range problems {
		t.Error(problem)
	}
	checkPage(t, "design/rules.md", page)
}

func TestTagsCiteSourceOfTheirRule(t *testing.T) {
	sources := map[string][]string{}
	for line := range strings.Lines(readText(t, "design/rules.md")) {
		if m := rowPattern.FindStringSubmatch(line); m != nil {
			sources[m[1]] = strings.Split(m[3], ", ")
		}
	}
	goFiles(t, func(path string, lines []string) {
		for i, line := range lines {
			if m := tagPattern.FindStringSubmatch(line); m != nil && !slices.Contains(sources[m[1]], m[2]) {
				t.Errorf("%s:%d: the tag cites %s, but rules.md has %q for %s", path, i+1, m[2], sources[m[1]], m[1])
			}
		}
	})
}

// rulesPage returns the updated docs/design/rules.md, and problems that it found. It keeps the first
// three columns of the table and generates the others. If mutants is nil, the page has no column
// for them.
func rulesPage(table string, tags map[string][]string, found []marker, mutants map[string][]string) (page string, problems []string) {
	wrong := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	tests := map[string][]string{}
	for _, m := range found {
		if m.rule != "" {
			tests[m.rule] = append(tests[m.rule], m.link())
			if !strings.Contains(table, "| `"+m.rule+"` |") {
				wrong("%s names the unknown rule %s", m.place(), m.rule)
			}
		}
	}
	known := map[string]bool{}
	var b strings.Builder
	for line := range strings.Lines(table) {
		m := rowPattern.FindStringSubmatch(strings.TrimSpace(line))
		switch {
		case strings.HasPrefix(line, "| Rule |"):
			line = "| Rule | Requirement | Source | Code | Tests |"
			if mutants != nil {
				line += " Mutants |"
			}
			b.WriteString(line + "\n")
			continue
		case strings.HasPrefix(line, "|---"):
			b.WriteString(strings.Repeat("|---", 5+min(1, len(mutants))) + "|\n")
			continue
		case m == nil:
			b.WriteString(line)
			continue
		}
		rule := m[1]
		if known[rule] {
			wrong("rules.md lists %s twice", rule)
		}
		known[rule] = true
		for source := range strings.SplitSeq(m[3], ", ") {
			if !sections[source] {
				wrong("rules.md: the source %[2]q of %[1]s does not exist", rule, source)
			}
		}
		if len(tags[rule]) != 1 {
			wrong("rule %s: want exactly one tag in the code, found tags in %v", rule, tags[rule])
		}
		if len(tests[rule]) == 0 {
			wrong("rule %s has no test: add the comment \"Rules: %[1]s.\" to a test or script that fails without it", rule)
		}
		columns := []string{fileLinks(tags[rule]), strings.Join(tests[rule], ", ")}
		if mutants != nil {
			columns = append(columns, strings.Join(mutants[rule], ", "))
			if len(mutants[rule]) == 0 {
				wrong("rule %s has no mutant", rule)
			}
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", rule, m[2], m[3], strings.Join(columns, " | "))
	}
	for _, all := range []map[string][]string{tags, mutants} {
		for rule, where := range all {
			if !known[rule] {
				wrong("unknown rule %s in %v: add it to docs/design/rules.md", rule, where)
			}
		}
	}
	if len(known) < 30 {
		wrong("rules.md: found only %d rules; has the format of the table changed?", len(known))
	}
	slices.Sort(problems)
	return b.String(), problems
}

func fileLinks(files []string) string {
	var links []string
	for _, file := range files {
		links = append(links, marker{file: file}.link())
	}
	return strings.Join(links, ", ")
}

// ruleTags returns the files that contain the tag of each rule.
func ruleTags(t *testing.T) map[string][]string {
	t.Helper()
	tagged := map[string][]string{}
	goFiles(t, func(path string, lines []string) {
		if strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "raft/mutants/") || strings.HasPrefix(path, "cmd/balsa-exercise/") {
			return // a mutant quotes the line that it changes, with its tag
		}
		if strings.HasPrefix(path, "cmd/internal/onefile/") {
			return // the tags in the book's server are only cross-references to the book
		}
		for _, line := range lines {
			if !strings.Contains(line, "rule:") || !strings.Contains(line, "//") || strings.Contains(line, `"rule:`) {
				continue
			}
			m := tagPattern.FindStringSubmatch(line)
			if m == nil {
				t.Errorf("%s: want \"// rule:<area>.<rule> <section>\" in %q", path, strings.TrimSpace(line))
				continue
			}
			tagged[m[1]] = append(tagged[m[1]], path)
		}
	})
	return tagged
}

// mutantsByRule returns links to the mutants of each rule, or nil if dir contains no mutants. A
// mutant is a composite literal with the fields Name and Rule.
func mutantsByRule(t *testing.T, dir string) map[string][]string {
	t.Helper()
	paths, err := filepath.Glob(dir + "/[^.]*.go")
	if err != nil {
		t.Fatal(err)
	}
	var mutants map[string][]string
	for _, path := range paths {
		parsed, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			literal, ok := n.(*ast.CompositeLit)
			if !ok {
				return true
			}
			name, rule := stringField(literal, "Name"), stringField(literal, "Rule")
			if name != "" && rule != "" {
				if mutants == nil {
					mutants = map[string][]string{}
				}
				link := marker{file: strings.TrimPrefix(filepath.ToSlash(path), "../"), name: name}.link()
				mutants[rule] = append(mutants[rule], link)
			}
			return true
		})
	}
	return mutants
}

// stringField returns the value of a field that is set to a string literal, or "".
func stringField(literal *ast.CompositeLit, field string) string {
	for _, element := range literal.Elts {
		pair, ok := element.(*ast.KeyValueExpr)
		if !ok {
			continue
		}
		key, ok := pair.Key.(*ast.Ident)
		value, isLiteral := pair.Value.(*ast.BasicLit)
		if ok && isLiteral && key.Name == field {
			text, _ := strconv.Unquote(value.Value)
			return text
		}
	}
	return ""
}

func TestCitationsExist(t *testing.T) {
	cited := 0
	goFiles(t, func(path string, lines []string) {
		for i, line := range lines {
			_, comment, ok := strings.Cut(line, "//")
			if !ok {
				continue
			}
			for _, citation := range citationPattern.FindAllString(comment, -1) {
				cited++
				if !sections[citation] {
					t.Errorf("%s:%d: %q does not exist", path, i+1, citation)
				}
			}
		}
	})
	if cited < 50 {
		t.Errorf("found only %d citations; is the pattern still right?", cited)
	}
}
