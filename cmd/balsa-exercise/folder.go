package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"balsa/cmd/internal/shell"
	"balsa/raft/mutants"
	"balsa/raft/platform"
)

// folder is where the reader works on an exercise. It contains a copy of package raft, so that
// an editor finds all definitions. Only the broken file may be changed.
type folder struct {
	exercise
	// Root is the root of the module. Dir is the folder's path: relative to Root if it is inside.
	Root, Dir string
	Mutant    mutants.Mutant
	options   options
}

// workDir contains the folders of all exercises. Git ignores it.
const workDir = "exercises"

func openFolder(root string, e exercise) (folder, error) {
	all := mutants.All()
	i := slices.IndexFunc(all, func(m mutants.Mutant) bool { return m.Name == e.Mutant })
	if i < 0 {
		return folder{}, fmt.Errorf("exercise %s: there is no mutant %s", e.Rule, e.Mutant)
	}
	return folder{exercise: e, Root: root, Dir: workDir + "/" + e.Rule, Mutant: all[i]}, nil
}

// with returns the folder for the given flags.
func (f folder) with(o options) folder {
	dir := filepath.Join(o.dir, f.Rule)
	if root, err := filepath.Abs(f.Root); err == nil {
		if inside, err := filepath.Rel(root, dir); err == nil && filepath.IsLocal(inside) {
			dir = inside
		}
	}
	f.Dir, f.options = filepath.ToSlash(dir), o
	return f
}

// command returns a command of balsa for the reader to copy. It finds the same exercises.
func (f folder) command(words ...string) string {
	if f.Dir != workDir+"/"+f.Rule {
		words = append(words, "--dir", f.options.dir)
	}
	return "balsa " + shell.Command(words...)
}

// Command returns the command with a verb, such as check, for this exercise.
func (f folder) Command(verb string) string { return f.command("exercise", verb, f.Rule) }

// LabCommand returns the command that shows the reader's code in the lab.
func (f folder) LabCommand() string { return f.command("lab", "--exercise", f.Rule) }

// diffCommand returns the command that compares the reader's copy with the original.
func (f folder) diffCommand() string {
	return shell.Command("git", "diff", "--no-index", f.Source(), f.Original())
}

func (f folder) path(name string) string {
	path := filepath.Join(filepath.FromSlash(f.Dir), filepath.FromSlash(name))
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(f.Root, path)
}

// Original is the path of the file without the bug.
func (f folder) Original() string {
	if root, err := filepath.Abs(f.Root); err == nil && filepath.IsAbs(filepath.FromSlash(f.Dir)) {
		return filepath.Join(root, filepath.FromSlash(f.Mutant.File))
	}
	return f.Mutant.File
}

// Source is the path of the file to repair.
func (f folder) Source() string { return f.Dir + "/" + f.Mutant.File }

// Scenario is the path of the run that shows the bug, relative to the module root, or "".
func (f folder) Scenario() string {
	for _, c := range f.Mutant.KilledBy {
		if c.Kind() == mutants.Scenario {
			return c.Scenario
		}
	}
	return ""
}

// progress is what the folder records about the reader's work.
type progress struct {
	// Hints is the number of hints that the reader has seen.
	Hints  int
	Solved bool
	// Stages is the number of stages of the course that the last check has passed.
	Stages int `json:",omitempty"`
}

func (f folder) progress() (p progress, err error) {
	text, err := platform.ReadText(f.path("progress.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return p, fmt.Errorf("you have not started this exercise: %s", f.Command("start"))
	}
	if err != nil {
		return p, err
	}
	if err := json.Unmarshal(text, &p); err != nil || p.Hints < 0 || p.Stages < 0 {
		return p, fmt.Errorf("%s/progress.json is damaged: replace its content with {}", f.Dir)
	}
	return p, nil
}

func (f folder) record(p progress) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return os.WriteFile(f.path("progress.json"), text, 0o644)
}

// start writes the folder.
func start(out io.Writer, f folder) error {
	if err := f.create(); err != nil {
		return err
	}
	broken, err := f.brokenSource(f.Root, f.Mutant)
	if err != nil {
		return err
	}
	if err := errors.Join(f.writeSurroundings(broken), os.WriteFile(f.path(f.Mutant.File), broken, 0o644), f.record(progress{})); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s\n\n%s\n\nThe bug is in    %s\nRead first       %s/README.md\nSee it happen    %s\n", f.Title, wrap(f.Report), f.Source(), f.Dir, f.Command("check"))
	fmt.Fprintf(out, "\nThe book explains what you need:\n  %s\n", strings.Join(f.Read, "\n  "))
	return nil
}

