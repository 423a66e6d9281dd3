package compat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// exercisesArchive has the folder of a reader who has passed the course, and has seen one hint
// for vote.once.
const exercisesArchive = "exercises.zip"

func recordExercises(t *testing.T, program, module, archive string) {
	dir := t.TempDir()
	exercise := func(verb, name string) { mustRun(t, module, program, "exercise", verb, name, "--dir", dir) }
	exercise("start", "vote.once")
	exercise("hint", "vote.once")
	exercise("start", "your-raft")
	writeFile(t, filepath.Join(dir, "your-raft", "server.go"), readFile(t, filepath.Join(repository, "cmd/internal/course/judge/testdata/figure2/server.go")))
	exercise("check", "your-raft")
	zipDir(t, dir, archive)
}

func TestProgressOfReadersRemains(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachArchive(t, exercisesArchive, func(t *testing.T, dir string) {
		for line, want := range map[string]string{"list": "✓ your-raft            Write your own Raft (5 of 5 stages passed)", "hint vote.once": "\n2. "} {
			// Unlike "balsa exercise", "go run" does not link this program each time.
			got := mustRun(t, repository, "go", append([]string{"run", "./cmd/balsa-exercise", "--dir", dir}, strings.Fields(line)...)...)
			if !strings.Contains(got, want) {
				t.Errorf("balsa exercise %s prints no %q:\n%s", line, want, got)
			}
		}
	})
}

// solvedArchive has a folder vote.once that the release wrote, with its own code as the solution. If the release has
// them, the archive also has its solution of your-store, and in "host" its Python host.
const solvedArchive = "solved.zip"

func recordSolved(t *testing.T, program, module, archive string) {
	dir := t.TempDir()
	mustRun(t, module, program, "exercise", "start", "vote.once", "--dir", dir)
	solution := readFile(t, filepath.Join(module, "raft/election.go"))
	writeFile(t, filepath.Join(dir, "vote.once/raft/election.go"), solution)
	writeFile(t, filepath.Join(dir, "vote.once/progress.json"), `{"Solved":true}`)
	for name, folder := range map[string]string{
		"your-store": "cmd/internal/course/judge/testdata/frugal",
		"host":       "cmd/internal/course/program/python",
	} {
		check(t, os.CopyFS(filepath.Join(dir, name), os.DirFS(filepath.Join(module, folder))))
	}
	zipDir(t, dir, archive)
}

func TestSolvedExercisesStillPass(t *testing.T) {
	level.CI(t)
	t.Parallel()
	check := func(t *testing.T, dir string, arguments ...string) {
		mustRun(t, repository, "go", append([]string{"run", "./cmd/balsa-exercise", "check", "--dir", dir}, arguments...)...)
	}
	forEachRelease(t, firstAndLast(releases[1:]), func(t *testing.T, r release) {
		check(t, r.extract(t, solvedArchive), "vote.once")
	})
	forEachArchive(t, exercisesArchive, func(t *testing.T, dir string) { check(t, dir, "your-raft", "--seeds", "1-5") })
	forEachRelease(t, firstAndLast(releases[3:]), func(t *testing.T, r release) {
		check(t, r.extract(t, solvedArchive), "your-store", "--seeds", "1-5")
	})
}

// pythonArchive has the folder of a student whose server is in Python. It has the data of
// "exercise run", with one key.
const pythonArchive = "python.zip"

// runCourse starts the student's cluster, repeats a command of balsa until it succeeds, and returns its output.
func runCourse(t *testing.T, program, module, dir, exercise string, command ...string) (output string) {
	cmd := exec.Command(program, "exercise", "run", exercise, "--dir", dir, "--base-api-port", "0")
	cmd.Dir = module
	p := testcluster.Start(t, cmd)
	// The command compiles first, which can take minutes on a busy machine. Only go test's timeout limits that.
	var endpoints []string
	for banner := regexp.MustCompile(`--endpoints (\S+)\s`); endpoints == nil; {
		select {
		case <-p.Exited():
			t.Fatal("the command has exited before its cluster started")
		case <-time.After(50 * time.Millisecond):
			endpoints = banner.FindStringSubmatch(p.Output().String())
		}
	}
	testcluster.Eventually(t, "the cluster answers", func(context.Context) error {
		r := run(t, "", program, append(command, "--endpoints", endpoints[1])...)
		if output = r.stdout; r.code != 0 {
			return errors.New(r.stderr)
		}
		return nil
	})
	p.Terminate()
	return output
}

func recordPython(t *testing.T, program, module, archive string) {
	dir := t.TempDir()
	mustRun(t, module, program, "exercise", "start", "your-raft", "--language", "python", "--dir", dir)
	writeFile(t, filepath.Join(dir, "your-raft", "server.py"), readFile(t, filepath.Join(module, "cmd/balsa-exercise/testdata/python/server.py")))
	runCourse(t, program, module, dir, "your-raft", "put", "key", "kept")
	store := readFile(t, filepath.Join(module, "cmd/balsa-exercise/testdata/python/store.py"))
	mustRun(t, module, program, "exercise", "check", "your-raft", "--dir", dir)
	mustRun(t, module, program, "exercise", "start", "your-store", "--dir", dir)
	writeFile(t, filepath.Join(dir, "your-store", "store.py"), store)
	for log := ""; !strings.Contains(log, `"Snapshot"`); {
		runCourse(t, program, module, dir, "your-store", "put", "key", "kept")
		log = readFile(t, filepath.Join(dir, "your-store/data/n1/log"))
	}
	zipDir(t, dir, archive)
}

func TestServersInPythonPassAndKeepTheirData(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needPython(t)
	forEachArchive(t, pythonArchive, func(t *testing.T, dir string) {
		program := testcluster.Program(t)
		for _, exercise := range partsOfCourse(dir) {
			mustRun(t, repository, program, "exercise", "check", exercise, "--seeds", "1", "--dir", dir)
			if got := runCourse(t, program, repository, dir, exercise, "get", "key"); strings.TrimSpace(got) != "kept" {
				t.Errorf("in %s, the key has the value %q", exercise, got)
			}
		}
	})
}

// The Python host of a release stands for a student's own program, which gets no updates from us.
func TestProtocolOfCourseRemains(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needPython(t)
	forEachRelease(t, firstAndLast(releases[3:]), func(t *testing.T, r release) {
		dir := r.extract(t, pythonArchive)
		host := filepath.Join(r.extract(t, solvedArchive), "host", "balsa_host.py")
		for _, exercise := range partsOfCourse(dir) {
			writeFile(t, filepath.Join(dir, exercise, "program.json"), fmt.Sprintf(`{"command": ["python3", "-B", %q, %q]}`, host, exercise))
			mustRun(t, repository, "go", "run", "./cmd/balsa-exercise", "check", exercise, "--seeds", "1", "--dir", dir)
		}
	})
}

// partsOfCourse returns the exercises in an extracted pythonArchive. e68a2cf2 has no store in Python.
func partsOfCourse(dir string) []string {
	if _, err := os.Stat(filepath.Join(dir, "your-store")); err != nil {
		return []string{"your-raft"}
	}
	return []string{"your-raft", "your-store"}
}

func needPython(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
}
