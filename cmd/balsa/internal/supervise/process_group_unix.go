//go:build unix

package supervise

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// passedSignals are the signals that a Supervisor passes on to its program.
var passedSignals = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
}

// processGroup contains a program and the processes that it starts.
//
// Its leader is a shell that kills the group when balsa ends, even if balsa is killed. It waits
// for the end of a pipe that only balsa has open. Linux can do that with Pdeathsig, but only for the
// program itself, not for the processes that it starts.
//
// A program can leave the group and begin its own, as timeout does. So signals also go to the
// group with the number of the program.
type processGroup struct {
	leader  *exec.Cmd
	program *exec.Cmd
	pipe    io.WriteCloser
	// takeBack, if it is set, makes balsa the owner of the terminal again.
	takeBack func()
}

// leaderScript reports that it ignores signals, reads the number of the program, and waits.
const leaderScript = `trap '' HUP INT QUIT TERM USR1 USR2; echo; read program; read _; kill -KILL -$program 2>/dev/null; kill -KILL 0`

// startGroup starts a program in a new process group.
func startGroup(program *exec.Cmd) (*processGroup, error) {
	leader := exec.Command("/bin/sh", "-c", leaderScript)
	leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	pipe, err := leader.StdinPipe()
	if err != nil {
		return nil, err
	}
	ready, err := leader.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := leader.Start(); err != nil {
		return nil, fmt.Errorf("starting the process that ends the command together with balsa: %w", err)
	}
	g := &processGroup{leader: leader, program: program, pipe: pipe}
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		g.end()
		return nil, fmt.Errorf("starting the process that ends the command together with balsa: %w", err)
	}
	g.takeBack = giveTerminal(leader.Process.Pid)
	program.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: leader.Process.Pid}
	err = program.Start()
	if err == nil {
		_, err = fmt.Fprintln(pipe, program.Process.Pid)
	}
	if err != nil {
		g.end()
		return nil, err
	}
	return g, nil
}

// signal sends a signal to all processes of the group. Its leader ignores it.
func (g *processGroup) signal(s os.Signal) {
	if g.program.Process != nil {
		_ = syscall.Kill(-g.program.Process.Pid, s.(syscall.Signal)) // fails unless the program has begun a group
	}
	_ = syscall.Kill(-g.leader.Process.Pid, s.(syscall.Signal))
}

func (g *processGroup) kill() { g.signal(syscall.SIGKILL) }

// end kills the processes that are left.
func (g *processGroup) end() {
	g.kill()
	g.pipe.Close()
	_ = g.leader.Wait() // killed
	if g.takeBack != nil {
		g.takeBack()
	}
}

// giveTerminal lets a process group read from the terminal, and get Ctrl-C from it, if balsa may
// do so. Otherwise, a program that asks a question would be stopped by the system. It returns a function
// that takes the terminal back, or nil.
func giveTerminal(group int) (takeBack func()) {
	in, own := int(os.Stdin.Fd()), syscall.Getpgrp()
	// In a pipeline such as "balsa lock ... | less", the other process needs the terminal.
	if !term.IsTerminal(in) || !term.IsTerminal(int(os.Stdout.Fd())) {
		return nil
	}
	if owner, err := unix.IoctlGetInt(in, unix.TIOCGPGRP); err != nil || owner != own {
		return nil // balsa runs in the background
	}
	if unix.IoctlSetPointerInt(in, unix.TIOCSPGRP, group) != nil {
		return nil
	}
	// Ctrl-Z stops the program but not balsa, so the shell would not notice. Let it continue.
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	go func() {
		for range children {
			_ = syscall.Kill(-group, syscall.SIGCONT)
		}
	}()
	return func() {
		signal.Stop(children)
		close(children)
		if owner, err := unix.IoctlGetInt(in, unix.TIOCGPGRP); err != nil || owner != group {
			return // balsa was suspended, and the shell has the terminal
		}
		signal.Ignore(syscall.SIGTTOU) // the system sends it to a process in the background that does this
		_ = unix.IoctlSetPointerInt(in, unix.TIOCSPGRP, own)
		signal.Reset(syscall.SIGTTOU)
	}
}