// writeSurroundings writes the files that the reader does not edit. broken is the one to repair.
func (f folder) writeSurroundings(broken []byte) (err error) {
	if err := f.copyPackage(); err != nil {
		return err
	}
	files := map[string][]byte{baseFile: broken}
	if f.Scenario() != "" {
		if files["run.txt"], err = platform.ReadText(filepath.Join(f.Root, filepath.FromSlash(f.Scenario()))); err != nil {
			return err
		}
	}
	if files["README.md"], err = f.readme(); err != nil {
		return err
	}
	for name, text := range files {
		if err := os.WriteFile(f.path(name), text, 0o644); err != nil {
			return err
		}
	}
	return writeOverlay(f.path("overlay.json"), map[string]string{f.Mutant.File: f.Source()})
}

func (f folder) isStarted() bool {
	files, _ := os.ReadDir(f.path(""))
	return slices.ContainsFunc(files, func(file fs.DirEntry) bool { return !platform.IsStray(file.Name()) })
}

// create creates the folder, unless it contains the reader's work. The folder above it is a
// module of its own: commands for the whole module, such as "go test ./...", ignore it.
func (f folder) create() error {
	if f.isStarted() {
		return fmt.Errorf("you have already started this exercise; to start again, delete the folder %s", f.Dir)
	}
	if err := os.MkdirAll(f.path(""), 0o755); err != nil {
		return err
	}
	if _, err := os.Stat(f.path("../go.mod")); err == nil {
		return nil // it may be the reader's own
	}
	return os.WriteFile(f.path("../go.mod"), []byte("module exercises\n"), 0o644)
}

// copyPackage copies package raft, in place of earlier copies. They are read-only, because changes
// to them would have no effect.
func (f folder) copyPackage() error {
	if err := os.MkdirAll(f.path("raft"), 0o755); err != nil {
		return err
	}
	earlier, _ := fs.Glob(os.DirFS(f.path("")), "raft/*.go") // the pattern is valid
	for _, name := range earlier {
		if info, err := os.Stat(f.path(name)); err == nil && info.Mode()&0o200 == 0 && name != f.Mutant.File {
			if err := os.Remove(f.path(name)); err != nil {
				return err
			}
		}
	}
	names, err := fs.Glob(os.DirFS(f.Root), "raft/[^._]*.go") // like the go command
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") || name == f.Mutant.File || name == "raft/doc.go" { // it explains all rules
			continue
		}
		if _, err := os.Stat(f.path(name)); err == nil {
			continue // the reader has made it writable, and may have notes in it
		}
		text, err := platform.ReadText(filepath.Join(f.Root, name))
		if err == nil {
			text, err = f.withoutSpoilers(text, "")
		}
		if err != nil {
			return err
		}
		if err := os.WriteFile(f.path(name), text, 0o444); err != nil {
			return err
		}
	}
	return nil
}

var readmeTemplate = template.Must(template.New("").Funcs(template.FuncMap{"wrap": wrap}).Parse(`# {{.Title}}

{{wrap .Report}}

The rule is called ` + "`{{.Rule}}`" + `. Find the bug and fix it in this file:

    {{.Source}}

The other files in that folder are copies for your editor. To check your solution:

    {{.Command "check"}}

To get the next of three hints:

    {{.Command "hint"}}

## What to read

These sections of balsa's book explain the rule and the code around the bug. They may quote the
correct code.

{{range .Read}}    {{.}}
{{end}}{{if .Scenario}}
## A run that shows the bug

` + "`run.txt`" + ` contains a few actions on a small cluster. To see step by step what your copy does with
them, start the lab with your copy in it, and open the link that the check prints:

    {{.LabCommand}}
{{end}}`))

func (f folder) readme() ([]byte, error) {
	var b bytes.Buffer
	err := readmeTemplate.Execute(&b, f)
	return b.Bytes(), err
}

// wrap breaks a text into lines.
func wrap(text string) string {
	var b strings.Builder
	column := 0
	for word := range strings.FieldsSeq(text) {
		if column > 0 && column+1+len(word) > 90 {
			b.WriteByte('\n')
			column = 0
		}
		if column > 0 {
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += len(word)
	}
	return b.String()
}
