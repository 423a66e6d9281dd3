// Package level sorts the tests of this repository into three levels. It is public because tests in other
// folders import it. Each level includes the ones before it:
//
//	go test ./...                                     tests that pass on any machine, however slow or busy
//	TEST_LEVEL=ci go test -p 1 ./...                  all that a change must pass
//	TEST_LEVEL=night go test -p 1 -timeout 0 ./...    also long searches, all mutants and other stores
//
// A test above the first level begins with a call of [CI], [Alone] or [Night]. The flag -p 1 runs one
// package at a time, which [Alone] relies on.
package level

import (
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

const variable = "TEST_LEVEL"

// Pick returns the value for the current level, such as the number of seeds for a search.
func Pick[T any](first, ci, night T) T {
	switch name := os.Getenv(variable); name {
	case "":
		return first
	case "ci":
		return ci
	case "night":
		return night
	default:
		panic(fmt.Sprintf("%s is %q: set it to ci or night, or unset it", variable, name))
	}
}

// CI skips a test at the first level, because it takes long, builds a program, or needs more than Go.
func CI(t testing.TB) {
	t.Helper()
	if Pick(true, false, false) {
		t.Skipf("run it with: %s=ci go test %s", variable, arguments(t))
	}
}

// Alone is like [CI], for a test that overloads a node, or judges time or memory. No other test of the
// package runs at the same time: Alone panics in a parallel test.
func Alone(t testing.TB) {
	t.Helper()
	CI(t)
	t.Setenv(variable, os.Getenv(variable)) // package testing forbids t.Parallel before and after this
}

// Night skips a test that takes too long for every change.
func Night(t testing.TB) {
	t.Helper()
	if Pick(true, true, false) {
		t.Skipf("run it with: %s=night go test -timeout 0 %s", variable, arguments(t))
	}
}

// arguments returns the arguments of "go test" that select only this test, quoted for a shell.
func arguments(t testing.TB) string {
	pkg := "./..."
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Path != "" {
		pkg = "." + strings.TrimSuffix(strings.TrimPrefix(info.Path, info.Main.Path), ".test")
	}
	pattern := strings.NewReplacer("/", "$/^", "'", ".").Replace(regexp.QuoteMeta(t.Name()))
	return fmt.Sprintf("%s -run '^%s$'", pkg, pattern)
}
