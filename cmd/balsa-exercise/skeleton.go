package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"balsa/cmd/internal/course/program"
	"balsa/cmd/internal/course/protocol"
	"balsa/raft/platform"
)

// languages are the values of --language. Each writes a skeleton, and returns what to do first.
var languages = map[string]func(folder) (first string, err error){"go": startGo, "python": startPython, "other": startOther}

// goDir contains the skeleton in Go.
const goDir = "cmd/internal/course/yourraft"

func startGo(f folder) (first string, err error) {
	return "Read and edit    " + f.Dir + "/server.go", errors.Join(f.copyFile(goDir+"/server.go", "server.go", 0o644), f.writeModule())
}

func startPython(f folder) (first string, err error) {
	return "Read and edit    " + f.Dir + "/server.py", errors.Join(f.copyFile(program.PythonDir+"/server.py", "server.py", 0o644), f.copyCourse())
}

// copyCourse copies course.py. It is read-only, because a change would have no effect.
func (f folder) copyCourse() error {
	return f.copyFile(program.PythonDir+"/course.py", "course.py", 0o444)
}

func startOther(f folder) (first string, err error) {
	page, err := filepath.Abs(filepath.Join(f.Root, filepath.FromSlash(protocol.Page)))
	if err != nil {
		return "", err
	}
	first = fmt.Sprintf("Read             %s\nWrite a program  in %s\nName its command in %[2]s/%s", page, f.Dir, program.CommandFile)
	return first, os.WriteFile(f.path(program.CommandFile), []byte(`{"command": ["node", "server.js"]}`+"\n"), 0o644)
}

// copyFile copies a file of balsa into the folder.
func (f folder) copyFile(from, to string, mode os.FileMode) error {
	text, err := platform.ReadText(filepath.Join(f.Root, filepath.FromSlash(from)))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(f.path(to)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(f.path(to), text, mode)
}

// generated are the patterns of what balsa and Python write into the folder later.
var generated = []string{"progress.json", "data", "torture", failedRun + "*", "__pycache__"}

// writeIgnored writes .gitignore, unless the student has one.
func (f folder) writeIgnored() error {
	if _, err := os.Stat(f.path(".gitignore")); err == nil {
		return nil
	}
	return os.WriteFile(f.path(".gitignore"), []byte("/"+strings.Join(generated, "\n/")+"\n"), 0o644)
}

// moduleCopy has the packages of balsa that a server imports. Only editors and go vet use it. With a
// copy, they work wherever balsa is, and in a partner's clone of the folder.
const moduleCopy = "_balsa"

func (f folder) writeModule() error {
	module, err := platform.ReadText(filepath.Join(f.Root, "go.mod"))
	if err != nil {
		return err
	}
	for _, pattern := range []string{"raft/[^._]*.go", "raft/course/[^._]*.go"} { // like the go command
		names, _ := fs.Glob(os.DirFS(f.Root), pattern) // it is valid
		for _, name := range names {
			if !strings.HasSuffix(name, "_test.go") {
				err = errors.Join(err, f.copyFile(name, moduleCopy+"/"+name, 0o644))
			}
		}
	}
	name, version := regexp.MustCompile(`(?m)^module .*`).Find(module), regexp.MustCompile(`(?m)^go .*`).Find(module)
	return errors.Join(err, f.copyFile("LICENSE", moduleCopy+"/LICENSE", 0o644),
		os.WriteFile(f.path(moduleCopy+"/go.mod"), fmt.Appendf(nil, "%s\n\n%s\n", name, version), 0o644),
		os.WriteFile(f.path("go.mod"), fmt.Appendf(nil, "module yourraft\n\n%s\n\nrequire balsa v0.0.0\n\nreplace balsa => ./%s\n", version, moduleCopy), 0o644))
}

// releasedModule is the go.mod that earlier releases wrote, with the absolute path of balsa.
var releasedModule = regexp.MustCompile(`^module yourraft\n\ngo \S+\n\nrequire balsa v0.0.0\n\nreplace balsa => "(/|\w:).*"\n$`)

// repairModule replaces such a go.mod.
func (f folder) repairModule() error {
	if module, _ := platform.ReadText(f.path("go.mod")); !releasedModule.Match(module) {
		return nil
	}
	return errors.Join(f.writeModule(), f.writeIgnored())
}

// goFiles returns the texts of the folder's Go files, by name.
func (f folder) goFiles() (map[string]string, error) {
	entries, err := os.ReadDir(f.path(""))
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".go") && name[0] != '.' && name[0] != '_' { // like the go command
			text, err := platform.ReadText(f.path(name))
			if err != nil {
				return nil, err
			}
			files[name] = string(text)
		}
	}
	return files, nil
}
