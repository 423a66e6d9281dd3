package supervise

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"balsa/cmd/balsa/internal/e2e/ptytest"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

func TestProcessesOutsideOfTheGroupAreKilled(t *testing.T) {
	level.CI(t)
	t.Parallel()
	need(t, "setsid", "timeout")
	// The last one is a daemon: it has a session of its own, and its parent has ended.
	const script = "setsid sleep 1000 & timeout 1000 sleep 1000 & (setsid sleep 1000 &); sleep 1; echo ready; wait"
	lost, killed, stopped := start(t, script), start(t, script), start(t, script)
	lost.printed("ready")
	lost.create("lose")
	killed.printed("ready")
	killed.Signal(syscall.SIGKILL)
	stopped.printed("ready")
	stopped.Signal(syscall.SIGTERM)
	lost.want(exitCutShort, "ready\n")
	killed.want(-1, "ready\n")
	stopped.want(128+15, "ready\n")
}

// When the supervisor of a suspended job dies, the system ends the shell with SIGHUP.
func TestChildOfSuspendedShellIsKilled(t *testing.T) {
	level.CI(t)
	t.Parallel()
	need(t, "setsid")
	const script = "setsid sleep 1000 & echo $$ > job.pid; sleep 2; echo ready; wait"
	for _, r := range []*run{start(t, script), start(t, script, "-keep")} {
		r.printed("ready")
		text, _ := os.ReadFile(filepath.Join(r.dir, "job.pid"))
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			t.Fatal(err)
		}
		process{pid: pid}.signal(syscall.SIGSTOP)
		testcluster.Until(t, "the shell has stopped", func() bool {
			shell, _ := readProcess(pid)
			return shell.stopped
		})
		r.Signal(syscall.SIGKILL)
		r.want(-1, "ready\n")
	}
}

// The list of children of a supervisor is empty for a moment before it has died.
func TestDaemonIsRememberedUntilItEnds(t *testing.T) {
	level.CI(t)
	t.Parallel()
	daemon := startCommand(t, exec.Command("sleep", "1000"))
	job := &processes{group: -1, adopter: -1}
	job.remember([]int{daemon.Pid()})
	job.remember(nil)
	if found := job.all(); len(found) != 1 || found[0].pid != daemon.Pid() {
		t.Errorf("the job has the processes %+v, want only %d", found, daemon.Pid())
	}
	daemon.Kill()
	if job.remember(nil); len(job.outside) != 0 {
		t.Errorf("the guard remembers %+v, which has ended", job.outside)
	}
}

func TestDaemonSurvivesJobThatEndsByItself(t *testing.T) {
	level.CI(t)
	t.Parallel()
	need(t, "setsid")
	const job = `setsid sh -c 'touch started; until [ -e finish ]; do sleep 0.05; done; echo alive' & until [ -e started ]; do sleep 0.01; done`
	startCommand(t, exec.Command("sh", "-c", `supervise sh -c "$0"; touch finish`, job)).want(0, "alive\n")
}

// startAsInit starts a command as process 1 of a namespace. /proc stays that of the machine, so the
// supervisor cannot use it.
func startAsInit(t *testing.T, words ...string) *run {
	t.Helper()
	command := func(words ...string) *exec.Cmd {
		return &exec.Cmd{Path: words[0], Args: words, SysProcAttr: &syscall.SysProcAttr{
			Setsid: true, Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		}}
	}
	if probe := command(words[0], "-help"); probe.Run() != nil {
		t.Skip("this system allows no namespaces")
	}
	return startCommand(t, command(words...))
}

func TestSupervisorAsFirstProcess(t *testing.T) {
	level.CI(t)
	t.Parallel()
	path, _ := exec.LookPath("supervise")
	// A process that has ended exists until its parent asks for it.
	r := startAsInit(t, path, "-keep", "sh", "-c", "orphan=$(sleep 0.1 >&- & echo $!); while kill -0 $orphan 2>&-; do sleep 0.05; done"+idle)
	r.printed("ready")
	r.Signal(syscall.SIGTERM)
	r.want(128+15, "ready\n")
}

// shell is an interactive bash on a pseudo terminal.
type shell struct {
	*run
	user *os.File
	seen int // bytes of the output
}

func startShell(t *testing.T) *shell {
	t.Helper()
	t.Parallel()
	need(t, "bash")
	if isIgnored(syscall.SIGINT) {
		t.Skip("the test runs with SIGINT ignored")
	}
	user, terminal := ptytest.Open(t)
	defer terminal.Close()
	cmd := exec.Command("bash", "--norc", "--noediting", "-ib")
	cmd.Env = append(os.Environ(), "PS1=prompt> ", "HISTFILE=", "LC_ALL=C")
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = terminal, terminal, terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	s := &shell{run: startCommand(t, cmd), user: user}
	go func() { _, _ = io.Copy(s.Output(), user) }() // ends with the last process on the terminal
	s.expect("prompt> ")
	s.enter("stty -echo\n", "prompt> ")
	return s
}

// enter types a text, and waits for texts in the output.
func (s *shell) enter(text string, want ...string) {
	s.t.Helper()
	if _, err := s.user.WriteString(text); err != nil {
		s.t.Fatal(err)
	}
	s.expect(want...)
}

