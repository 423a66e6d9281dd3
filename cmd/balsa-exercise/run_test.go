package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/linearizability_test/level"
)

// traps wraps a correct server. The length of a command selects a way to fail.
const traps = `package yourraft

import (
	"fmt"

	"balsa/raft/course"
)

type trapped struct{ course.Server }

func New(state *course.State, host course.Host) course.Server { return trapped{correct(state, host)} }

func recurse(n int) int { return recurse(n+1) + 1 }

func (t trapped) Propose(command []byte) {
	switch len(command) / 1000 {
	case 1:
		fmt.Print(command[len(command)])
	case 2:
		for {}
	case 4:
		recurse(0)
	case 5:
		fmt.Println("\x1b[2J")
	case 6:
		for { fmt.Printf("%999d\n", 0) }
	}
	t.Server.Propose(command)
}

type store struct{} // the skeleton of your-store has this name, too
`

// writeCorrect gives the student a correct server, with some texts replaced.
func (s student) writeCorrect(oldAndNew ...string) {
	text := s.read("../internal/course/judge/testdata/figure2/server.go")
	for i := 0; i < len(oldAndNew); i += 2 {
		if !strings.Contains(text, oldAndNew[i]) {
			s.Fatalf("the server lacks %q", oldAndNew[i])
		}
	}
	s.write(strings.NewReplacer(oldAndNew...).Replace(text))
}

// terminal is a running "cluster run".
type terminal struct {
	*testing.T
	cmd      *exec.Cmd
	keyboard io.WriteCloser
	nodes    []string

	mu     sync.Mutex
	screen strings.Builder
}

func (t *terminal) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)) * 10 * time.Microsecond) // slower than a loop that prints
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.screen.Write(p)
}

func (t *terminal) text() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.screen.String()
}

func launch(t *testing.T, program, data string, port int) *terminal {
	term := &terminal{T: t, cmd: exec.Command(program, "run", data, strconv.Itoa(port))}
	term.cmd.Stdout, term.cmd.Stderr = term, term
	term.keyboard, _ = term.cmd.StdinPipe()
	if err := term.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = term.cmd.Process.Kill(), term.cmd.Wait() })
	return term
}

// launchReady returns a cluster that has a leader.
func launchReady(t *testing.T, program, data string) *terminal {
	term := launch(t, program, data, 0)
	term.nodes = strings.Split(term.await(`--endpoints (\S+)`)[1], ",")
	term.await(`n\d  leader`)
	return term
}

func (t *terminal) eventually(what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("want %s:\n%s", what, t.text())
		}
	}
}

func (t *terminal) await(pattern string) (match []string) {
	t.Helper()
	t.eventually(pattern, func() bool {
		match = regexp.MustCompile(pattern).FindStringSubmatch(t.text())
		return match != nil
	})
	return match
}

// leader returns the first node that has led.
func (t *terminal) leader() int {
	id, _ := strconv.Atoi(t.await(`n(\d)  leader`)[1])
	return id
}

// expectEnd checks how the command ends, and that no node remains.
func (t *terminal) expectEnd(code int, pattern string) {
	t.Helper()
	t.await(pattern)
	if err := t.cmd.Wait(); t.cmd.ProcessState.ExitCode() != code {
		t.Errorf("%v, want exit code %d:\n%s", err, code, t.text())
	}
	t.awaitNoNodes()
}

func (t *terminal) awaitNoNodes() {
	t.Helper()
	for _, address := range t.nodes {
		t.eventually("no node at "+address, func() bool {
			conn, err := net.Dial("tcp", address)
			return err != nil || conn.Close() != nil
		})
	}
}

