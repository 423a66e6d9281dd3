package main

import (
	"context"
	"errors"
	"fmt"
	"go/scanner"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/lab/instrument"
)

// unoptimized is a flag of "go build". Optimized code can have no line for an endless loop, and
// hides variables from a debugger.
const unoptimized = "-gcflags=./cmd/internal/course/yourraft=-N -l"

// setServer is a file that is added to the student's package. Its gaps are the package clause and a call.
const setServer = `%s

import (
	course_ "balsa/raft/course"
	sim_ "balsa/raft/sim"
)

func init() {
	sim_.CourseServer = func(state_ *course_.State, host_ course_.Host) course_.Server { return %s }
}
`

// buildWithServer is like build, with the student's files as they are. The probes of the judge would
// slow them down, and take a loop over a long log for an endless one.
func (f folder) buildWithServer(ctx context.Context, dir string, arguments []string) error {
	root, err := filepath.Abs(f.Root)
	if err != nil {
		return err
	}
	server, err := filepath.Abs(f.path(""))
	if err != nil {
		return err
	}
	// This refuses the same code as the check, with the same messages.
	overlay, _, err := instrument.Build{Server: server}.Generate(root, dir)
	if err != nil {
		return err
	}
	files, err := f.goFiles()
	if err != nil {
		return err
	}
	skeleton := filepath.Join(root, filepath.FromSlash(goDir))
	replace := map[string]string{filepath.Join(skeleton, "server.go"): "", filepath.Join(skeleton, "store.go"): ""}
	for name := range files {
		if !strings.HasSuffix(name, "_test.go") {
			replace[filepath.Join(skeleton, name)] = filepath.Join(dir, "plain-"+name) // from Generate
		}
	}
	create := map[string]string{judge.Exercise: "New(state_, host_)", judge.StoreExercise: "NewStore(state_, host_.(course_.StoreHost))"}
	added := filepath.Join(dir, "set_server.go")
	replace[filepath.Join(skeleton, "balsa_probes.go")] = added
	if err := os.WriteFile(added, fmt.Appendf(nil, setServer, packageOf(files), create[f.Rule]), 0o600); err != nil {
		return err
	}
	if err := writeOverlay(overlay, replace); err != nil {
		return err
	}
	return f.build(ctx, slices.Concat([]string{"-overlay=" + overlay}, arguments))
}

// build runs "go build" in the root of the module.
func (f folder) build(ctx context.Context, arguments []string) error {
	build := exec.CommandContext(ctx, "go", append([]string{"build", "-buildvcs=false"}, arguments...)...)
	build.Dir = f.Root
	if messages, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, messages)
	}
	return nil
}

// explainBuild reports the error of a build, if it is about the student's code.
func (f folder) explainBuild(out io.Writer, err error) error {
	if problems, ok := errors.AsType[scanner.ErrorList](err); ok {
		fmt.Fprintf(out, "\nYour server does not compile.\n\n%s", printableLines(f.listProblems(problems)))
		return errUnsolved
	}
	return err
}
