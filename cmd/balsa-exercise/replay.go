package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/program"
	"balsa/cmd/internal/shell"
	"balsa/raft/platform"
)

// failedRun is the name of the program that repeats the last failed run of a server in Go. With .txt,
// it is the script of that run, and with .jsonl, its requests to a program in another language.
const failedRun = "failed-run"

// recordRun keeps the script of a failed run. An empty one removes the last.
func (f folder) recordRun(script string) error {
	if script != "" {
		return os.WriteFile(f.path(failedRun+".txt"), []byte(script), 0o644)
	}
	if err := os.Remove(f.path(failedRun + ".txt")); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// replayCourse repeats the last failed run in the student's code as it is now.
func replayCourse(out io.Writer, f folder) error {
	if _, err := f.courseProgress(); err != nil {
		return err
	}
	script, err := platform.ReadText(f.path(failedRun + ".txt"))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no run to repeat: it is the one that a failed check shows step by step; run: %s", f.Command("check"))
	}
	if err != nil {
		return err
	}
	name, err := filepath.Abs(f.path(failedRun))
	if err != nil {
		return err
	}
	switch p, err := program.Find(f.Root, f.path("")); {
	case err != nil:
		return err
	case p != nil:
		return replayProgram(out, p, string(script), name+".jsonl")
	}
	return f.replayGo(out, platform.Program(name))
}

// hostCalls matches the first line of a method that the host calls.
var hostCalls = regexp.MustCompile(`^func \(.*\) (ElectionTimeout|HeartbeatTimeout|Receive|Propose|Read|Request|Apply|Compact)\(`)

// writeDelveCommands writes the commands with which Delve stops where the faulty step enters the student's code.
func (f folder) writeDelveCommands(file string) error {
	files, err := f.goFiles()
	if err != nil {
		return err
	}
	var commands strings.Builder
	// The transcript hides the message for each breakpoint.
	commands.WriteString("transcript -x " + os.DevNull + "\nbreak main.faultyStep\ncontinue\n")
	for name, text := range files {
		for i, line := range strings.Split(text, "\n") {
			if hostCalls.MatchString(line) {
				fmt.Fprintf(&commands, "break %s/%s:%d\n", f.Rule, name, i+1)
			}
		}
	}
	return os.WriteFile(file, []byte(commands.String()+"continue\nclearall\ntranscript -off\nlist\n"), 0o600)
}

func (f folder) replayGo(out io.Writer, built string) error {
	dir, err := makeBuildDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := f.buildWithServer(context.Background(), dir, []string{"-trimpath=false", unoptimized, "-o", built, "./cmd/balsa-exercise/internal/replay"}); err != nil {
		return f.explainBuild(out, err)
	}
	if _, err := exec.LookPath("dlv"); err != nil {
		err := runInTerminal(out, exec.Command(built), os.Stdin)
		fmt.Fprintf(out, "\nTo stop at the step that goes wrong, put the debugger Delve into your PATH, and repeat this command:\n"+
			"  go install github.com/go-delve/delve/cmd/dlv@latest\nOr let the debugger of your editor start this program:\n  %s\n", built)
		return err
	}
	commands := filepath.Join(dir, "commands")
	if err := f.writeDelveCommands(commands); err != nil {
		return err
	}
	fmt.Fprint(out, "Delve stops in the step that goes wrong. There, type n for the next line, s to enter a call,\np EXPRESSION to print, c to continue, and q to quit.\n\n")
	return runInTerminal(out, exec.Command("dlv", "exec", "--allow-non-terminal-interactive", "--init", commands, built), os.Stdin)
}

func replayProgram(out io.Writer, p *program.Program, script, file string) (err error) {
	printed := new(tail)
	requests, failed := p.Requests(context.Background(), printed, func(announce func(string, bool)) { err = judge.Replay(script, announce) })
	if failed != nil {
		fmt.Fprint(out, printableLines(failed.Error()+"\n"+lastLines(printed.String())))
		return errUnsolved
	}
	if err != nil {
		return err
	}
	if err := os.WriteFile(file, requests, 0o644); err != nil {
		return err
	}
	if p.Python {
		return runInTerminal(out, p.Debug(file), os.Stdin)
	}
	command := p.Debug(file)
	command.Stdout = io.Discard // its answers
	err = runInTerminal(out, command, bytes.NewReader(requests))
	fmt.Fprintf(out, "\nYour program has got the requests of the failed run. To stop in it, let your debugger start\n  %s < %s\nin %s.\n"+
		"The first request of each step has the field Step, and that of the step that goes wrong has \"Faulty\":true.\n",
		shell.Command(p.Command...), filepath.Base(file), p.Dir)
	return err
}

// runInTerminal runs a command that may be a debugger, and so may have its own use for Ctrl-C.
func runInTerminal(out io.Writer, command *exec.Cmd, in io.Reader) error {
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)
	if command.Stdin, command.Stderr = in, os.Stderr; command.Stdout == nil {
		command.Stdout = out
	}
	if err := command.Run(); err != nil {
		return fmt.Errorf("%s: %w", filepath.Base(command.Path), err)
	}
	return nil
}
