//go:build unix

package program

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/raft/platform/texttest"
)

const greets = `echo '{"Protocol":1}'; `

// withChild returns a program that starts a child before it runs a script. All its processes hold a
// named pipe open, which ends when none is left.
func withChild(t *testing.T, script string) (p Program, awaitEnd func()) {
	p = Program{Dir: t.TempDir(), Command: []string{"sh", "-c", "exec 3>alive; sleep 600 >/dev/null 2>&1 & " + script}}
	name := filepath.Join(p.Dir, "alive")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	alive, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	return p, func() {
		defer alive.Close()
		_ = alive.SetReadDeadline(time.Now().Add(time.Minute)) // not on macOS
		if _, err := io.ReadAll(alive); err != nil {
			t.Errorf("a process is left: %v", err)
		}
	}
}

func TestBrokenProgramIsExplainedAndEnded(t *testing.T) {
	level.CI(t)
	for script, want := range map[string]string{
		"echo hello; sleep 600":                     "Its first line must be {\"Protocol\":1}, but is `hello`",
		`echo '{"Protocol":3}'; sleep 600`:          "It has version 3",
		"exit 3":                                    "(exit status 3) before it printed its first line",
		greets + "read request":                     "until its standard input is closed",
		greets + "read request; kill -9 $$":         "(signal: killed) before it printed an answer to `request`",
		greets + "cat /dev/zero":                    "floods its output",
		greets + "sleep 600":                        "does not answer",
		greets + "printf '{}'; sleep 600":           "does not answer",
		greets + "exec >&-; sleep 600":              "does not answer",
		greets + "while :; do echo noise >&2; done": "does not answer",
	} {
		t.Run(script, func(t *testing.T) {
			p, awaitEnd := withChild(t, script)
			process, failed := p.Start(t.Context(), io.Discard, false)
			if failed == nil {
				ticks := int32(greetingTicks)
				if want == "does not answer" {
					ticks = 1
				}
				_, failed = process.exchange([]byte("request\n"), ticks)
				process.Close()
			}
			if failed == nil || !strings.Contains(failed.Error(), want) {
				t.Errorf("got %v, want %q", failed, want)
			}
			awaitEnd()
		})
	}
}

func TestProgramMayPrintAnyEncoding(t *testing.T) {
	for name, text := range texttest.Encodings("{\"Protocol\":1}\r\nżółw\n") {
		p := Program{Dir: t.TempDir(), Command: []string{"sh", "-c", "cat output; cat >/dev/null"}}
		if err := os.WriteFile(filepath.Join(p.Dir, "output"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		process, failed := p.Start(t.Context(), io.Discard, false)
		if failed != nil {
			t.Fatalf("%s: %v", name, failed)
		}
		if answer, failed := process.Exchange([]byte("request\n")); string(answer) != "żółw\n" || failed != nil {
			t.Errorf("%s: %q, %v", name, answer, failed)
		}
		process.Close()
	}
}

func TestProgramEndsWhenCheckIsKilled(t *testing.T) {
	const variable = "_BALSA_TEST_PROGRAM"
	if described := os.Getenv(variable); described != "" {
		var p Program
		if err := json.Unmarshal([]byte(described), &p); err != nil {
			t.Fatal(err)
		}
		if _, failed := p.Start(t.Context(), io.Discard, false); failed != nil {
			t.Fatal(failed)
		}
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		time.Sleep(time.Minute)
	}
	p, awaitEnd := withChild(t, greets+"wait")
	described, _ := json.Marshal(p)
	check := exec.Command(os.Args[0], "-test.run", t.Name())
	check.Env = append(check.Environ(), variable+"="+string(described))
	if out, err := check.CombinedOutput(); check.ProcessState.ExitCode() != -1 {
		t.Fatalf("%v, want a signal:\n%s", err, out)
	}
	awaitEnd()
}

func TestEndIsNoticedAlthoughDaemonHasOutput(t *testing.T) {
	if _, err := exec.LookPath("setsid"); err != nil {
		t.Skip("needs setsid")
	}
	// The daemon ends with its standard input.
	p := Program{Dir: t.TempDir(), Command: []string{"sh", "-c", `mkfifo detached; exec 3<&0; setsid sh -c ': >detached; read line' <&3 2>&- & : <detached`}}
	if _, failed := p.Start(t.Context(), io.Discard, false); failed == nil || !strings.Contains(failed.Summary, "ended too early") {
		t.Errorf("got %v", failed)
	}
}
