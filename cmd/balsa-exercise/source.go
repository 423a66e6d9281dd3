package main

import (
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strings"

	"balsa/raft/mutants"
	"balsa/raft/platform"
)

// brokenSource returns the file with the bug. The comments that would give it away are
// replaced (exercise.Doc) or removed: the marker of the rule shows the exact line.
func (e exercise) brokenSource(root string, m mutants.Mutant) ([]byte, error) {
	text, err := m.Apply(root)
	if err != nil {
		return nil, err
	}
	if e.Doc != "" {
		name, err := changedFunction(root, m)
		if err != nil {
			return nil, err
		}
		if text, err = replaceDoc(text, name, e.Doc); err != nil {
			return nil, err
		}
	}
	marker := regexp.MustCompile(`(?m)^\s*// rule:` + regexp.QuoteMeta(e.Rule) + `\b.*\n| *// rule:` + regexp.QuoteMeta(e.Rule) + `\b.*$`)
	return format.Source(marker.ReplaceAll(text, nil))
}

// changedFunction returns the name of the function that contains the bug.
func changedFunction(root string, m mutants.Mutant) (string, error) {
	text, err := platform.ReadText(filepath.Join(root, filepath.FromSlash(m.File)))
	if err != nil {
		return "", err
	}
	at := strings.Index(string(text), m.Old) + len(m.Old) - len(strings.TrimLeft(m.Old, "\t\n "))
	files := token.NewFileSet()
	parsed, err := parser.ParseFile(files, m.File, text, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	for _, d := range parsed.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && files.Position(f.Pos()).Offset <= at && at < files.Position(f.End()).Offset {
			return f.Name.Name, nil
		}
	}
	return "", fmt.Errorf("mutant %s changes no function", m.Name)
}

// replaceDoc replaces the comment above a function.
func replaceDoc(text []byte, name, doc string) ([]byte, error) {
	files := token.NewFileSet()
	parsed, err := parser.ParseFile(files, "", text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, d := range parsed.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Name.Name == name && f.Doc != nil {
			from, to := files.Position(f.Doc.Pos()).Offset, files.Position(f.Doc.End()).Offset
			comment := "// " + strings.ReplaceAll(doc, "\n", "\n// ")
			return []byte(string(text[:from]) + comment + string(text[to:])), nil
		}
	}
	return nil, fmt.Errorf("the function %s has no comment to replace", name)
}
