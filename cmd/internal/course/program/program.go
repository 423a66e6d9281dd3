// Package program runs a student's server that is not written in Go, as a process that speaks the
// protocol of package protocol.
//
// Files: program.go (which command a folder has), process.go (the process and its limits),
// group_unix.go (what it starts), record.go (a run with its lines), replay.go (a run in a
// debugger), python (the skeleton, and the protocol in Python).
package program

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"balsa/cmd/internal/course/protocol"
	"balsa/raft/platform"
)

const (
	// CommandFile names the command of a program, in the student's folder.
	CommandFile = "program.json"
	// Variable is the environment variable that gives the nodes of a real cluster their [Program], as JSON.
	Variable = "_BALSA_EXERCISE_PROGRAM"
	// PythonDir contains the skeleton in Python, relative to the root of the module.
	PythonDir = "cmd/internal/course/program/python"
)

// Program is a student's program.
type Program struct {
	// Dir is the student's folder, in which Command runs. It is an absolute path.
	Dir     string
	Command []string
	// Store is set for the exercise your-store, and Python for a program that balsa_host.py runs.
	Store, Python bool
}

// storeFolder is the name of the folder of a store.
const storeFolder = "your-store"

func (p *Program) command() *exec.Cmd {
	command := exec.Command(p.Command[0], p.Command[1:]...)
	command.Dir = p.Dir
	// Without a fixed seed, the order of a set of strings in Python differs from process to process.
	command.Env = append(command.Environ(), "PYTHONHASHSEED=0", "BALSA_LINES=")
	return command
}

// Find returns the program in a student's folder, or nil if the server is written in Go. root is
// the root of the module.
func Find(root, dir string) (*Program, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, CommandFile)
	text, err := platform.ReadText(file)
	if errors.Is(err, fs.ErrNotExist) {
		return findPython(root, dir)
	}
	if err != nil {
		return nil, err
	}
	var content struct{ Command []string }
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if e, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(any))); ok && len(text) > 0 {
		return nil, fmt.Errorf("line %d of %s is not valid JSON: %w; use straight double quotes, / in paths, and no comments", 1+bytes.Count(text[:e.Offset-1], []byte("\n")), file, e)
	}
	if decoder.Decode(&content) != nil || len(content.Command) == 0 || content.Command[0] == "" {
		return nil, fmt.Errorf(`%s must name the command of your program, as in {"command": ["node", "server.js"]}: see %s`, file, protocol.Page)
	}
	return &Program{Dir: dir, Command: content.Command, Store: filepath.Base(dir) == storeFolder}, nil
}

// findPython returns the program of a folder with server.py and without Go files. The other Python
// files are balsa's own, so that a student gets their corrections.
func findPython(root, dir string) (*Program, error) {
	files, _ := os.ReadDir(dir) // the check of Go code reports a missing folder
	has := func(matches func(string) bool) bool {
		return slices.ContainsFunc(files, func(f fs.DirEntry) bool { return matches(f.Name()) && !platform.IsStray(f.Name()) })
	}
	if !has(func(name string) bool { return name == "server.py" }) || has(func(name string) bool { return strings.HasSuffix(name, ".go") }) {
		return nil, nil
	}
	host, err := filepath.Abs(filepath.Join(root, filepath.FromSlash(PythonDir), "balsa_host.py"))
	if err != nil {
		return nil, err
	}
	names := []string{"python3", "python"}
	if runtime.GOOS == "windows" { // python3 only opens the store there
		names = []string{"py", "python"}
	}
	for _, name := range names {
		if _, err := exec.LookPath(name); err == nil {
			return &Program{Dir: dir, Command: []string{name, "-B", host, filepath.Base(dir)}, Store: filepath.Base(dir) == storeFolder, Python: true}, nil
		}
	}
	return nil, fmt.Errorf("server.py needs Python 3.9 or later, but %s is not in your PATH: install it from https://www.python.org", names[0])
}

// read returns the text of a file in the folder, or "".
func (p *Program) read(file string) string {
	if file = filepath.FromSlash(file); !filepath.IsLocal(file) {
		return ""
	}
	text, _ := platform.ReadText(filepath.Join(p.Dir, file))
	return string(text)
}