// client is the client of balsa put and balsa get.
func (t *terminal) client(node int) *client.Client {
	c, err := client.New(client.Config{Addresses: t.nodes[node-1 : node], WithoutSessions: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func (t *terminal) put(node int, value string) {
	t.Helper()
	c := t.client(node)
	t.eventually("a write", func() bool {
		_, err := c.Put(t.Context(), []byte("a//b"), []byte(value))
		return err == nil
	})
}

func (t *terminal) expectValue(node int, want string) {
	t.Helper()
	c := t.client(node)
	t.eventually("a read", func() bool {
		item, err := c.Get(t.Context(), []byte("a//b"))
		if err == nil && string(item.Value) != want || errors.Is(err, client.ErrNotFound) {
			t.Fatalf("n%d has %q (%v), want %q", node, item.Value, err, want)
		}
		return err == nil
	})
}

func TestServerRunsAsProcesses(t *testing.T) {
	level.CI(t)
	s := newStudent(t)
	s.writeCorrect("func New(", "func correct(")
	if err := os.WriteFile(filepath.Join(filepath.Dir(s.file()), "traps.go"), []byte(traps), 0o644); err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "cluster.exe")
	f := courseFolder(root, options{dir: s.dir})
	if err := f.buildWithServer(t.Context(), t.TempDir(), f.clusterBuild(program)); err != nil {
		t.Fatal(err)
	}
	t.Run("kills and restarts lose nothing", func(t *testing.T) {
		t.Parallel()
		data := t.TempDir()
		term := launchReady(t, program, data)
		for node := 1; node <= 3; node++ {
			term.put(node, fmt.Sprint(node))
			term.expectValue(node%3+1, fmt.Sprint(node))
		}
		leader := term.leader()
		fmt.Fprintln(term.keyboard, "kill", leader)
		term.await(fmt.Sprintf("n%d  down", leader))
		term.put(leader%3+1, "4")
		fmt.Fprintln(term.keyboard, "start", leader)
		term.await(fmt.Sprintf(`n%d  .*\d put a//b=4`, leader))
		fmt.Fprintln(term.keyboard, "log", leader)
		term.await(`The log of n\d:\n  1/t1 members\n`)

		launch(t, program, data, 0).expectEnd(2, "already running")
		if err := term.cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		term.awaitNoNodes()
		term = launchReady(t, program, data)
		term.expectValue(1, "4")
		term.keyboard.Close()
		term.expectEnd(0, "All nodes have stopped")
	})
	t.Run("busy port", func(t *testing.T) {
		t.Parallel()
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		launch(t, program, t.TempDir(), l.Addr().(*net.TCPAddr).Port).expectEnd(2, "is in use: .* --base-api-port 0")
	})
	t.Run("control characters", func(t *testing.T) {
		t.Parallel()
		term := launchReady(t, program, t.TempDir())
		term.put(1, strings.Repeat("\x1b", 4000))
		term.await(`(?s)n\d\| \\u001b\[2J.*put a//b=\\x1b`)
		if strings.Contains(term.text(), "\x1b") {
			t.Errorf("%q", term.text())
		}
	})
	for length, want := range map[int]string{
		1000: `\(traps.go:18\): panic: .*index out of range`,
		2000: `\(traps.go:20\): the method does not return`,
		3300: `\(traps.go:13\): the method does not return`,
		4600: `\(traps.go:26\): the method does not return`,
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			term := launchReady(t, program, t.TempDir())
			term.eventually("an end", func() bool {
				r, _ := http.NewRequest(http.MethodPut, "http://"+term.nodes[0]+"/api/kv/a", strings.NewReader(strings.Repeat("x", length)))
				if response, err := http.DefaultClient.Do(r); err == nil {
					response.Body.Close()
				}
				return strings.Contains(term.text(), "have stopped")
			})
			term.expectEnd(1, `n\d\| Your server has failed in Propose `+want)
		})
	}
}

// writeStore gives the student a store with a mistake of figure2, or with none.
func (s student) writeStore(mistake string) folder {
	f := storeFolder(root, options{dir: s.dir})
	if err := os.CopyFS(f.path(""), os.DirFS("../internal/course/judge/testdata/figure2")); err != nil {
		s.Fatal(err)
	}
	writeFile(s.T, f.path("server.go"), strings.Replace(s.read(f.path("server.go")), "Mistake string", fmt.Sprintf("Mistake = %q", mistake), 1))
	return f
}

