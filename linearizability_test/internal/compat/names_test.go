package compat

import (
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// removedFile lists the names of the last release that CHANGELOG.md tells users to give up.
const removedFile = "testdata/removed-names.txt"

func TestNamesOfLastReleaseRemain(t *testing.T) {
	level.CI(t)
	t.Parallel()
	today := collectNames(t, testcluster.Program(t))
	released := lines(readFile(t, namesFile))
	removed := lines(readFile(t, removedFile))
	for _, name := range released {
		if !today[name] && !slices.Contains(removed, name) {
			t.Errorf("this breaks users of the last release: %s\n"+
				"If they gain by it, add their step to CHANGELOG.md, and the name to %s", name, removedFile)
		}
	}
	for _, name := range removed {
		if today[name] || !slices.Contains(released, name) {
			t.Errorf("this was not removed since the last release, so delete it from %s: %s", removedFile, name)
		}
	}
}

// lines returns the lines that are neither empty nor comments.
func lines(text string) []string {
	return slices.DeleteFunc(strings.Split(strings.ReplaceAll(text, "\r", ""), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}
