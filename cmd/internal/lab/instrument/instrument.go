// Package instrument builds the Raft core and its simulator for the lab. In this build,
// the core records which lines run, and with which values, and it contains the mutants,
// which can be enabled one at a time. Package probe receives the records.
//
//	overlay, err := instrument.Generate(root, dir)
//	go build -overlay=overlay ...
//
// The committed source contains nothing of this: the flag -overlay makes the go command
// read generated files in place of some committed ones (see "go help build").
//
// # Reading order
//
//	instrument.go  writes the generated files
//	load.go        reads the packages, with the mutated functions
//	mutated.go     the functions that a mutant changes
//	function.go    inserts the probes into one function
//	student.go     does the same for a student's server, within student_limits.go
//	overlay.go     the file for the go command
package instrument

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"maps"
	"slices"
	"strings"
)

// directories are the packages with instrumented files. The second one has mutants in
// the simulator's state machine.
var directories = []string{"raft", "raft/sim"}

// Generate writes the instrumented files into a directory, and returns the path of the
// file for the flag -overlay of the go command. The parameter root is the directory of
// the module. It fails if a mutant does not fit the source.
func Generate(root, dir string) (overlay string, err error) {
	overlay, omitted, err := Build{Core: true}.Generate(root, dir)
	if err == nil && len(omitted) > 0 {
		return "", omitted[slices.Min(slices.Collect(maps.Keys(omitted)))]
	}
	return overlay, err
}

// Build selects what is instrumented.
type Build struct {
	// Core selects package raft and the simulator.
	Core bool
	// Copies maps files of the core, such as raft/log.go, to a reader's copies that take their
	// place. The build then has no mutants, whose changes would show the original.
	Copies map[string]string
	// Server is a folder with the server of a student (package course), or empty. For builds without probes,
	// Generate also writes each of its source files as plain-NAME, with imports that fit this module.
	Server string
}

// Generate is like the function [Generate], but omits the mutants that do not fit the source
// because a reader has edited it. It returns their names, with the reasons.
//
// If the student's server does not compile, or does something that makes a run unrepeatable,
// the error is a [go/scanner.ErrorList].
func (b Build) Generate(root, dir string) (overlay string, omitted map[string]error, err error) {
	o, err := newOverlay(root, dir)
	if err != nil {
		return "", nil, err
	}
	l := newLoader(root, b.Copies)
	if b.Core {
		if err := l.addCore(o); err != nil {
			return "", nil, err
		}
	}
	if b.Server != "" {
		if err := l.addServer(o, b.Server); err != nil {
			return "", nil, err
		}
	}
	overlay, err = o.save()
	return overlay, l.omitted, err
}

func (l *loader) addCore(o *overlay) error {
	for _, directory := range directories {
		p, err := l.load(directory)
		if err != nil {
			return err
		}
		for _, f := range p.files {
			if !f.decides() && l.copies[f.path] == "" {
				continue
			}
			if err := o.write(f.path, l.instrument(p, f)); err != nil {
				return err
			}
		}
	}
	return o.write("raft/probes.go", fmt.Sprintf("package raft\n\nimport \"balsa/raft/sim/probe\"\n\nfunc init() { probe.Generated = %q }\n", l.describe()))
}

// describe returns the value for [probe.Generated].
func (l *loader) describe() []byte {
	source, _ := json.Marshal(l.source) // it has only numbers and texts
	return source
}

// instrument returns the text of a file with the probes in it.
func (l *loader) instrument(p *goPackage, f *file) string {
	f.insertions = []insertion{{f.offset(f.syntax.Name.End()), `; import probe_ "balsa/raft/sim/probe"`}}
	if f.student {
		f.insertions[0].text += `; import effects_ "balsa/cmd/internal/course/effects"`
		f.makeRepeatable()
	}
	for _, d := range f.syntax.Decls {
		if d, ok := d.(*ast.FuncDecl); ok {
			l.function(p, f, d)
		}
	}
	slices.SortStableFunc(f.insertions, func(a, b insertion) int { return a.offset - b.offset })
	var b strings.Builder
	end := 0
	for _, i := range f.insertions {
		b.WriteString(f.text[end:i.offset] + i.text)
		end = i.offset
	}
	b.WriteString(f.text[end:] + "\nvar _ = probe_.Reset\n") // the file may have no function
	if f.student {
		b.WriteString("var _ = effects_.Watch\n")
	}
	return b.String()
}
