//go:build unix

package supervise

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"balsa/cmd/internal/logqueue"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// TestMain makes this test binary available as the program "supervise". Signals and children concern a
// whole process, so each supervisor has its own.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"supervise": func() { os.Exit(supervise()) }})
}

const exitCutShort = 4

// supervise runs a command under a lease. Files in the working directory affect that: "stall" ends the
// renewals, and "lose" the lease.
func supervise() int {
	flags := flag.NewFlagSet("", flag.ExitOnError)
	ttl := flags.Duration("ttl", time.Hour, "")
	keep := flags.Bool("keep", false, "keep what the job leaves behind")
	late := flags.Bool("late", false, "start the job after a signal")
	announce := flags.Bool("announce", false, "print a line before the job is stopped")
	_ = flags.Parse(os.Args[1:])
	notices := logqueue.New(os.Stderr, nil)
	config := Config{Notices: notices, Contain: !*keep}
	if *announce {
		config.BeforeStop = func() {
			time.Sleep(50 * time.Millisecond) // a job that gets the signal too early prints first
			fmt.Println("before")
		}
	}
	s := New(context.Background(), config)
	if *late {
		fmt.Println("ready")
		<-s.Context().Done()
	}
	program := exec.Command(flags.Arg(0), flags.Args()[1:]...)
	program.Stdin, program.Stdout, program.Stderr = os.Stdin, os.Stdout, os.Stderr
	err := s.Run(program, newTestLease(*ttl))
	notices.Close()
	s.Close()
	RepeatInterrupt(err)
	if _, cut := errors.AsType[*CutShortError](err); cut {
		return exitCutShort
	}
	code, ok := errors.AsType[ExitCode](err)
	if err != nil && !ok {
		fmt.Println(err)
		return 1
	}
	return int(code)
}

type testLease struct {
	ctx     context.Context
	ttl     time.Duration
	renewed atomic.Pointer[time.Time]
}

func newTestLease(ttl time.Duration) *testLease {
	ctx, lose := context.WithCancel(context.Background())
	l := &testLease{ctx: ctx, ttl: ttl}
	l.renewed.Store(new(time.Now()))
	go func() { // ends with the process at the latest
		defer lose()
		for ; !exists("lose") && !isOver(l); time.Sleep(20 * time.Millisecond) {
			if exists("stall") {
				l.renewed.Store(new(time.Now().Add(-ttl * 7 / 10)))
			} else {
				l.renewed.Store(new(time.Now()))
			}
		}
	}()
	return l
}

func (l *testLease) Context() context.Context { return l.ctx }

func (l *testLease) Deadlines() (stop, kill time.Time) {
	renewed := *l.renewed.Load()
	return renewed.Add(l.ttl * 6 / 10), renewed.Add(l.ttl * 9 / 10)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// run is a process in a directory of its own. Wait returns only when all processes that share its
// output have ended, too.
type run struct {
	*testcluster.Process
	t   *testing.T
	dir string
}

// start runs a script for sh under a supervisor with the given flags.
func start(t *testing.T, script string, flags ...string) *run {
	t.Helper()
	return startCommand(t, exec.Command("supervise", append(flags, "sh", "-c", script)...))
}

func startCommand(t *testing.T, cmd *exec.Cmd) *run {
	t.Helper()
	if cmd.Dir == "" {
		cmd.Dir = t.TempDir()
	}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // away from the terminal of the test
	}
	return &run{testcluster.Start(t, cmd), t, cmd.Dir}
}

func (r *run) printed(text string) {
	r.t.Helper()
	r.Output().Await(r.t, text)
}

func (r *run) create(name string) {
	r.t.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, name), nil, 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// want checks the exit code, and the output without notices.
func (r *run) want(code int, output string) {
	r.t.Helper()
	got := r.Wait()
	var printed strings.Builder
	for line := range strings.Lines(r.Output().String()) {
		if !strings.HasPrefix(line, "balsa: ") && !strings.Contains(line, "Terminated") {
			printed.WriteString(line)
		}
	}
	if got != code || printed.String() != output {
		r.t.Errorf("exit code %d and output %q, want %d and %q", got, r.Output(), code, output)
	}
}

func need(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("this system has no %s", program)
		}
	}
}

// idle is the end of a script that waits for signals.
const idle = "; echo ready; while :; do sleep 0.05; done"

func TestSupervisorReturnsExitCodeOfProgram(t *testing.T) {
	t.Parallel()
	for script, code := range map[string]int{"exit 0": 0, "exit 3": 3, "kill -KILL $$": 128 + 9, "kill -INT $$": 128 + 2} {
		start(t, script).want(code, "")
	}
}

