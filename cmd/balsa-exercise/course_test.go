package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"balsa/cmd/internal/course/judge"
	"balsa/linearizability_test/level"
	"balsa/raft/platform/texttest"
)

// student has started the course in a folder outside the source tree.
type student struct {
	*testing.T
	dir, skeleton string
}

func newStudent(t *testing.T) student {
	t.Helper()
	s := student{T: t, dir: filepath.Join(t.TempDir(), "my exercises")}
	if _, err := s.run("start", "your-raft"); err != nil {
		t.Fatal(err)
	}
	s.skeleton = s.read(s.file())
	return s
}

func (s student) file() string { return filepath.Join(s.dir, "your-raft", "server.go") }

func (s student) read(file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		s.Fatal(err)
	}
	return string(text)
}

func (s student) write(text string) {
	if err := os.WriteFile(s.file(), []byte(text), 0o644); err != nil {
		s.Fatal(err)
	}
}

// writeTimeout puts code into ElectionTimeout of the skeleton. All of it is in the returned line.
func (s student) writeTimeout(imports, code string) (line int) {
	const function = "func (s *server) ElectionTimeout() {"
	text := strings.Replace(s.skeleton, "import (", "import ("+imports, 1)
	before, _, _ := strings.Cut(text, function)
	s.write(strings.Replace(text, function, function+code, 1) + "\nvar shared int\n")
	return strings.Count(before, "\n") + 1
}

func (s student) run(arguments ...string) (string, error) {
	var out strings.Builder
	err := run(&out, root, append(arguments, "--dir", s.dir))
	return out.String(), err
}

func (s student) expectFailure(code string, line int, want string) {
	s.Helper()
	out, err := s.run("check", "your-raft")
	if text := words([]byte(out)); !errors.Is(err, errUnsolved) || !strings.Contains(text, want) || !strings.Contains(text, fmt.Sprint("server.go:", line)) {
		s.Errorf("%s: %v, want %q and line %d:\n%s", code, err, want, line, out)
	}
}

func TestSuggestedCommandsNameTheFolder(t *testing.T) {
	s := newStudent(t)
	for _, arguments := range [][]string{{"list"}, {"start", "vote.once"}} {
		if out, err := s.run(arguments...); err != nil || !strings.Contains(out, " --dir '"+s.dir+"'\n") {
			t.Errorf("%v: %v\n%s", arguments, err, out)
		}
	}
}

func TestUnrepeatableCodeIsRefused(t *testing.T) {
	s := newStudent(t)
	for _, c := range []struct{ imports, code, want string }{
		{`"time"`, "time.Now()", "cannot use a clock"},
		{`"math/rand/v2"`, "rand.Int()", "cannot use random numbers"},
		{`"example.com/raft"`, "", "cannot import example.com/raft"},
	} {
		s.writeTimeout(c.imports, c.code)
		s.expectFailure(c.imports, strings.Count(s.skeleton[:strings.Index(s.skeleton, "import (")], "\n")+1, c.want)
	}
	s.expectFailure("syntax", s.writeTimeout("", "s.CurrentTerm = = 1"), "does not compile")
	const code = "s.Term++"
	s.expectFailure(code, s.writeTimeout("", code), "s.Term undefined")
	line := s.writeTimeout(`"os"`, `go s.Save(); os.Exit(0); shared++; os.Getenv("x")`)
	for _, want := range []string{"cannot use goroutines", "cannot end the program", "cannot change a variable of the package", "cannot use os.Getenv"} {
		s.expectFailure(want, line, want)
	}
}

func TestCodeThatDoesNotReturnIsExplained(t *testing.T) {
	level.CI(t)
	s := newStudent(t)
	for _, c := range []struct{ imports, code, want string }{
		{`"fmt"`, `fmt.Println("term", s.CurrentTerm); for {}`, "your code has printed: term 1 Your server cannot continue. What happened: n1 is stopped: an endless loop"},
		{`"fmt"`, `for { fmt.Printf("\x1b[2J%99d\n", 7) }`, `\u001b[2J 7 Your server cannot continue.`},
		{``, `panic("\x1b[2J")`, `n1 is stopped: \u001b[2J`},
		{`"sync"`, "var m sync.Mutex; m.Lock(); m.Lock()", "waits for ever"},
	} {
		s.expectFailure(c.code, s.writeTimeout(c.imports, c.code), c.want)
	}
}

