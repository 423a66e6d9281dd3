package docs_test

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "update the pages that are generated from the code")

// marker is a comment that connects code with a pitfall or a rule:
//
//	// Pitfall 30.                          above or in a test, which fails if balsa makes
//	// Pitfalls 28 and 29.                  this mistake
//	// Rules: vote.once, vote.persist.      above or in a test, which fails without these rules
//	# Pitfall 21.                           the same in a script
//	// Pitfall 7 cannot happen here: why.   in other code, which makes the mistake impossible
type marker struct {
	pitfall, rule string // exactly one is set
	reason        string // why the pitfall cannot happen
	file          string // path relative to the module root
	name          string // name of the test or script; empty in other code
}

func (m marker) link() string {
	name := m.name
	if name == "" {
		name = m.file
	}
	return fmt.Sprintf("[`%s`](../../%s)", name, m.file)
}

func (m marker) place() string { return strings.TrimSpace(m.file + " " + m.name) }

var (
	pitfallMarker = regexp.MustCompile(`^Pitfalls? ([0-9]+[a-z]?(?:(?:, | and )[0-9]+[a-z]?)*)(?:\.$| cannot happen here: (\S.*)\.$)`)
	ruleMarker    = regexp.MustCompile(`^Rules: ([a-z]+\.[a-z-]+(?:, [a-z]+\.[a-z-]+)*)\.$`)
	// markerBegins matches the start of a line that is meant as a marker.
	markerBegins = regexp.MustCompile(`^(Pitfalls? [0-9]|Rules?: )`)
	idSeparator  = regexp.MustCompile(`, | and `)
)

// findMarkers returns all markers in the module, in the order of the files.
func findMarkers(t *testing.T, root string) []marker {
	t.Helper()
	var found []marker
	for _, path := range projectFiles(t, root) {
		file, err := filepath.Rel(root, path)
		if err != nil {
			t.Fatal(err)
		}
		file = filepath.ToSlash(file)
		script := strings.Contains(file, "testdata/scripts/")
		if !script && !strings.HasSuffix(file, ".go") {
			continue
		}
		read := goMarkers
		if script {
			read = scriptMarkers
		}
		markers, err := read(file, readText(t, path))
		if err != nil {
			t.Error(err)
		}
		found = append(found, markers...)
	}
	return found
}

// scriptMarkers returns the markers in the comments of a script.
func scriptMarkers(file, text string) ([]marker, error) {
	var comment []string
	for line := range strings.Lines(text) {
		if line, ok := strings.CutPrefix(line, "#"); ok {
			comment = append(comment, line)
		} else {
			comment = append(comment, "")
		}
	}
	return markersIn(marker{file: file, name: file[strings.LastIndex(file, "/")+1:]}, comment)
}

// goMarkers returns the markers in the comments of a Go file. In a test file, each marker must
// belong to a test.
func goMarkers(file, text string) ([]marker, error) {
	set := token.NewFileSet()
	parsed, err := parser.ParseFile(set, file, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var all []marker
	var problems []error
	for _, group := range parsed.Comments {
		where := marker{file: file}
		if strings.HasSuffix(file, "_test.go") {
			where.name = testAround(parsed, group)
		}
		var lines []string
		for _, comment := range group.List {
			lines = append(lines, strings.TrimPrefix(comment.Text, "//"))
		}
		markers, err := markersIn(where, lines)
		if err == nil && len(markers) > 0 && strings.HasSuffix(file, "_test.go") && where.name == "" {
			err = fmt.Errorf("%s: marker does not belong to a test", set.Position(group.Pos()))
		}
		problems = append(problems, err)
		all = append(all, markers...)
	}
	return all, errors.Join(problems...)
}

// testAround returns the name of the test that a comment belongs to, or "".
func testAround(file *ast.File, comment *ast.CommentGroup) string {
	for _, d := range file.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || !strings.HasPrefix(f.Name.Name, "Test") && !strings.HasPrefix(f.Name.Name, "Fuzz") {
			continue
		}
		if f.Doc == comment || f.Pos() <= comment.Pos() && comment.End() <= f.End() {
			return f.Name.Name
		}
	}
	return ""
}

// markersIn returns the markers in the lines of a comment.
func markersIn(where marker, lines []string) ([]marker, error) {
	var all []marker
	for _, paragraph := range paragraphs(lines) {
		if !markerBegins.MatchString(paragraph) {
			continue
		}
		pitfalls, rules := pitfallMarker.FindStringSubmatch(paragraph), ruleMarker.FindStringSubmatch(paragraph)
		m := where
		switch inCode := where.name == "" && !strings.HasSuffix(where.file, "_test.go"); {
		case pitfalls != nil && (pitfalls[2] != "") == inCode:
			m.reason = pitfalls[2]
			for _, id := range idSeparator.Split(pitfalls[1], -1) {
				m.pitfall = id
				all = append(all, m)
			}
		case rules != nil && !inCode:
			for rule := range strings.SplitSeq(rules[1], ", ") {
				m.rule = rule
				all = append(all, m)
			}
		default:
			return all, fmt.Errorf("%s: invalid marker %q; see type marker in docs/internal/markers_test.go", where.place(), paragraph)
		}
	}
	return all, nil
}

// paragraphs joins the lines of each paragraph of a comment. A marker starts a new paragraph.
func paragraphs(lines []string) []string {
	var all []string
	open := false
	for _, line := range lines {
		line = strings.TrimSpace(line)
		switch {
		case line == "":
			open = false
		case open && !markerBegins.MatchString(line):
			all[len(all)-1] += " " + line
		default:
			all = append(all, line)
			open = true
		}
	}
	return all
}

// checkPage compares a generated page with the file in docs. With -update, it writes the file.
func checkPage(t *testing.T, file, page string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	current, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(current) != page {
		t.Errorf("docs/%s is out of date: %s\nupdate it with: go test ./docs/internal -run '%s' -update", file, firstDifference(string(current), page), t.Name())
	}
}

func firstDifference(old, now string) string {
	a, b := strings.Split(old, "\n"), strings.Split(now, "\n")
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Sprintf("line %d is\n%s\nand should be\n%s", i+1, a[i], b[i])
		}
	}
	return fmt.Sprintf("it has %d lines, want %d", len(a), len(b))
}