func TestJobInheritsWhatItWouldAlone(t *testing.T) {
	t.Parallel()
	for script, output := range map[string]string{
		`echo three > file; exec supervise sh -c 'cat <&3' 3< file`:                                  "three\n",
		`trap '' HUP INT; exec supervise sh -c 'kill -HUP $PPID $$; kill -INT $PPID $$; echo alive'`: "alive\n",
		`supervise yes | head -1`: "y\n",
		`echo 'echo $1' > plain; chmod +x plain; exec supervise ./plain argument`: "argument\n",
	} {
		startCommand(t, exec.Command("sh", "-c", script)).want(0, output)
	}
}

func TestJobThatHandlesSIGTERMIsCutShort(t *testing.T) {
	level.CI(t)
	t.Parallel()
	r := start(t, "trap 'echo stopping; exit 0' TERM; sleep 1000 & :"+idle, "-ttl", "10s")
	r.printed("ready")
	r.create("stall")
	r.want(exitCutShort, "ready\nstopping\n")
}

func TestOutputCannotDelayKilling(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, readerEnds := range []bool{false, true} {
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("supervise", "-ttl", "10s", "sh", "-c", "trap 'echo stopping; touch lose' TERM; (trap '' TERM; yes >&2) & exec 2>&-"+idle)
		cmd.Stderr = writer
		if readerEnds {
			reader.Close()
		}
		r := startCommand(t, cmd)
		r.printed("ready")
		r.create("stall")
		r.want(exitCutShort, "ready\nstopping\n")
		reader.Close()
		writer.Close()
	}
}

func TestOtherSignalsReachOnlyTheCommand(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for name, s := range map[string]syscall.Signal{"HUP": syscall.SIGHUP, "USR1": syscall.SIGUSR1, "ALRM": syscall.SIGALRM} {
		if isIgnored(s) {
			continue
		}
		r := start(t, "trap 'kill $!; wait $!; exit $?' "+name+"; sh -c 'trap \"exit 9\" TERM"+idle+"' & wait")
		r.printed("ready")
		r.Signal(s)
		r.want(9, "ready\n")
	}
}

func TestServerBehindScriptFinishesShutdown(t *testing.T) {
	level.CI(t)
	t.Parallel()
	r := start(t, `sh -c 'trap "echo stopping; until [ -e finish ]; do sleep 0.05; done; echo done; exit" TERM`+idle+`'; echo never`, "-announce")
	r.printed("ready")
	r.Signal(syscall.SIGTERM)
	r.printed("left processes behind")
	r.create("finish")
	r.want(128+15, "ready\nbefore\nstopping\ndone\n")
}

func TestSecondSignalKillsWhatIsLeft(t *testing.T) {
	level.CI(t)
	t.Parallel()
	r := start(t, `sh -c 'trap "" TERM`+idle+`'; echo never`)
	r.printed("ready")
	r.Signal(syscall.SIGTERM)
	r.printed("left processes behind")
	r.Signal(syscall.SIGTERM)
	r.want(128+15, "ready\n")
}

func TestProcessesThatAJobLeavesBehind(t *testing.T) {
	level.CI(t)
	t.Parallel()
	const script = `sh -c 'trap "echo stopped; exit" TERM; touch started; until [ -e finish ]; do sleep 0.05; done; echo finished' &
		until [ -e started ]; do sleep 0.01; done`
	start(t, script).want(0, "stopped\n")
	r := startCommand(t, exec.Command("sh", "-c", `supervise -keep sh -c "$0"; touch finish`, script))
	r.want(0, "finished\n")
}

func TestSignalBeforeStartPreventsProgram(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGHUP} {
		if isIgnored(s) {
			continue // under nohup
		}
		r := start(t, "echo started", "-late")
		r.printed("ready")
		r.Signal(s)
		r.want(128+int(s), "ready\n")
	}
}

func TestProgramsEndWithBalsa(t *testing.T) {
	level.CI(t)
	t.Parallel()
	start(t, "sleep 1000 & kill -KILL $PPID; wait").want(-1, "")
	t.Run("if the command begins a process group", func(t *testing.T) {
		need(t, "timeout")
		r := startCommand(t, exec.Command("supervise", "timeout", "1000", "sh", "-c", "sleep 1000 & :"+idle))
		r.printed("ready")
		if err := syscall.Kill(-r.Pid(), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		r.want(-1, "ready\n")
	})
}

func TestJobOfSuspendedSupervisorIsKilled(t *testing.T) {
	level.CI(t)
	t.Parallel()
	r := start(t, "mkfifo alive; kill -STOP $PPID; echo ready; sleep 1000 > alive", "-ttl", "3s")
	r.printed("ready")
	if _, err := os.ReadFile(filepath.Join(r.dir, "alive")); err != nil { // returns when sleep has ended
		t.Fatal(err)
	}
	r.Signal(syscall.SIGCONT)
	r.want(exitCutShort, "ready\n")
}
