package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// functionLink matches a link from a function or a method to its file.
var functionLink = regexp.MustCompile("\\[`([\\w.]+)`\\]\\(\\.\\./\\.\\./(\\S+?\\.go)\\)")

func TestStepsOfRequestsAreInTheirFiles(t *testing.T) {
	steps := functionLink.FindAllStringSubmatch(readText(t, "book/14-requests.md"), -1)
	if len(steps) == 0 {
		t.Fatal("found no functions in 14-requests.md; has the form of its links changed?")
	}
	for _, step := range steps {
		if name, file := step[1], step[2]; !slices.Contains(functionsIn(t, "../"+file), name) {
			t.Errorf("%s has no function %s: update its step in docs/book/14-requests.md", file, name)
		}
	}
}

// functionsIn returns the functions of a file, and its methods as TYPE.METHOD.
func functionsIn(t *testing.T, file string) (names []string) {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, readText(t, file), parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, declaration := range parsed.Decls {
		switch f, ok := declaration.(*ast.FuncDecl); {
		case !ok:
		case f.Recv == nil:
			names = append(names, f.Name.Name)
		default:
			receiver := strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")
			names = append(names, receiver+"."+f.Name.Name)
		}
	}
	return names
}
