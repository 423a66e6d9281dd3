package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"balsa/raft/platform"
)

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// printPlan prints the tests that use the "level" package. The others would only repeat what "go test ./..." has
// done. A line has three tab-separated fields: "alone" if the tests need the machine to themselves and "shared"
// otherwise, the directory of their package, and a pattern that selects them.
func printPlan(out io.Writer, dirs []string) error {
	for _, dir := range dirs {
		users, err := readUsers(dir)
		if err != nil {
			return err
		}
		alone := users.testsThatUse("level.Alone")
		shared := slices.DeleteFunc(users.testsThatUse("level."), func(test string) bool {
			return slices.Contains(alone, test)
		})
		if len(shared) > 0 {
			fmt.Fprintf(out, "shared\t%s\t%s\n", dir, strings.Join(shared, "|"))
		}
		if len(alone) > 0 {
			fmt.Fprintf(out, "alone\t%s\t%s\n", dir, strings.Join(alone, "|"))
		}
	}
	return nil
}

// users maps a name to the top-level declarations that mention it. It ignores types and scopes, so
// a method or variable with the same name can add a test to the plan, but cannot remove one.
type users map[string][]string

// readUsers reads the test files in a directory.
func readUsers(dir string) (users, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	u := users{}
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), "_test.go") || platform.IsStray(entry.Name()) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, entry.Name()), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				u.add(n.Name.Name, n)
			case *ast.ValueSpec:
				for _, name := range n.Names {
					u.add(name.Name, n)
				}
			default:
				return true
			}
			return false
		})
	}
	return u, nil
}

// add records the names in one declaration. For a.b, these are a, b, "a." and "a.b".
func (u users) add(user string, declaration ast.Node) {
	var names []string
	if testName.MatchString(user) {
		names = append(names, "init", "TestMain") // they can set anything that a test reads
	}
	for n := range ast.Preorder(declaration) {
		switch n := n.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok {
				names = append(names, x.Name+".", x.Name+"."+n.Sel.Name)
			}
		}
	}
	for _, name := range names {
		u[name] = append(u[name], user)
	}
}

// testsThatUse returns the tests that mention a name, directly or through other declarations.
func (u users) testsThatUse(name string) []string {
	found := map[string]bool{}
	for queue := []string{name}; len(queue) > 0; queue = queue[1:] {
		if !found[queue[0]] {
			found[queue[0]] = true
			queue = append(queue, u[queue[0]]...)
		}
	}
	maps.DeleteFunc(found, func(name string, _ bool) bool { return !testName.MatchString(name) || name == "TestMain" })
	return slices.Sorted(maps.Keys(found))
}
