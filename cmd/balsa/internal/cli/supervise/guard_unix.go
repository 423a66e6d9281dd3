//go:build unix

package supervise

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A supervisor that is killed or suspended cannot stop its job. So each job has a guard, a process in
// a session of its own that reads messages from a pipe. It kills the job when the pipe ends or the
// deadline passes.
//
// The job begins as a starter, which tells the guard its process ID and then replaces itself with the
// command. If the supervisor sent the ID, it could die before, and leave a job that no guard knows.
//
// Both are this program under another name, so they need no shell. The names do not contain "balsa",
// so that a command that kills balsa by its name spares the guard.
const (
	guardName   = "job-guard"
	starterName = "job-starter"
)

// A message to the guard is a line with one of these words and a number.
const (
	groupMessage    = "group"
	deadlineMessage = "deadline" // on the monotonic clock of the system
)

// lookInterval is how often the guard looks for processes that have left the group of the job.
const lookInterval = 200 * time.Millisecond

// init, unlike main, also runs in tests, and before most packages are initialized.
func init() {
	switch os.Args[0] {
	case guardName:
		runGuard(os.Args[1:])
		os.Exit(0)
	case starterName:
		fmt.Fprintln(os.Stderr, "balsa:", runStarter(os.Args[1:]))
		os.Exit(1)
	}
}

// guard is the supervisor's side of a guard.
type guard struct {
	executable string
	process    *os.Process
	pipe       *os.File
	fd         int // of pipe
}

func startGuard(adopts bool) (*guard, error) {
	executable, err := ownExecutable()
	if err != nil {
		return nil, fmt.Errorf("balsa cannot find its own program, which it needs to run a command; start it with its full path: %w", err)
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	process, err := os.StartProcess(executable, []string{guardName, strconv.Itoa(os.Getpid()), strconv.FormatBool(adopts)}, &os.ProcAttr{
		Files: []*os.File{reader, reader, reader}, // it prints nothing, and a system can lack /dev/null
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		writer.Close()
		return nil, fmt.Errorf("starting the process that ends the command together with balsa: %w", err)
	}
	g := &guard{executable: executable, process: process, pipe: writer, fd: int(writer.Fd())}
	_ = unix.SetNonblock(g.fd, true) // a guard that is suspended must not block the supervisor
	return g, nil
}

// ownExecutable returns a path of this program.
func ownExecutable() (string, error) {
	const self = "/proc/self/exe" // works even after an upgrade has replaced the file
	if _, err := os.Stat(self); err == nil {
		return self, nil
	}
	if path, err := os.Executable(); err == nil {
		return path, nil
	}
	path, err := exec.LookPath(os.Args[0])
	if err != nil {
		return "", err
	}
	return filepath.Abs(path) // the job may have another directory
}

// startJob starts a program through a starter.
func (g *guard) startJob(program *exec.Cmd) error {
	// Unlike ExtraFiles, a copy replaces none of the files that the job inherits from the user.
	inherited, err := unix.Dup(g.fd)
	if err != nil {
		return err
	}
	defer unix.Close(inherited)
	program.Args = append([]string{starterName, strconv.Itoa(inherited), strconv.FormatBool(isIgnored(syscall.SIGINT)), program.Path}, program.Args...)
	program.Path = g.executable
	return program.Start()
}

func (g *guard) setDeadline(kill time.Time) {
	now := monotonic() // first: if this process is suspended in between, the deadline is too early, not too late
	_ = send(g.fd, deadlineMessage, int64(now+time.Until(kill)))
}

// close ends the guard, and leaves the job alone.
func (g *guard) close() {
	_ = g.process.Kill()
	_, _ = g.process.Wait()
	g.pipe.Close()
}

func send(fd int, word string, number int64) error {
	_, err := unix.Write(fd, fmt.Appendln(nil, word, number))
	return err
}

// monotonic returns a time that, unlike that of package time, processes can compare.
func monotonic() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // all systems have this clock
	return time.Duration(now.Nano())
}

// runStarter returns only if the command cannot run.
func runStarter(args []string) error {
	pipe, _ := strconv.Atoi(args[0])
	ignoreInterrupt, path, words := args[1] == "true", args[2], args[3:]
	if err := send(pipe, groupMessage, int64(os.Getpid())); err != nil {
		return fmt.Errorf("%s was not started, because its guard has ended: %w", path, err)
	}
	_ = unix.Close(pipe)
	if ignoreInterrupt {
		signal.Ignore(syscall.SIGINT)
	}
	err := syscall.Exec(path, words, os.Environ())
	if errors.Is(err, syscall.ENOEXEC) { // a script without #!, which shells and execvp accept
		_ = syscall.Exec("/bin/sh", append([]string{"sh", path}, words[1:]...), os.Environ())
	}
	if errors.Is(err, syscall.ENOENT) {
		return fmt.Errorf("cannot run %s: it or its interpreter does not exist", path)
	}
	return fmt.Errorf("cannot run %s: %w", path, err)
}

func runGuard(args []string) {
	// A service manager sends its signal to all processes.
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGABRT)
	supervisor, _ := strconv.Atoi(args[0])
	adopts := args[1] == "true"
	job := newProcesses(supervisor, os.Getpid(), adopts)
	type message struct {
		word   string
		number int64
	}
	messages := make(chan message)
	go func() { // ends with the process at the latest
		defer close(messages)
		for {
			var m message
			if _, err := fmt.Fscanln(os.Stdin, &m.word, &m.number); err != nil {
				return
			}
			messages <- m
		}
	}()
	var deadline, dying <-chan time.Time
	look := time.Tick(lookInterval)
	fromSupervisor := messages
	for expired := false; !expired || job.group == 0; {
		select {
		case m, open := <-fromSupervisor:
			switch {
			case !open && job.group == 0:
				return
			case !open:
				// The pipe ends a moment before the supervisor does. If the group is stopped by then, the
				// system sends it SIGHUP, and a shell dies before its children are found.
				fromSupervisor, dying = nil, time.Tick(time.Millisecond)
			case m.word == groupMessage:
				job.group = int(m.number)
			default:
				deadline = time.After(time.Duration(m.number) - monotonic())
			}
		case <-deadline:
			expired = true
		case <-dying:
			expired = os.Getppid() != supervisor
		case <-look:
			var adopted []int
			if adopts {
				adopted = readChildren(supervisor)
			}
			if os.Getppid() == supervisor && job.group != 0 {
				job.remember(append(adopted, job.group))
			}
		}
	}
	job.kill()
}
