package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"balsa/cmd/internal/course/judge"
	"balsa/raft/platform"
)

// The exercise your-store is checked like your-raft, with other stages.

func storeFolder(root string, o options) folder {
	return folder{exercise: exercise{Rule: judge.StoreExercise}, Root: root}.with(o)
}

// stages returns the stages of your-raft or your-store, and the number of the first.
func (f folder) stages() (stages []judge.Stage, first int) {
	if f.Rule == judge.StoreExercise {
		return judge.StoreStages, len(judge.Stages) + 1
	}
	return judge.Stages, 1
}

// startStore copies the student's server, and adds the skeleton of the store.
func startStore(out io.Writer, f folder) error {
	if f.isStarted() {
		return f.create() // it refuses
	}
	from := courseFolder(f.Root, f.options)
	files, err := from.solvedServer()
	if err != nil {
		return err
	}
	skeleton, err := platform.ReadText(filepath.Join(f.Root, "cmd", "internal", "course", "yourraft", "store.go"))
	if err != nil {
		return err
	}
	name := addSkeleton(files, string(skeleton))
	if module, err := platform.ReadText(from.path("go.mod")); err == nil { // it only serves an editor
		files["go.mod"] = string(module)
	}
	if err := f.create(); err != nil {
		return err
	}
	for name, text := range files {
		if err := os.WriteFile(f.path(name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "Add clients and snapshots to your Raft\n\nYou add about 130 lines to a copy of %s, in two stages:\n\n", from.Dir)
	stages, first := f.stages()
	for i, s := range stages {
		fmt.Fprintf(out, "  %d. %-12s after chapter %d of the book\n", first+i, s.Name, s.Chapter)
	}
	fmt.Fprintf(out, "\nRead and edit    %s/%s (in stage 7, also your server beside it)\nCheck it         %s\n", f.Dir, name, f.Command("check"))
	return f.record(progress{})
}

// solvedServer returns the Go files of your-raft by name, if its last check has passed.
func (f folder) solvedServer() (map[string]string, error) {
	const needs = judge.StoreExercise + " starts from your own server"
	if !f.isStarted() {
		return nil, fmt.Errorf("%s, but there is none in %s; begin with: %s", needs, f.Dir, f.Command("start"))
	}
	files, err := f.goFiles()
	if err != nil {
		return nil, err
	}
	switch p, err := f.courseProgress(); {
	case err != nil:
		return nil, err
	case len(files) == 0:
		return nil, errors.New(needs + " in Go, but " + f.Dir + " has no Go file; to write one, start your-raft with another --dir")
	case !p.Solved:
		return nil, fmt.Errorf("%s, which has not yet passed a check of all five stages; run: %s", needs, f.Command("check"))
	}
	return files, nil
}

var (
	packageClause = regexp.MustCompile(`(?m)^package \S+`)
	// declaresStore may also match a field or a local variable, which does no harm.
	declaresStore = regexp.MustCompile(`(?m)^(type |func |var |const |\t)store\b`)
	namesStore    = regexp.MustCompile(`(?m)(^type |^// |\*|&)store( struct| is one|\)|\{)`)
)

// addSkeleton adds the skeleton to the student's files, with names that these do not use, and
// returns the name of its file.
func addSkeleton(files map[string]string, skeleton string) (name string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if clause := packageClause.FindString(files[name]); clause != "" && !strings.HasSuffix(name, "_test.go") {
			skeleton = packageClause.ReplaceAllLiteralString(skeleton, clause)
		}
		if declaresStore.MatchString(files[name]) {
			skeleton = namesStore.ReplaceAllString(skeleton, "${1}keyValueStore$2")
		}
	}
	name = "store.go"
	for slices.ContainsFunc(slices.Collect(maps.Keys(files)), func(used string) bool { return strings.EqualFold(used, name) }) {
		name = "your_" + name
	}
	files[name] = skeleton
	return name
}
