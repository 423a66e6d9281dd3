package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/program"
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

// runCourse runs the student's server as a store.
func runCourse(out io.Writer, f folder) error {
	if err := f.runCluster(out, os.Stdin, "run", "data", strconv.Itoa(*cmp.Or(f.options.port, new(defaultAPIPort)))); err != nil {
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
	if asksForHelp(f.options.tortureFlags) {
		return nil // nothing was tested
	}
	if f.Rule == judge.Exercise {
		fmt.Fprintf(out, "\nYour Raft has kept a real store linearizable under these faults.\n\nNext, give it your own state machine and snapshots:\n  %s\n",
			f.command("exercise", "start", judge.StoreExercise))
		return nil
	}
	fmt.Fprintf(out, "\nYour store has stayed linearizable under these faults. That is the end of the course.\n"+
		"Compare it with balsa's: raft/snapshot.go and kv/session.go.\n\nIf you want more, repair membership changes:\n  %s\n",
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
		err = f.buildWithServer(ctx, dir, f.clusterBuild(built))
	} else {
		described, _ = json.Marshal(foreign) // it has only texts
		err = f.build(ctx, f.clusterBuild(built))
	}
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if err != nil {
		return f.explainBuild(out, err)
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

// clusterBuild returns the arguments of "go build" for the program cluster. Its -gcflags are those
// of the judge, so that both share compiled packages.
func (f folder) clusterBuild(built string) []string {
	return []string{"-gcflags=./...=-dwarf=false", unoptimized, "-ldflags=-s -w -X main.exercise=" + f.Rule, "-o", built, "./cmd/balsa-exercise/internal/cluster"}
}