// The server has labels, ranges over maps, and names such as probe and ran.
func TestStudentFinishesCourse(t *testing.T) {
	level.CI(t)
	s := newStudent(t)
	if out, err := s.run("hint", "your-raft"); err != nil || !strings.Contains(out, "Stage 1") {
		t.Errorf("the first hint: %v\n%s", err, out)
	}
	s.write(string(windowsText([]byte(s.read("../internal/course/judge/testdata/frugal/server.go")))))
	out, err := s.run("check", "your-raft", "--json", "--seeds", "9000-9004")
	var r result
	if err != nil || json.Unmarshal([]byte(out), &r) != nil || !r.Solved || len(r.Checks) != 5 || r.Seeds != "9000-9004" {
		t.Errorf("%v, want five stages:\n%s", err, out)
	}
	if out, _ := s.run("list"); !strings.Contains(out, "5 of 5 stages passed") {
		t.Errorf("the list lacks the progress:\n%s", out)
	}
}

func TestServerThatDoesNotCompileIsNotSolved(t *testing.T) {
	s := newStudent(t)
	if err := courseFolder(root, options{dir: s.dir}).record(progress{Solved: true, Stages: 5}); err != nil {
		t.Fatal(err)
	}
	if out, _ := s.run("list"); !strings.Contains(out, "✓ your-raft") {
		t.Fatalf("the course is not solved:\n%s", out)
	}
	s.expectFailure("syntax", s.writeTimeout("", "s.CurrentTerm = = 1"), "does not compile")
	if out, _ := s.run("list"); strings.Contains(out, "✓ your-raft") || !strings.Contains(out, "not in the last check") {
		t.Errorf("the course is still solved:\n%s", out)
	}
	if out, err := s.run("hint", "your-raft"); err != nil || !strings.Contains(out, "the last check has failed") {
		t.Errorf("the hint: %v\n%s", err, out)
	}
}

func TestStartKeepsWork(t *testing.T) {
	s := newStudent(t)
	s.write("mine")
	if err := os.Remove(filepath.Join(s.dir, "your-raft", "progress.json")); err != nil {
		t.Fatal(err)
	}
	if _, err := s.run("start", "your-raft"); err == nil || s.read(s.file()) != "mine" {
		t.Errorf("the second start: %v, and the file has %d bytes", err, len(s.read(s.file())))
	}
}

func TestFolderWorksInPartnersClone(t *testing.T) {
	level.CI(t)
	s := newStudent(t)
	f := courseFolder(root, options{dir: s.dir})
	vet := func() {
		t.Helper()
		clone := t.TempDir()
		command := exec.Command("go", "vet", "./...")
		command.Dir = clone
		if err := os.CopyFS(clone, os.DirFS(f.path(""))); err != nil {
			t.Fatal(err)
		}
		if out, err := command.CombinedOutput(); err != nil || !strings.Contains(s.read(f.path(".gitignore")), "/data\n") {
			t.Errorf("%v\n%s", err, out)
		}
	}
	vet()
	if err := errors.Join(os.RemoveAll(f.path(moduleCopy)), os.Remove(f.path(".gitignore"))); err != nil {
		t.Fatal(err)
	}
	const released = "module yourraft\n\ngo 1.26.0\n\nrequire balsa v0.0.0\n\nreplace balsa => \"/where/balsa/was\"\n"
	writeFile(t, f.path("go.mod"), released+"// my own\n")
	if err := f.repairModule(); err != nil || !strings.HasPrefix(s.read(f.path("go.mod")), released) {
		t.Errorf("the student's own go.mod is replaced (%v)", err)
	}
	writeFile(t, f.path("go.mod"), released)
	s.checkWith("1")
	vet()
}

