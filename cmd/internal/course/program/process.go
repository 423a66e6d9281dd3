package program

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"balsa/cmd/internal/course/protocol"
	"balsa/cmd/internal/shell"
	"balsa/raft/platform"
)

// A program may take this many ticks for its greeting, for an answer, and to end by itself. Ticks are
// counted instead of reading a clock, so that a suspended check does not blame the program.
const greetingTicks, answerTicks, endTicks = 200, 50, 10

const tick = 100 * time.Millisecond

// maxLine limits an answer.
const maxLine = 32 << 20

// ErrSlowStart is no verdict, because a correct program can be slow to start.
var ErrSlowStart = &protocol.Error{
	Summary: "Your program has not started in time, so there is no result.",
	Detail:  fmt.Sprintf("After %s, it has not printed its first line.", greetingTicks*tick),
	Remedy: "If the machine is busy, try again. Otherwise, check that the line ends with a line break, " +
		"and that the program flushes its standard output.",
}

// Process is a running program.
type Process struct {
	command *exec.Cmd
	kill    func()
	// greeting is the first line that it should print.
	greeting string
	// in and out are this side of its standard input and output.
	in, out *os.File
	lines   *bufio.Reader
	line    []byte
	// ticksLeft is positive while the program must answer. late is set when it has not.
	ticksLeft atomic.Int32
	late      atomic.Bool
	// ended is closed when the process has ended.
	ended   chan struct{}
	running sync.WaitGroup
}

// Start starts the program and waits for its greeting. Its standard error goes to printed. It is
// killed when ctx ends. With lines, it is asked to report the lines that run.
func (p *Program) Start(ctx context.Context, printed io.Writer, lines bool) (*Process, *protocol.Error) {
	command := p.command()
	command.Stderr, command.WaitDelay = printed, time.Second
	if lines {
		command.Env = append(command.Env, "BALSA_LINES=1")
	}
	process := &Process{command: command, greeting: protocol.Greeting(p.Store), ended: make(chan struct{})}
	if err := process.start(); err != nil {
		return nil, &protocol.Error{
			Summary: "Your program cannot be started.", Detail: fmt.Sprintf("The command %s fails: %v.", shell.Command(p.Command...), err),
			Remedy: "Install or build the program, or correct the command in " + CommandFile + ". A file in your folder needs ./ before its name.",
		}
	}
	process.running.Go(func() {
		_ = command.Wait() // ProcessState has the result
		close(process.ended)
	})
	process.running.Go(func() { process.watch(ctx) })
	greeting, failed := process.exchange(nil, greetingTicks)
	if failed == nil {
		failed = protocol.CheckGreeting(greeting, p.Store)
	}
	if failed != nil {
		process.Close()
		return nil, failed
	}
	return process, nil
}

// start creates the pipes itself, because Wait would close them before the last line is read.
func (p *Process) start() error {
	stdin, in, err := os.Pipe()
	if err != nil {
		return err
	}
	defer stdin.Close()
	out, stdout, err := os.Pipe()
	if err != nil {
		return errors.Join(err, in.Close())
	}
	defer stdout.Close()
	p.command.Stdin, p.command.Stdout = stdin, stdout
	if p.kill, err = startGroup(p.command); err != nil {
		return errors.Join(err, in.Close(), out.Close())
	}
	p.in = in
	p.out = out
	p.lines = bufio.NewReader(platform.DecodeText(out))
	return nil
}

// watch ends the program when it is late, and in any case the processes that it has started.
func (p *Process) watch(ctx context.Context) {
	// A process that has left the group may hold the other ends. The delay lets the last line be read.
	defer func() { time.AfterFunc(time.Second, p.closePipes) }()
	defer p.kill()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.ended:
			return
		case <-ticker.C:
			if left := p.ticksLeft.Load(); left > 0 && p.ticksLeft.CompareAndSwap(left, left-1) && left == 1 {
				p.late.Store(true)
				return
			}
		}
	}
}

func (p *Process) closePipes() { _ = errors.Join(p.in.Close(), p.out.Close()) } // they may be closed

// Exchange sends a request and returns the answer: see [protocol.NewClient].
func (p *Process) Exchange(request []byte) ([]byte, *protocol.Error) {
	return p.exchange(request, answerTicks)
}

func (p *Process) exchange(request []byte, ticks int32) ([]byte, *protocol.Error) {
	p.ticksLeft.Store(ticks)
	defer p.ticksLeft.Store(0)
	_, _ = p.in.Write(request) // if the program has ended, its output tells more
	err := bufio.ErrBufferFull
	for p.line = p.line[:0]; errors.Is(err, bufio.ErrBufferFull) && len(p.line) < maxLine; {
		var part []byte
		part, err = p.lines.ReadSlice('\n')
		p.line = append(p.line, part...)
	}
	if err == nil {
		return p.line, nil
	}
	awaited := "its first line, " + p.greeting
	if request != nil {
		awaited = "an answer to " + protocol.Excerpt(request)
	}
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, &protocol.Error{
			Summary: "Your program floods its output.", Detail: fmt.Sprintf("It has printed %d MiB without a line break, in place of %s.", maxLine>>20, awaited),
			Remedy: "Look for an endless loop, and end each answer with a line break.",
		}
	}
	if <-p.ended; p.late.Load() && request == nil {
		return nil, ErrSlowStart
	} else if p.late.Load() {
		return nil, &protocol.Error{
			Summary: "Your program does not answer.", Detail: fmt.Sprintf("After %s, it has not printed %s.", time.Duration(ticks)*tick, awaited),
			Remedy: "Look for an endless loop, or a call that waits. End each line with a line break, and flush the standard output after it.",
		}
	}
	remedy := "Correct the error that it has printed, if any."
	if p.command.ProcessState.Success() {
		remedy = "It must answer requests until its standard input is closed."
	}
	return nil, &protocol.Error{
		Summary: "Your program has ended too early.", Detail: fmt.Sprintf("It has ended (%s) before it printed %s.", p.command.ProcessState, awaited), Remedy: remedy,
	}
}

// Close lets the program end, or kills it, and waits for what it has printed.
func (p *Process) Close() {
	p.ticksLeft.Store(endTicks)
	_ = p.in.Close() // watch may have closed both
	p.running.Wait()
	p.closePipes()
}
