package docs_test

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
)

var (
	ruleName  = regexp.MustCompile("`([a-z]+\\.[a-z-]+)`")
	chapterOf = regexp.MustCompile(`^\d\d-`)
	// quotation matches the directive of an excerpt: see cmd/balsa-lab/internal/book.
	quotation = regexp.MustCompile(`(?m)^<!-- code: (\S+) (\S+)`)
)

func bookPages(t *testing.T) []string {
	pages, err := filepath.Glob("book/*.md")
	if err != nil || len(pages) < 12 {
		t.Fatalf("the book has the pages %q: %v", pages, err)
	}
	return pages
}

func TestChaptersAreListedAndNameRealExercises(t *testing.T) {
	contents, index := readText(t, "book/README.md"), readText(t, "book/questions.md")
	exercises := readText(t, "../cmd/balsa-exercise/exercises.go")
	for _, file := range bookPages(t) {
		name := filepath.Base(file)
		if name != "README.md" && !strings.Contains(contents, "]("+name+")") {
			t.Errorf("the contents do not list %s", name)
		}
		if !chapterOf.MatchString(name) {
			continue
		}
		text := prose(t, file)
		if !strings.Contains(index, "]("+name) {
			t.Errorf("no question in the index leads to %s", name)
		}
		_, tasks, _ := strings.Cut(text, "## Try it")
		for _, m := range ruleName.FindAllStringSubmatch(tasks, -1) {
			if !strings.Contains(exercises, `"`+m[1]+`"`) {
				t.Errorf("%s: there is no exercise %s", name, m[1])
			}
		}
	}
}

// accessors are the functions of the algorithm that only return or format a value.
var accessors = []string{"Core.Installing", "Core.describeLag", "Core.otherVoters", "Snapshot.String", "progressState.String", "raftLog.configuration"}

var listedFile = regexp.MustCompile(`(?m)^//\t(\w+\.go) `)

// A reader of the book sees every function of the files that raft/doc.go lists as the algorithm.
func TestBookShowsWholeAlgorithm(t *testing.T) {
	shown := map[string]bool{}
	for _, page := range bookPages(t) {
		if filepath.Base(page) == "in-one-piece.md" { // it explains nothing
			continue
		}
		for _, m := range quotation.FindAllStringSubmatch(readText(t, page), -1) {
			shown[m[1]+" "+m[2]] = true
		}
	}
	_, list, _ := strings.Cut(readText(t, "../raft/doc.go"), "// The algorithm, in the order of the paper:")
	list, _, _ = strings.Cut(list, "// The extensions.")
	files, exempt := listedFile.FindAllStringSubmatch(list, -1), 0
	for _, m := range files {
		file := "raft/" + m[1]
		parsed, err := parser.ParseFile(token.NewFileSet(), "../"+file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range parsed.Decls {
			f, ok := d.(*ast.FuncDecl)
			switch {
			case !ok || shown[file+" "+functionName(f)]:
			case slices.Contains(accessors, functionName(f)):
				exempt++
			default:
				t.Errorf("the book does not show %s: explain it in a chapter, with <!-- code: %s %[1]s -->", functionName(f), file)
			}
		}
	}
	if len(files) < 11 || exempt != len(accessors) {
		t.Errorf("found %d files of the algorithm, and %d of the %d accessors outside the book", len(files), exempt, len(accessors))
	}
}

// functionName returns a name such as "New" or "Core.Step".
func functionName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}
