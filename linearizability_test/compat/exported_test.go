package compat

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// Both files omit the module path, so that they also fit a renamed copy.
const (
	// exportedFile has the names of all releases but the first two, whose surviving names are in the later ones.
	exportedFile = "testdata/exported.txt"
	addedFile    = "testdata/added-api.txt"
)

// Unlike apidiff, this test builds no release, and also sees the names inside a new type or package.
func TestExportedNamesMatchTheLists(t *testing.T) {
	t.Parallel()
	released, added := lines(readFile(t, exportedFile)), readFile(t, addedFile)
	// An unlisted package may be a reader's own, so only the project's CI judges it.
	packages := slices.DeleteFunc(publicPackages(t, repository), func(path string) bool {
		return level.Pick(true, false, false) && !slices.Contains(released, path) && !strings.Contains(added, "\n"+path+":")
	})
	today := exportedNames(t, repository, packages)
	for _, problem := range compareWithAdded(today, released, added) {
		t.Errorf("%s: %s", addedFile, problem)
	}
	gone := slices.DeleteFunc(released, func(name string) bool { return today[name] })
	compareWithAccepted(t, gone, "testdata/accepted-exported.txt")
}

func TestUnlistedExportedNameIsNoticed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for path, text := range map[string]string{
		"go.mod": "module example.com/m\ngo 1.26",
		"old/old.go": `package old
			import "example.com/m/internal/hidden"
			type Old struct{ Field, private int; embedded }
			type embedded struct{}
			type Alias = hidden.Aliased
			type Interface interface{ Method() }
			type result struct{ Reachable int }
			func (embedded) Promoted() {}
			func (*Old) Method() []*result { return nil }
			const Listed, NoReason, private = 1, 2, 3`,
		"fresh/fresh.go":            "package fresh\nvar Variable int",
		"internal/hidden/hidden.go": "package hidden\ntype Aliased struct{ Field int }\nfunc Hidden() {}",
		"program/main.go":           "package main\nfunc main() {}\nfunc Hidden() {}",
	} {
		check(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(path)), 0o777))
		writeFile(t, filepath.Join(dir, path), text)
	}
	got := compareWithAdded(exportedNames(t, dir, publicPackages(t, dir)), []string{"old", "old.Old", "old.Interface"},
		"old.Listed: a reason\nold.NoReason:\nold.Gone: a reason\nold.Old: a reason")
	want := []string{"old.NoReason has no reason", "old.Gone is no new name", "old.Old is no new name"}
	for name := range strings.FieldsSeq(`fresh fresh.Variable internal/hidden.Aliased.Field old.Alias old.Interface.Method
		old.Old.Field old.Old.Method old.Old.Promoted old.result.Reachable`) {
		want = append(want, name+" is new")
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// compareWithAdded returns the differences between the new names and the text of addedFile.
func compareWithAdded(today names, released []string, added string) (problems []string) {
	unlisted := maps.Clone(today)
	for _, name := range released {
		delete(unlisted, name)
	}
	for _, line := range lines(added) {
		switch name, reason, _ := strings.Cut(line, ":"); {
		case !unlisted[name]:
			problems = append(problems, name+" is no new name, or is listed twice: remove the line")
		case strings.TrimSpace(reason) == "":
			problems = append(problems, name+" has no reason: add it after a colon")
			fallthrough
		default:
			delete(unlisted, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unlisted)) {
		problems = append(problems, fmt.Sprintf("%s is new, and would stay for good: unexport it, or add the line \"%[1]s: REASON\"", name))
	}
	return problems
}

// publicPackages returns the packages that a program can import from the module in a directory, without the module path.
func publicPackages(t *testing.T, dir string) (public []string) {
	t.Helper()
	prefix := modulePath(t, dir) + "/"
	for _, path := range lines(mustRun(t, dir, "go", "list", "-buildvcs=false", "-e", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...")) {
		if path = strings.TrimPrefix(path, prefix); !slices.Contains(strings.Split(path, "/"), "internal") {
			public = append(public, path)
		}
	}
	return public
}

// exportedNames returns such packages, and the names that a program can use in them.
func exportedNames(t *testing.T, dir string, public []string) names {
	t.Helper()
	w := typeWalker{names: names{}, seen: map[*types.Named]bool{}, modulePrefix: modulePath(t, dir) + "/"}
	list := []string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}
	for _, path := range public {
		list = append(list, "./"+path)
	}
	exportData := map[string]string{}
	for _, line := range lines(mustRun(t, dir, "go", list...)) {
		path, file, _ := strings.Cut(line, " ")
		exportData[path] = file
	}
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exportData[path]) })
	for _, path := range public {
		p, err := packages.Import(w.modulePrefix + path)
		check(t, err)
		w.add(path)
		for _, name := range p.Scope().Names() {
			w.addObject(path, p.Scope().Lookup(name))
		}
	}
	return w.names
}

// typeWalker follows types, because a program can also use the fields and methods of a type that
// it cannot name, such as the unexported result of an exported function.
type typeWalker struct {
	names
	seen         map[*types.Named]bool
	modulePrefix string
}

func (w typeWalker) addObject(owner string, o types.Object) {
	if o.Exported() {
		name := owner + "." + o.Name()
		w.add(name)
		w.addType(name, o.Type())
	}
}

// addType adds the names in a type. If the type has no name, they belong to the owner.
func (w typeWalker) addType(owner string, t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			w.addType(owner, argument)
		}
		t = t.Origin()
		if p := t.Obj().Pkg(); p == nil || !strings.HasPrefix(p.Path(), w.modulePrefix) || w.seen[t] {
			return
		}
		w.seen[t] = true
		owner = strings.TrimPrefix(t.Obj().Pkg().Path(), w.modulePrefix) + "." + t.Obj().Name()
		for method := range types.NewMethodSet(types.NewPointer(t)).Methods() {
			w.addObject(owner, method.Obj())
		}
		w.addType(owner, t.Underlying())
	case *types.Struct:
		for field := range t.Fields() {
			w.addObject(owner, field)
			if field.Embedded() && !field.Exported() {
				w.addPromotedFields(owner, field.Type())
			}
		}
	case *types.Interface:
		for method := range t.Methods() {
			w.addObject(owner, method)
		}
	case *types.Signature:
		for _, v := range slices.AppendSeq(slices.Collect(t.Params().Variables()), t.Results().Variables()) {
			w.addType(owner, v.Type())
		}
	case *types.Map:
		w.addType(owner, t.Key())
		w.addType(owner, t.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		w.addType(owner, t.Elem())
	}
}

func (w typeWalker) addPromotedFields(owner string, embedded types.Type) {
	if pointer, ok := embedded.(*types.Pointer); ok {
		embedded = pointer.Elem()
	}
	w.addType(owner, embedded.Underlying())
}
