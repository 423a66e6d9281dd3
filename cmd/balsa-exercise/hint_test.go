package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/cmd/internal/course/judge"
)

// codeInHint matches text in backquotes, selectors, mixed-case words, and capitalized words within a sentence.
var codeInHint = regexp.MustCompile("`[^`]+`" + `|\w+(?:\.\w+)+|\w*[a-z][A-Z]\w*|\b,? [A-Z][a-z][\w.]*`)

// checkNames fails unless each identifier in hint is declared by one of the packages, or occurs in the body
// of function. The local variables of other functions do not count.
func checkNames(t *testing.T, hint, function string, packages ...string) {
	t.Helper()
	known := map[string]bool{"Raft": true, "Figure": true, "nextIndex": true} // words of the paper
	for _, dir := range packages {
		files, _ := filepath.Glob(filepath.Join(root, dir, "[^.]*.go"))
		for _, file := range slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") }) {
			parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(parsed, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.Ident:
					known[n.Name] = true
				case *ast.FuncDecl:
					known[n.Name.Name] = true
					return n.Name.Name == function
				}
				return true
			})
		}
	}
	for _, name := range regexp.MustCompile(`\w+`).FindAllString(strings.Join(codeInHint.FindAllString(hint, -1), " "), -1) {
		if token.IsIdentifier(name) && types.Universe.Lookup(name) == nil && !known[name] {
			t.Errorf("%s has no %s: update the hint %q", packages[0], name, hint)
		}
	}
}

func TestNamesInHintsExist(t *testing.T) {
	for _, e := range exercises {
		function, err := changedFunction(root, openInTempDir(t, e.Rule).Mutant)
		if err != nil || e.Doc != "" && !strings.HasPrefix(e.Doc, function+" ") {
			t.Errorf("%s: Doc does not describe the function %s: %v", e.Rule, function, err)
		}
		checkNames(t, e.How+" "+e.Doc+" "+e.Report, function, "raft")
	}
	for _, stage := range slices.Concat(judge.Stages, judge.StoreStages) {
		checkNames(t, strings.Join(stage.Hints, " "), "Receive", "cmd/internal/course/yourraft", "raft/course", "raft")
	}
	hints := strings.Split(readFile(t, filepath.Join(root, "docs/book/13-real-server.md")), "<summary>Hint</summary>")[1:]
	if len(hints) == 0 {
		t.Error("found no hints in chapter 13")
	}
	for _, rest := range hints {
		hint, _, _ := strings.Cut(rest, "</details>")
		checkNames(t, hint, "apply", "cmd/balsa-mini", "raft")
	}
}