func (s *shell) expect(texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		testcluster.Until(s.t, "the terminal shows "+text, func() bool {
			at := strings.Index(s.Output().String()[s.seen:], text)
			if at >= 0 {
				s.seen += at + len(text)
			}
			return at >= 0
		})
	}
}

// write creates the script "job", which notes its process ID and that of the supervisor.
func (s *shell) write(script string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, "job"), []byte("echo $$ > job.pid; echo $PPID > supervisor.pid\n"+script), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// awaitState waits until the job or the supervisor has one of the given states in /proc.
func (s *shell) awaitState(process, states string) {
	s.t.Helper()
	text, _ := os.ReadFile(filepath.Join(s.dir, process+".pid"))
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	testcluster.Until(s.t, "the "+process+" has a state of "+states, func() bool {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		_, state, _ := strings.Cut(string(stat), ") ")
		return state != "" && strings.Contains(states, state[:1])
	})
}

// suspendWith types a text, and waits until the job and the supervisor have stopped. The shell says
// so earlier if a script is between them, and a SIGCONT before the stop would have no effect.
func (s *shell) suspendWith(text string, want ...string) {
	s.t.Helper()
	s.enter(text, append([]string{"Stopped"}, want...)...)
	s.awaitState("job", "T")
	s.awaitState("supervisor", "T")
}

const ctrlC, ctrlZ = "\x03", "\x1a"

// commandLines run the job in all the ways that differ in who shares the terminal.
var commandLines = map[string]string{
	"alone":      "supervise sh job",
	"redirected": "supervise sh job > /dev/null < /dev/null",
	"pipeline":   "supervise sh job | cat",
	"script":     "bash -c 'supervise sh job; exit $?'",
	"nested":     "supervise supervise sh job | cat",
}

func TestPromptSuspendAndContinue(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for name, line := range commandLines {
		t.Run(name, func(t *testing.T) {
			s := startShell(t)
			s.write(`mkfifo begin; exec > /dev/tty < /dev/tty; echo ready; read _ < begin
				read a; echo "got $a"; read b; echo "got $b"; exit 7`)
			s.enter("set -o pipefail; "+line+"\n", "ready")
			s.suspendWith(ctrlZ, "prompt> ") // before the job has asked for the terminal
			s.enter("bg\n", "prompt> ")
			s.awaitState("job", "S")
			s.suspendWith("echo > begin\n") // it reads in the background
			s.enter("fg\n", "sh job")
			s.enter("one\n", "got one")
			s.suspendWith(ctrlZ, "prompt> ")
			s.enter("fg\n", "sh job")
			s.enter("two\n", "got two", "prompt> ")
			s.enter("echo code $?\n", "code 7")
		})
	}
}

func TestCtrlCEndsLoop(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for name, line := range commandLines {
		t.Run(name, func(t *testing.T) {
			s := startShell(t)
			loop := "for i in 1 2; do " + line + "; done\n"
			s.write("echo ready > /dev/tty; exec sleep 1000")
			s.enter(loop, "ready")
			s.enter(ctrlC, "prompt> ")
			s.write(`read a < /dev/tty; echo "got $a" > /dev/tty; exec sleep 1000`)
			s.enter(loop+"one\n", "got one")
			s.enter(ctrlC, "prompt> ")
			s.enter("echo code $?\n", "code 130")
		})
	}
}

func TestPromptBehindTimeout(t *testing.T) {
	level.CI(t)
	need(t, "timeout")
	s := startShell(t)
	s.write(`read a; echo "got $a"`)
	s.enter("supervise timeout 1000 sh job | cat\none\n", "got one", "prompt> ")
}

func TestPagerGetsTerminalBack(t *testing.T) {
	level.CI(t)
	s := startShell(t)
	s.write(`read a; echo "$a"; until [ -e finish ]; do sleep 0.05; done`)
	s.enter(`supervise sh job | sh -c 'read a; echo "got $a"; read b < /dev/tty; echo "got $b"; touch finish'`+"\none\n", "got one")
	s.enter("two\n", "got two", "prompt> ")
}

func TestJobDoesNotContinueAfterItsLease(t *testing.T) {
	level.CI(t)
	s := startShell(t)
	s.write("trap 'echo continued >&2' CONT; echo ready >&2; sleep 1000 & wait")
	s.enter("set -o pipefail; supervise -ttl 3s sh job | cat\n", "ready")
	s.enter(ctrlZ, "Stopped", "prompt> ")
	s.awaitState("job", "Z")
	s.enter("fg; echo code $?\n", "code 4")
	if strings.Contains(s.Output().String(), "continued") {
		t.Error("the job has continued")
	}
}

func TestJobThatIsNotReportedAsStoppedNeedNotHaveEnded(t *testing.T) {
	// On macOS, Stopped, Exited and Signaled are all false after SIGSTOP. This status imitates that on Linux.
	const continued syscall.WaitStatus = 0xffff
	if continued.Stopped() || hasEnded(continued) {
		t.Error("balsa lock would kill a job that is suspended on macOS")
	}
}
