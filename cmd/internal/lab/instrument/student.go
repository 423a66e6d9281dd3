package instrument

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/scanner"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// skeleton is the package that a student's files replace.
const skeleton = "cmd/internal/course/yourraft"

// studentPackage is the path under which the types of these files are checked.
const studentPackage = "yourraft"

// addServer replaces the skeleton by the Go files in a folder, with probes in them.
func (l *loader) addServer(o *overlay, folder string) error {
	p, err := l.loadServer(folder)
	if err != nil {
		return err
	}
	o.replace[o.original(skeleton+"/server.go")], o.replace[o.original(skeleton+"/store.go")] = "", ""
	flow := newDataFlow(p)
	for _, f := range p.files {
		f.flow = flow
		name, origin := filepath.Base(f.path), "//line "+f.token.Name()+":1\n"
		if err := os.WriteFile(filepath.Join(o.dir, "plain-"+name), []byte(origin+f.text), 0o600); err != nil {
			return err
		}
		if err := o.write(skeleton+"/"+name, origin+l.instrument(p, f)); err != nil {
			return err
		}
	}
	create := "effects_.Watch(New)"
	if hasStore(p) {
		create = "effects_.WatchStore(New, NewStore)"
	}
	return o.write(skeleton+"/balsa_probes.go", fmt.Sprintf(
		"package %s\n\nimport (\n\teffects_ \"balsa/cmd/internal/course/effects\"\n\tprobe_ \"balsa/raft/sim/probe\"\n\tsim_ \"balsa/raft/sim\"\n)\n\nfunc init() { probe_.Generated, sim_.CourseServer = %q, %s }\n",
		p.types.Name(), l.describe(), create))
}

// loadServer reads a student's package, and checks that it compiles and that the simulator
// can repeat its runs.
func (l *loader) loadServer(folder string) (*goPackage, error) {
	texts, err := readServer(folder)
	if err != nil {
		return nil, err
	}
	p := &goPackage{info: types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}}}
	var problems scanner.ErrorList
	var syntax []*ast.File
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		f := &file{path: filepath.Base(folder) + "/" + name, text: texts[name], info: &p.info, student: true}
		if err := l.parse(f, filepath.Join(folder, name)); err != nil {
			return nil, err
		}
		p.files, syntax = append(p.files, f), append(syntax, f.syntax)
	}
	report := func(at token.Pos, message string) { problems.Add(l.set.Position(at), message) }
	if len(syntax) == 0 {
		problems.Add(token.Position{Filename: folder}, "the folder contains no Go file")
	}
	imports := checkImports(syntax, report)
	if len(problems) > 0 {
		return nil, problems
	}
	compiled, err := l.compiled(imports)
	if err != nil {
		return nil, err
	}
	config := types.Config{Importer: compiled, Error: func(err error) {
		e, _ := errors.AsType[types.Error](err)
		report(e.Pos, e.Msg)
	}}
	if p.types, err = config.Check(studentPackage, l.set, syntax, &p.info); err == nil {
		checkServer(p, report)
	}
	return p, problems.Err()
}

// compiled returns an importer of the given packages, which the go command compiles.
func (l *loader) compiled(imports []string) (types.Importer, error) {
	command := exec.Command("go", slices.Concat([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}", "balsa/raft/course"}, imports)...)
	var messages bytes.Buffer
	command.Dir, command.Stderr = l.root, &messages
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, &messages)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[name] = file
	}
	return importer.ForCompiler(l.set, "gc", func(name string) (io.ReadCloser, error) { return os.Open(files[name]) }), nil
}

// makeRepeatable counts every iteration and call, and sorts the maps of range statements: see
// [probe.Count] and [probe.Sorted].
func (f *file) makeRepeatable() {
	insert := func(at token.Pos, text string) { f.insertions = append(f.insertions, insertion{f.offset(at), text}) }
	const count = " probe_.Count(); "
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			insert(n.Body.Lbrace+1, count)
		case *ast.FuncLit:
			insert(n.Body.Lbrace+1, count)
		case *ast.ForStmt:
			insert(n.Body.Lbrace+1, count)
		case *ast.BranchStmt:
			if n.Tok == token.GOTO {
				insert(n.Pos(), count)
			}
		case *ast.RangeStmt:
			insert(n.Body.Lbrace+1, count)
			if _, ok := f.info.TypeOf(n.X).Underlying().(*types.Map); ok {
				insert(n.X.Pos(), " probe_.Sorted(")
				insert(n.X.End(), ")")
			}
		}
		return true
	})
}
