package book

import (
	"cmp"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"balsa/raft/platform"
)

// linkedPackages are those whose names are links: the ones that the book explains. With all packages,
// the site would be twice as large, and the lab would start seconds later.
var linkedPackages = []string{"raft", "raft/node", "raft/logstore", "raft/course", "kv", "cmd/balsa-mini", "cmd/internal/onefile"}

// definitions finds out where the names in these packages are defined.
//
// It takes all other packages to be empty, so the site builds without downloading libraries. It
// ignores type errors, since the empty packages cause many, and so can a reader's edits. A name
// whose type is unknown just has no link.
type definitions struct {
	repository fs.FS
	module     string
	set        *token.FileSet
	packages   map[string]*types.Package // by import path
	files      map[string]checkedFile
}

// checkedFile is a Go file whose names are resolved.
type checkedFile struct {
	pkg *types.Package
	// names maps a line number to the definitions of that line's identifiers, from left to
	// right. Identifiers cannot be looked up by column, because excerpts are reformatted.
	names map[int][]definition
}

// definition is a line of the repository, the address of a library's documentation, or zero.
type definition struct {
	file    string
	line    int
	isLocal bool // to a function
	url     string
}

var (
	moduleLine   = regexp.MustCompile(`(?m)^module (\S+)`)
	majorVersion = regexp.MustCompile(`/v\d+$`)
)

// iterators stands in for package iter, without which the variables of many loops would have no type.
const iterators = `package iter
type Seq[V any] func(func(V) bool)
type Seq2[K, V any] func(func(K, V) bool)`

func newDefinitions(repository fs.FS) *definitions {
	d := &definitions{repository: repository, set: token.NewFileSet(), packages: map[string]*types.Package{}, files: map[string]checkedFile{}}
	goMod, _ := fs.ReadFile(repository, "go.mod") // without it, no name leads to another package
	if m := moduleLine.FindSubmatch(platform.PlainText(goMod)); m != nil {
		d.module = string(m[1])
	}
	file, _ := parser.ParseFile(d.set, "", iterators, 0) // it is valid
	d.packages["iter"] = d.check("iter", []*ast.File{file})
	return d
}

// of returns a file's resolved names. The result is empty for tests, and for files that are not built on Linux.
func (d *definitions) of(file string) checkedFile {
	d.load(d.module + "/" + path.Dir(file))
	return d.files[file]
}

// Import implements [types.Importer].
func (d *definitions) Import(importPath string) (*types.Package, error) {
	return d.load(importPath), nil
}

func (d *definitions) load(importPath string) *types.Package {
	if d.packages[importPath] == nil {
		empty := types.NewPackage(importPath, path.Base(majorVersion.ReplaceAllString(importPath, "")))
		empty.MarkComplete()
		d.packages[importPath] = empty // before the check, which would never end if imports form a cycle
		if dir, ok := strings.CutPrefix(importPath, d.module+"/"); ok && slices.Contains(linkedPackages, dir) {
			d.packages[importPath] = d.check(importPath, d.parse(dir))
		}
	}
	return d.packages[importPath]
}

// parse returns the files of a package. It chooses the same ones on every machine.
func (d *definitions) parse(dir string) (files []*ast.File) {
	linux := build.Context{
		GOOS: "linux", GOARCH: "amd64", JoinPath: path.Join,
		OpenFile: func(file string) (io.ReadCloser, error) { return d.repository.Open(file) },
	}
	names, _ := fs.Glob(d.repository, path.Join(dir, "*.go"))
	for _, name := range slices.DeleteFunc(names, isTest) {
		if matches, _ := linux.MatchFile(dir, path.Base(name)); !matches {
			continue
		}
		text, _ := fs.ReadFile(d.repository, name) // an empty file does not parse
		if file, err := parser.ParseFile(d.set, name, text, parser.SkipObjectResolution); err == nil {
			files = append(files, file)
		}
	}
	return files
}

func isTest(file string) bool { return strings.HasSuffix(file, "_test.go") }

func (d *definitions) check(importPath string, files []*ast.File) *types.Package {
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	config := types.Config{Importer: d, Error: func(error) {}}
	pkg, _ := config.Check(importPath, d.set, files, info)
	for _, file := range files {
		d.files[d.set.File(file.Pos()).Name()] = checkedFile{pkg, d.resolve(file, info)}
	}
	return pkg
}

// resolve returns checkedFile.names.
func (d *definitions) resolve(file *ast.File, info *types.Info) map[int][]definition {
	names, inLibrary := map[int][]definition{}, map[*ast.Ident]definition{}
	for node := range ast.Preorder(file) { // visits the identifiers in source order
		switch node := node.(type) {
		case *ast.SelectorExpr:
			qualifier, _ := node.X.(*ast.Ident)
			if name, ok := info.Uses[qualifier].(*types.PkgName); ok && !strings.HasPrefix(name.Imported().Path(), d.module+"/") {
				inLibrary[node.Sel] = definition{url: "https://pkg.go.dev/" + name.Imported().Path() + "#" + node.Sel.Name}
			}
		case *ast.Ident:
			line := d.set.PositionFor(node.Pos(), false).Line
			names[line] = append(names[line], cmp.Or(inLibrary[node], d.locate(info.Uses[node])))
		}
	}
	return names
}

func (d *definitions) locate(object types.Object) definition {
	if _, isPackage := object.(*types.PkgName); object == nil || isPackage || !object.Pos().IsValid() {
		return definition{}
	}
	at := d.set.PositionFor(object.Pos(), false)
	return definition{file: at.Filename, line: at.Line, isLocal: object.Parent() != nil && object.Parent() != object.Pkg().Scope()}
}

// lookUp returns the definition of a name that a text about a file mentions, such as "Core",
// "Core.Step", "raft.Core" or "Step". The last form needs a method whose name is unique in the package.
func (d *definitions) lookUp(file, name string) definition {
	pkg, parts := d.of(file).pkg, strings.Split(name, ".")
	if pkg == nil {
		return definition{}
	}
	if i := slices.IndexFunc(pkg.Imports(), func(p *types.Package) bool { return p.Name() == parts[0] }); i >= 0 && len(parts) > 1 {
		pkg, parts = pkg.Imports()[i], parts[1:]
	}
	object := pkg.Scope().Lookup(parts[0])
	if object == nil {
		object = onlyMethod(pkg, parts[0])
	}
	for _, member := range parts[1:] {
		if object != nil {
			object, _, _ = types.LookupFieldOrMethod(object.Type(), true, pkg, member)
		}
	}
	return d.locate(object)
}

// onlyMethod returns a package's method with this name, or nil if there are none or several.
func onlyMethod(pkg *types.Package, name string) (found types.Object) {
	for _, declared := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(declared)
		named, ok := object.Type().(*types.Named)
		if !ok || named.Obj() != object {
			continue
		}
		for method := range named.Methods() {
			if method.Name() != name {
				continue
			}
			if found != nil {
				return nil
			}
			found = method
		}
	}
	return found
}
