package cli

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
)

// The folders beside the program in a release archive: see .ci/release.
const (
	archiveLab     = "lab"     // the built lab
	archiveSource  = "source"  // the module
	archiveModules = "modules" // the other modules that the lab and the exercises import, as a GOPROXY
)

// executable is replaced by tests.
var executable = os.Executable

// besideProgram returns the path of a folder of the release archive, or "" if there is none
// with the given file in it. The program may have been started through a symbolic link.
func besideProgram(folder, file string) string {
	program, err := executable()
	if err == nil {
		program, err = filepath.EvalSymlinks(program)
	}
	dir := filepath.Join(filepath.Dir(program), folder)
	if err != nil || !exists(dir, file) {
		return ""
	}
	return dir
}

func exists(dir, path string) bool {
	_, err := os.Stat(filepath.Join(dir, filepath.FromSlash(path)))
	return err == nil
}

// findUpwards returns the nearest directory that contains the working directory and all the
// paths, or "".
func findUpwards(paths ...string) string {
	dir, err := os.Getwd()
	for err == nil {
		found := true
		for _, path := range paths {
			found = found && exists(dir, path)
		}
		if found {
			return dir
		}
		if dir == filepath.Dir(dir) {
			break
		}
		dir = filepath.Dir(dir)
	}
	return ""
}

// source is a copy of balsa's source code.
type source struct {
	root string
	// released means that it is that of the release archive, which may be read-only.
	released bool
}

// findSource returns the checkout that contains the package and the working directory, or else
// the source in the release archive.
func findSource(pkg string) (source, error) {
	checkout, released := findUpwards("go.mod", pkg), besideProgram(archiveSource, pkg)
	resolved, _ := filepath.EvalSymlinks(checkout) // if that fails, it is not the archive's
	switch {
	case checkout != "" && (released == "" || resolved != released):
		return source{root: checkout}, nil
	case released != "":
		return source{root: released, released: true}, nil
	}
	var module debug.Module
	if info, ok := debug.ReadBuildInfo(); ok {
		module = info.Main
	}
	return source{}, fmt.Errorf("this command works on balsa's source code: %s", howToGetSource(module))
}

// howToGetSource returns the remedy for a program that was built from the module. The source in
// Go's module cache is of no use: the go command refuses overlays of its files.
func howToGetSource(module debug.Module) string {
	if module.Sum == "" { // not downloaded by go install
		return "clone the repository and run it there, " +
			"or leave the program in the folder of its release archive and make a symbolic link to it"
	}
	revision := module.Version
	if m := pseudoVersion.FindStringSubmatch(revision); m != nil {
		revision = m[1]
	}
	return fmt.Sprintf("run it in a clone: git clone https://%s balsa && cd balsa && git checkout %s", module.Path, revision)
}

// pseudoVersion matches the version of a commit that has no tag.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`)

// environment returns the variables that the go command needs in addition to the user's.
func (s source) environment() ([]string, error) {
	if !s.released {
		return nil, nil
	}
	// The archive may lie in a workspace of the user, which it is no part of.
	query := exec.Command("go", "env", "GOPROXY")
	query.Dir, query.Env = s.root, append(os.Environ(), "GOWORK=off")
	var problem strings.Builder // such as a version of Go that is too old
	query.Stderr = &problem
	out, err := query.Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w: %s", err, strings.TrimSpace(problem.String()))
	}
	modules := url.URL{Scheme: "file", Path: filepath.ToSlash(filepath.Join(filepath.Dir(s.root), archiveModules))}
	first := strings.ReplaceAll(modules.String(), ",", "%2C") // a comma separates proxies
	return []string{"GOWORK=off", "GOPROXY=" + first + "," + strings.TrimSpace(string(out))}, nil
}
