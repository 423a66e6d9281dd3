package instrument

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"balsa/raft/mutants"
	"balsa/raft/platform"
	"balsa/raft/sim/probe"
)

// loader reads packages of the module, and the source of instrumented functions.
type loader struct {
	root     string
	set      *token.FileSet
	packages map[string]*goPackage // by directory
	standard types.Importer
	source   probe.Source
	copies   map[string]string // see Build.Copies
	omitted  map[string]error  // by the name of the mutant
}

// goPackage is a package with the mutated functions in it.
type goPackage struct {
	files []*file
	types *types.Package
	info  types.Info
	// mutated are the versions of functions that the mutants contain.
	mutated []mutatedFunction
}

// file is a file of a package. The mutated functions are at its end.
type file struct {
	path     string // relative to the root
	text     string
	syntax   *ast.File
	token    *token.File
	info     *types.Info
	literals []*ast.BlockStmt // the bodies of function literals of several lines
	mutants  int
	student  bool
	// flow is set for such a file.
	flow *dataFlow
	// owners name the mutant of each line at the end of text.
	owners map[int]string

	insertions []insertion
}

func (f *file) offset(p token.Pos) int           { return f.token.Offset(p) }
func (f *file) line(p token.Pos) int             { return f.token.Line(p) }
func (f *file) source(from, to token.Pos) string { return f.text[f.offset(from):f.offset(to)] }

// decides reports whether the file contains a rule or a mutant, or reports the core's events. The
// other files define data types, print them, or encode them.
func (f *file) decides() bool {
	return f.mutants > 0 || ruleTag.MatchString(f.text) || f.path == "raft/trace.go"
}

func newLoader(root string, copies map[string]string) *loader {
	return &loader{
		root: root, set: token.NewFileSet(), packages: map[string]*goPackage{}, standard: importer.Default(),
		copies: copies, omitted: map[string]error{},
	}
}

// Import implements [types.Importer].
func (l *loader) Import(name string) (*types.Package, error) {
	directory, ok := strings.CutPrefix(name, "balsa/")
	if !ok {
		return l.standard.Import(name)
	}
	if directory == "raft/platform" { // it has no rules, and imports another module
		compiled, err := l.compiled([]string{name})
		if err != nil {
			return nil, err
		}
		return compiled.Import(name)
	}
	p, err := l.load(directory)
	if err != nil {
		return nil, err
	}
	return p.types, nil
}

// load reads a package and finds the types of all expressions.
func (l *loader) load(directory string) (*goPackage, error) {
	if p := l.packages[directory]; p != nil {
		return p, nil
	}
	p := &goPackage{info: types.Info{Types: map[ast.Expr]types.TypeAndValue{}}}
	l.packages[directory] = p
	names, _ := fs.Glob(os.DirFS(l.root), directory+"/[^._]*.go") // like the go command; the pattern is valid
	if len(names) == 0 {
		return nil, fmt.Errorf("there are no Go files in %s: use a complete copy of balsa's source", filepath.Join(l.root, directory))
	}
	var syntax []*ast.File
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		f := &file{path: name, info: &p.info}
		if err := l.read(p, f); err != nil {
			return nil, err
		}
		p.files, syntax = append(p.files, f), append(syntax, f.syntax)
	}
	omitted := len(l.omitted)
	config := types.Config{Importer: l, Error: func(err error) { l.omitCause(p, err) }}
	var err error
	p.types, err = config.Check("balsa/"+directory, l.set, syntax, &p.info)
	if err != nil && len(l.omitted) > omitted {
		delete(l.packages, directory)
		l.source.Mutants = slices.DeleteFunc(l.source.Mutants, func(m probe.Mutant) bool {
			return slices.ContainsFunc(p.mutated, func(f mutatedFunction) bool { return f.mutant == m.Name })
		})
		return l.load(directory)
	}
	return p, err
}

// omitCause omits the mutant in whose function the type checker has found an error.
func (l *loader) omitCause(p *goPackage, err error) {
	e, _ := errors.AsType[types.Error](err)
	for _, f := range p.files {
		if l.set.File(e.Pos) != f.token {
			continue
		}
		if name := f.owners[f.line(e.Pos)]; name != "" {
			l.omitted[name] = fmt.Errorf("mutant %s: %w", name, err)
		}
	}
}

// read reads a file and adds the mutated functions to its end.
func (l *loader) read(p *goPackage, f *file) error {
	original, err := platform.ReadText(cmp.Or(l.copies[f.path], filepath.Join(l.root, filepath.FromSlash(f.path))))
	if err != nil {
		return err
	}
	f.text, f.owners = string(original), map[int]string{}
	for _, m := range mutants.All() {
		if m.File != f.path || len(l.copies) > 0 || l.omitted[m.Name] != nil {
			continue
		}
		changed, err := mutatedFunctions(m, l.root, f.text[:len(original)])
		if err != nil {
			l.omitted[m.Name] = err
			continue
		}
		before := strings.Count(f.text, "\n")
		for _, c := range changed {
			f.text += "\n" + c.text + "\n"
		}
		for line := strings.Count(f.text, "\n"); line > before+1; line-- {
			f.owners[line] = m.Name
		}
		f.mutants++
		p.mutated = append(p.mutated, changed...)
		l.source.Mutants = append(l.source.Mutants, probe.Mutant{Name: m.Name, Rule: m.Rule, Why: m.Why})
	}
	return l.parse(f, cmp.Or(l.copies[f.path], f.path))
}

// parse parses the text of a file. Errors have the given name.
func (l *loader) parse(f *file, name string) (err error) {
	if f.syntax, err = parser.ParseFile(l.set, name, f.text, parser.SkipObjectResolution); err != nil {
		return err
	}
	f.token = l.set.File(f.syntax.FileStart)
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		if literal, ok := n.(*ast.FuncLit); ok && f.line(literal.Pos()) < f.line(literal.End()) {
			f.literals = append(f.literals, literal.Body)
		}
		return true
	})
	return nil
}
