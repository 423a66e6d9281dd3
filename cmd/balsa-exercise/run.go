package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/scanner"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/program"
	"balsa/raft/lab/instrument"
	"balsa/raft/platform"
)

// defaultAPIPort is where balsa put and balsa get look for the first node.
const defaultAPIPort = 3001

// errReported means that a command has failed for another reason than a mistake in the student's
// server, and that this has been reported.
var errReported = errors.New("no result")

func (o *options) setPort(text string) error {
	port, err := strconv.Atoi(text)
	if o.port = &port; err != nil || port < 0 || port > 65533 {
		return errors.New("want the first of three ports, or 0 for any free ports")
	}
	return nil
}

// runForReal implements the commands run and torture. The name of the exercise may be missing,
// because only one has a server to run.
func runForReal(out io.Writer, root string, o options, command string, names []string) error {
	if len(names) > 0 && !slices.Equal(names, []string{judge.Exercise}) {
		return fmt.Errorf("only the server of %[1]s runs as real processes: balsa exercise %[2]s %[1]s", judge.Exercise, command)
	}
	f := courseFolder(root, o)
	if command == "torture" {
		return tortureCourse(out, f)
	}
	if err := f.runCluster(out, os.Stdin, "run", "data", strconv.Itoa(*cmp.Or(o.port, new(defaultAPIPort)))); err != nil {
		return err
	}
	fmt.Fprintf(out, "\nTo test your Raft under faults, run:\n  %s\n", f.Command("torture"))
	return nil
}

// tortureCourse tests a cluster of the student's servers under faults.
func tortureCourse(out io.Writer, f folder) error {
	if err := f.runCluster(out, strings.NewReader(""), "torture", "torture", f.options.tortureFlags...); err != nil {
		return err
	}
	if slices.Contains(f.options.tortureFlags, "--help") || slices.Contains(f.options.tortureFlags, "-h") {
		return nil // nothing was tested
	}
	fmt.Fprintf(out, "\nYour Raft has kept a real store linearizable under these faults. That is the end of the course.\n"+
		"Compare it with balsa's, in the folder raft.\n\nIf you want more, repair membership changes and snapshots:\n  %s\n",
		f.command("exercise", "start", "member.joint"))
	return nil
}

// runCluster builds the program cluster, and runs one of its commands on a subfolder.
func (f folder) runCluster(out io.Writer, in io.Reader, command, subfolder string, arguments ...string) error {
	p, err := f.courseProgress()
	if err != nil {
		return err
	}
	data, err := filepath.Abs(f.path(subfolder))
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := makeBuildDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	fmt.Fprintf(out, "Building %s\n", f.Dir)
	foreign, err := program.Find(f.Root, f.path(""))
	if err != nil {
		return err
	}
	built, described := filepath.Join(dir, platform.Program("cluster")), []byte(nil)
	if foreign == nil {
		err = f.buildWithServer(ctx, dir, built)
	} else {
		described, _ = json.Marshal(foreign) // it has only texts
		err = f.buildCluster(ctx, built)
	}
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if problems, ok := errors.AsType[scanner.ErrorList](err); ok {
		fmt.Fprintf(out, "\nYour server does not compile.\n\n%s", printableLines(f.listProblems(problems)))
		return errUnsolved
	}
	if err != nil {
		return err
	}
	if !p.Solved {
		fmt.Fprintf(out, "\nYour server has not passed all stages yet, so it may elect no leader, answer no reads or\nlose writes. To see what is missing, run: %s\n", f.Command("check"))
	}
	cmd := exec.CommandContext(ctx, built, append([]string{command, data}, arguments...)...)
	cmd.Stdout, cmd.Stderr, cmd.Env = out, os.Stderr, append(os.Environ(), program.Variable+"="+string(described))
	// The program stops when this pipe closes, which also happens if this process is killed.
	pipe, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	cmd.Cancel = pipe.Close
	go func() { _, _ = io.Copy(pipe, in) }() // it ends with the process, because nothing interrupts its read
	err = cmd.Run()
	switch code := cmd.ProcessState.ExitCode(); {
	case code == 0:
		return nil
	case code == 1:
		fmt.Fprintf(out, "\nThe simulator can show most mistakes step by step. If it has not found this one, give it more runs:\n  %s --seeds 1-10000\n", f.Command("check"))
		return errUnsolved
	case code == 2:
		return errReported
	}
	return err
}

// buildWithServer builds the program cluster with the student's files as they are. The probes of the
// judge would slow it down, and take a loop over a long log for an endless one.
func (f folder) buildWithServer(ctx context.Context, dir, built string) error {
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
	skeleton := filepath.Join(root, "cmd", "internal", "course", "yourraft")
	replace := map[string]string{filepath.Join(skeleton, "server.go"): "", filepath.Join(skeleton, "store.go"): ""}
	for name, text := range files {
		plain := filepath.Join(dir, "plain-"+name)
		if err := os.WriteFile(plain, []byte(text), 0o600); err != nil {
			return err
		}
		replace[filepath.Join(skeleton, name)] = plain
	}
	if err := writeOverlay(overlay, replace); err != nil {
		return err
	}
	// Optimized code can have no line for an endless loop.
	return f.buildCluster(ctx, built, "-overlay="+overlay, "-gcflags=./cmd/internal/course/yourraft=-N -l")
}

// buildCluster builds the program cluster. Its own flags are those of the judge, so that both share
// compiled packages.
func (f folder) buildCluster(ctx context.Context, built string, flags ...string) error {
	root, err := filepath.Abs(f.Root)
	if err != nil {
		return err
	}
	arguments := slices.Concat([]string{"build", "-gcflags=./...=-dwarf=false", "-ldflags=-s -w", "-o", built}, flags, []string{"./cmd/balsa-exercise/cluster"})
	build := exec.CommandContext(ctx, "go", arguments...)
	build.Dir = root
	if messages, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, messages)
	}
	return nil
}