func TestStoreCatchesUpFromItsSnapshot(t *testing.T) {
	level.CI(t)
	f, program, data := student{T: t, dir: t.TempDir()}.writeStore(""), filepath.Join(t.TempDir(), "cluster.exe"), t.TempDir()
	if err := f.buildWithServer(t.Context(), t.TempDir(), f.clusterBuild(program)); err != nil {
		t.Fatal(err)
	}
	term := launchReady(t, program, data)
	leader := term.leader()
	follower := leader%3 + 1
	fmt.Fprintln(term.keyboard, "kill", follower)
	term.await("was killed")
	const value = "a;b +=\xff\n"
	for range 10 {
		term.put(leader, "earlier")
	}
	term.put(leader, value)
	term.await(`leader .* snapshot up to`)
	fmt.Fprintln(term.keyboard, "start", follower)
	term.await(fmt.Sprintf(`(?s)n%d\| Your store installs the snapshot.*n%[1]d  follower[^\n]* snapshot up to`, follower))
	term.keyboard.Close()
	term.expectEnd(0, "All nodes have stopped")

	term = launchReady(t, program, data)
	term.expectValue(follower, value)
	c, key := term.client(1), []byte("a//b")
	if _, err := c.CompareAndSet(t.Context(), key, 7, nil); err == nil || !strings.Contains(err.Error(), "no conditional writes") {
		t.Errorf("a conditional write: %v", err)
	}
	term.eventually("a refusal", func() bool {
		_, err := c.Put(t.Context(), key, make([]byte, 1<<19))
		return err != nil && strings.Contains(err.Error(), "at most 1 MiB")
	})
	term.eventually("no key", func() bool {
		_, err := c.Delete(t.Context(), key)
		return errors.Is(err, client.ErrNotFound)
	})
}

func TestTortureJudgesStore(t *testing.T) {
	level.Night(t)
	provideChecker(t)
	python := newPythonStudent(t)
	python.startPythonStore()("", "")
	inGo, wrong := student{T: t, dir: t.TempDir()}, student{T: t, dir: t.TempDir()}
	inGo.writeStore("")
	wrong.writeStore("no-sessions")
	for s, want := range map[student]string{python: "the end of the course", inGo: "the end of the course", wrong: "no single server could have given"} {
		var out strings.Builder
		if err := run(&out, root, []string{"torture", "your-store", "--dir", s.dir}); !strings.Contains(out.String(), want) {
			t.Errorf("%v, want %q:\n%s", err, want, &out)
		}
	}
}

func TestRunRefusesWhatCannotRun(t *testing.T) {
	s := newStudent(t)
	line := s.writeTimeout("", "s.CurrentTerm = = 1")
	for _, command := range []string{"run", "torture"} {
		if out, err := s.run(command, "your-raft"); !errors.Is(err, errUnsolved) || !strings.Contains(out, fmt.Sprint("server.go:", line)) {
			t.Errorf("%s: %v, want line %d:\n%s", command, err, line, out)
		}
	}
	for _, arguments := range []string{"run vote.once", "run your-raft --base-api-port 65535", "check your-raft --base-api-port 0", "run your-raft --json"} {
		if out, err := s.run(strings.Fields(arguments)...); err == nil || errors.Is(err, errUnsolved) || out != "" {
			t.Errorf("%s: %v, want an error of usage:\n%s", arguments, err, out)
		}
	}
}

// provideChecker stands in for balsa, which tells exercise torture where it is.
func provideChecker(t *testing.T) {
	checker := filepath.Join(t.TempDir(), "balsa-check") // it has the same command, and builds faster
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", checker, "../balsa-check").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Setenv("_BALSA_PROGRAM", checker)
}

func TestTortureJudgesServer(t *testing.T) {
	level.Night(t)
	provideChecker(t)
	for _, c := range []struct {
		name, faults, want string
		changes            []string
		result             error
	}{
		{"correct", "kill-all,partition", "kept a real store", nil, nil},
		{"reads without a majority", "partition", "no single server could have given", []string{`Mistake == "local-read"`, "true"}, errUnsolved},
		{"panic", "kill", `failed in Read \(server.go:\d+\): panic: oh`, []string{"s.round++", `panic("oh")`}, errUnsolved},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStudent(t)
			s.writeCorrect(c.changes...)
			var out strings.Builder
			err := run(&out, root, []string{"torture", "your-raft", "--dir", s.dir, "--", "--faults", c.faults})
			if !errors.Is(err, c.result) || !regexp.MustCompile(c.want).MatchString(out.String()) {
				t.Errorf("%v, want %v and %q:\n%s", err, c.result, c.want, &out)
			}
		})
	}
}

func TestHelpOfTortureIsNoSuccess(t *testing.T) {
	level.CI(t)
	provideChecker(t)
	var out strings.Builder
	err := run(&out, root, []string{"torture", "your-raft", "--dir", newStudent(t).dir, "--", "--help"})
	if err != nil || !strings.Contains(out.String(), "--duration") || strings.Contains(out.String(), "kept a real store") {
		t.Errorf("%v\n%s", err, &out)
	}
}