// A student may start with the archive of a release, and be graded with its published repository, or the other way round.
func TestFolderOfAnotherModulePathWorks(t *testing.T) {
	level.CI(t)
	s := newStudent(t)
	f := courseFolder(root, options{dir: s.dir})
	const other = "example.com/team/fork"
	s.write(strings.ReplaceAll(s.read("../internal/course/judge/testdata/figure2/server.go"), `"balsa/raft`, `"`+other+"/raft"))
	writeFile(t, f.path("more.go"), packageClause.FindString(s.read(s.file()))+"\nimport \""+other+"/raft\"\nvar _ raft.Term\n")
	writeFile(t, f.path("go.mod"), "module yourraft\n\nreplace "+other+" => ./_balsa\n")
	if out, err := s.run("check", "your-raft", "--seeds", "1"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if err := f.buildWithServer(t.Context(), t.TempDir(), []string{"./" + goDir}); err != nil {
		t.Errorf("the build for run and replay: %v", err)
	}
	store, err := f.addGoSkeleton()
	if err != nil || !strings.Contains(s.read(f.path(store)), `"`+other+`/raft/course"`) {
		t.Errorf("the skeleton of the store does not import %s (%v)", other, err)
	}

	s = newStudent(t)
	s.writeTimeout(`_ "github.com/hashicorp/raft";`, "")
	if out, _ := s.run("check", "your-raft"); !strings.Contains(out, "cannot import github.com/hashicorp/raft") {
		t.Errorf("another Raft is taken for balsa:\n%s", out)
	}
}

func TestHelpIsNoError(t *testing.T) {
	for _, arguments := range []string{"run --help", "run your-raft -- --help", "-h"} {
		var out strings.Builder
		if err := run(&out, root, strings.Fields(arguments)); err != nil || !strings.Contains(out.String(), "--base-api-port") {
			t.Errorf("%s: %v\n%s", arguments, err, &out)
		}
	}
}

func TestInvalidFlagsAreRefused(t *testing.T) {
	s := newStudent(t)
	for _, arguments := range []string{"list --json", "check vote.once --seeds 1-5", "check your-raft --seeds 5-1", "check your-raft --fast", "solve your-raft"} {
		if out, err := s.run(strings.Fields(arguments)...); err == nil || errors.Is(err, errUnsolved) || out != "" {
			t.Errorf("%s: %v, want an error of usage:\n%s", arguments, err, out)
		}
	}
}

func TestShortCheckSaysSo(t *testing.T) {
	for _, f := range []folder{courseFolder(root, options{dir: workDir}), storeFolder(root, options{dir: workDir})} {
		if text := f.afterStages(judge.Seeds{First: 1, Last: 10}); strings.Contains(text, "Solved") || !strings.Contains(text, "short check: 10 of 400") {
			t.Errorf("with 10 seeds: %s", text)
		}
		if text := f.afterStages(judge.Seeds{First: 5000, Last: 5399}); !strings.HasPrefix(text, "Solved!") {
			t.Errorf("with 400 seeds: %s", text)
		}
	}
}

func TestFourServersFailNoStageInGo(t *testing.T) {
	level.CI(t)
	s := newStudent(t)
	correct := s.read("../internal/course/judge/testdata/figure2/server.go")
	for want, edits := range map[string][]string{
		"two of four servers": {"2*n > len", "2*n >= len"},
		"does not work in a":  {"import (", `import ("sync"`, "return 2*n", "var m sync.Mutex; for len(s.Peers) == 3 { m.Lock() }; return 2*n"},
	} {
		s.write(strings.NewReplacer(edits...).Replace(correct))
		if r, out := s.checkWith("1"); !r.Solved || !strings.Contains(out, want) {
			t.Errorf("want all stages, and the advice %q: %s", want, out)
		}
	}
}

func TestServerMayHaveAnyEncoding(t *testing.T) {
	s := newStudent(t)
	f := folder{Dir: filepath.Dir(s.file())}
	for name, text := range texttest.Encodings(s.skeleton) {
		s.write(text)
		if files, err := f.goFiles(); err != nil || files["server.go"] != s.skeleton {
			t.Errorf("%s: the source differs (%v)", name, err)
		}
	}
}
