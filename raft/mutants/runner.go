package mutants

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"balsa/raft/platform"
)

// Runner builds programs with a mutant in them and runs checks. It never changes the
// source tree: the flag -overlay makes the go command read a changed copy of one file (see
// "go help build"). A Runner is safe for concurrent use.
type Runner struct {
	// Root is the directory of the module.
	Root string
	// Dir is an existing directory for the programs. The caller removes it.
	Dir string
	// Timeout limits each build and each run. The default is 2 minutes.
	Timeout time.Duration
}

// CheckTimeout is long enough for every check, even on a busy machine.
const CheckTimeout = 5 * time.Minute

// Outcome is the result of a check.
type Outcome struct {
	// Passed reports whether the check succeeded. If it failed as expected, finding is the
	// line of its output that matches Check.Expect.
	Passed  bool
	finding string
	// Output is the complete output of the check.
	Output string
	// built and ran are the durations of the build and of the run.
	built, ran time.Duration
}

// Killed reports whether the check failed as expected.
func (o Outcome) Killed() bool { return !o.Passed && o.finding != "" }

// Program is a test binary or a command that a [Runner] has built.
type Program struct {
	runner *Runner
	path   string
	pkg    string
	built  time.Duration
}

// Build builds the package if it is a command, otherwise its tests. The program contains
// the mutant m, or the real code if m is nil. Build fails if the mutant does not apply or
// does not compile.
func (r *Runner) Build(m *Mutant, pkg string) (*Program, error) {
	if m == nil {
		return r.BuildWith("", "real", pkg)
	}
	overlay, err := r.Overlay(*m)
	if err != nil {
		return nil, err
	}
	return r.BuildWith(overlay, m.Name, pkg)
}

// withoutPebble are the packages that most checks build. In a program with Pebble, a compiler flag for ./... costs more
// than it saves: it also applies to cmd/internal/swiss, so Go compiles Pebble again.
var withoutPebble = []string{
	"raft", "raft/node", "raft/sim", "raft/internal/modelcheck", HuntPackage, "cmd/balsa-exercise/internal/judge",
}

// BuildWith is like Build, but the program contains the files that a JSON file lists, as for
// the flag -overlay of the go command. The name is used for the program.
func (r *Runner) BuildWith(overlay, name, pkg string) (*Program, error) {
	began := time.Now()
	p := &Program{runner: r, pkg: pkg, path: filepath.Join(r.Dir, platform.Program(name+"."+strings.ReplaceAll(pkg, "/", "-")))}
	arguments := []string{"test", "-c", "-vet=off"}
	if strings.HasPrefix(pkg, "cmd/") {
		arguments = []string{"build", "-buildvcs=false"}
	}
	if slices.Contains(withoutPebble, pkg) {
		// Most of the time of a check goes into its build. Omitting debug information saves a fifth.
		arguments = append(arguments, "-gcflags=./...=-dwarf=false")
	}
	arguments = append(arguments, "-overlay="+overlay, "-ldflags=-s -w", "-o", p.path, "./"+pkg)
	ctx, cancel := context.WithTimeout(context.Background(), r.timeout())
	defer cancel()
	command := exec.CommandContext(ctx, "go", arguments...)
	command.Dir = r.Root
	if out, err := command.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("building %s with %s: %w\n%s", pkg, name, err, out)
	}
	p.built = time.Since(began)
	return p, nil
}

// Overlay writes the changed file of a mutant and returns the path of a JSON file for the
// flag -overlay of the go command.
func (r *Runner) Overlay(m Mutant) (string, error) {
	text, err := m.Apply(r.Root)
	if err != nil {
		return "", err
	}
	changed := filepath.Join(r.Dir, m.Name+".go")
	if err := os.WriteFile(changed, text, 0o600); err != nil {
		return "", err
	}
	original := filepath.Join(r.Root, filepath.FromSlash(m.File))
	description, err := json.Marshal(map[string]map[string]string{"Replace": {original: changed}})
	if err != nil {
		return "", err
	}
	file := filepath.Join(r.Dir, m.Name+".json")
	return file, os.WriteFile(file, description, 0o600)
}

// Path returns the path of the program.
func (p *Program) Path() string { return p.path }

// Remove removes the program.
func (p *Program) Remove() error { return os.Remove(p.path) }

// ErrTimeout means that a check did not finish in time.
var ErrTimeout = errors.New("not finished")

// Run runs a check. It returns an error if there is no result: the program did not start,
// or it did not finish in time ([ErrTimeout]).
func (p *Program) Run(c Check) (Outcome, error) {
	ctx, cancel := context.WithTimeout(context.Background(), p.runner.timeout())
	defer cancel()
	command := exec.CommandContext(ctx, p.path, c.arguments()...)
	command.Dir, command.Env = p.runner.Root, append(os.Environ(), "TEST_LEVEL=ci") // or a long test would be skipped
	if p.pkg != HuntPackage {
		command.Dir = filepath.Join(p.runner.Root, filepath.FromSlash(p.pkg)) // where a test expects its files
	}
	began := time.Now()
	out, err := command.CombinedOutput()
	o := Outcome{Passed: err == nil, Output: string(out), built: p.built, ran: time.Since(began)}
	if ctx.Err() != nil {
		return o, fmt.Errorf("%s: %w after %s", c.command(), ErrTimeout, p.runner.timeout())
	}
	if failed := new(exec.ExitError); err != nil && !errors.As(err, &failed) {
		return o, fmt.Errorf("%s: %w", c.command(), err)
	}
	if c.Run != "" && strings.Contains(o.Output, "no tests to run") {
		return o, fmt.Errorf("%s: no such test", c.command())
	}
	if !o.Passed {
		o.finding = findingLine(o.Output, c.Expect)
	}
	return o, nil
}

// findingLine returns the first line of the output that matches the expected pattern, or
// "".
func findingLine(output, expect string) string {
	pattern := regexp.MustCompile(expect)
	for line := range strings.Lines(output) {
		if pattern.MatchString(line) {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// kill builds the program of a check with a mutant in it, and runs the check.
func (r *Runner) kill(m Mutant, c Check) (Outcome, error) {
	p, err := r.Build(&m, c.Package)
	if err != nil {
		return Outcome{}, err
	}
	o, err := p.Run(c)
	return o, errors.Join(err, p.Remove())
}

func (r *Runner) timeout() time.Duration {
	if r.Timeout == 0 {
		return 2 * time.Minute
	}
	return r.Timeout
}
