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

	"balsa/raft/mutants"
	"balsa/raft/platform"
	"balsa/raft/sim"
)

// folder is where the reader works on an exercise. It contains a copy of package raft, so that
// an editor finds all definitions. Only the broken file may be changed.
type folder struct {
	exercise
	// Root is the root of the module, Dir the folder's path relative to it.
	Root, Dir string
	Mutant    mutants.Mutant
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

func (f folder) path(name string) string {
	return filepath.Join(f.Root, filepath.FromSlash(f.Dir), filepath.FromSlash(name))
}

// Source is the path of the file to repair, relative to the module root.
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
}

func (f folder) progress() (p progress, err error) {
	text, err := platform.ReadText(f.path("progress.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return p, fmt.Errorf("you have not started this exercise: balsa exercise start %s", f.Rule)
	}
	if err != nil {
		return p, err
	}
	return p, json.Unmarshal(text, &p)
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
	if _, err := f.progress(); err == nil {
		return fmt.Errorf("you have already started this exercise; to start again, delete the folder %s", f.Dir)
	}
	if err := f.copyPackage(); err != nil {
		return err
	}
	broken, err := f.brokenSource(f.Root, f.Mutant)
	if err != nil {
		return err
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {f.Mutant.File: f.Source()}})
	if err != nil {
		return err
	}
	files := map[string][]byte{f.Mutant.File: broken, "overlay.json": overlay}
	if f.Scenario() != "" {
		if files["run.txt"], err = platform.ReadText(filepath.Join(f.Root, filepath.FromSlash(f.Scenario()))); err != nil {
			return err
		}
	}
	if files["README.md"], err = f.readme(files["run.txt"]); err != nil {
		return err
	}
	for name, text := range files {
		if err := os.WriteFile(f.path(name), text, 0o644); err != nil {
			return err
		}
	}
	if err := f.record(progress{}); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s\n\n%s\n\nThe bug is in    %s\nRead first       %s/README.md\nSee it happen    balsa exercise check %s\n", f.Title, wrap(f.Report), f.Source(), f.Dir, f.Rule)
	return nil
}

// copyPackage copies package raft. The copies are read-only, because changes to them would
// have no effect. The folder is a module of its own: commands for the whole module, such as
// "go test ./...", ignore it.
func (f folder) copyPackage() error {
	if err := os.MkdirAll(f.path("raft"), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(f.path("../go.mod"), []byte("module exercises\n"), 0o644); err != nil {
		return err
	}
	files, err := filepath.Glob(filepath.Join(f.Root, "raft", "[^._]*.go")) // like the go command
	if err != nil {
		return err
	}
	for _, file := range files {
		name := "raft/" + filepath.Base(file)
		if strings.HasSuffix(name, "_test.go") || name == f.Mutant.File {
			continue
		}
		text, err := platform.ReadText(file)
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

The other files in that folder are copies for your editor. Run these commands in the root of
the repository:

    balsa exercise check {{.Rule}}    # check your solution
    balsa exercise hint {{.Rule}}     # get a hint; there are three
{{if .Link}}
## A run that shows the bug

` + "`run.txt`" + ` contains a few actions on a small cluster. To see what your copy does:

    go run -overlay {{.Dir}}/overlay.json ./cmd/balsa sim --scenario {{.Dir}}/run.txt --trace

To see the bug step by step, start ` + "`balsa lab`" + ` and open this link:

    {{.Link}}
{{end}}`))

func (f folder) readme(scenario []byte) ([]byte, error) {
	link := ""
	if scenario != nil {
		s, err := sim.ParseScenario(scenario)
		if err != nil {
			return nil, err
		}
		link = sim.LabLink(s.ForLink(f.Title, f.Report, f.Outcome), "0", f.Mutant.Name, "hidden")
	}
	var b bytes.Buffer
	err := readmeTemplate.Execute(&b, struct {
		folder
		Link string
	}{f, link})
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
