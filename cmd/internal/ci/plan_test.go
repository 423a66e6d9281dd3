package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPlanHasTestsThatDependOnLevel(t *testing.T) {
	for source, want := range map[string]string{
		`func TestA() { level := 1; print(level) }`:                                        "",
		`func TestA() { level.CI(t) }; func FuzzB() { level.Night(f) }`:                    "shared DIR FuzzB|TestA",
		`func TestA() { t.Run("", func() { helper() }) }; func helper() { level.Alone() }`: "alone DIR TestA",
		`func TestA() { c.run() }; func (c) run() { f(seeds) }; var seeds = level.Pick()`:  "shared DIR TestA",
		`func TestA() { level.CI(t) }; func TestB() { level.Night(t); level.Alone(t) }`:    "shared DIR TestA, alone DIR TestB",
		`func TestMain() { seeds = level.Pick() }`:                                         "shared DIR TestQuick",
		`func init() { seeds = level.Pick() }`:                                             "shared DIR TestQuick",
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{"a_test.go": source, "b_test.go": "func TestQuick() {}"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("package p; "+text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var out strings.Builder
		err := printPlan(&out, []string{dir})
		got := strings.NewReplacer(dir, "DIR", "\t", " ", "\n", ", ").Replace(strings.TrimSpace(out.String()))
		if err != nil || got != want {
			t.Errorf("%s\ngot %q and error %v, want %q", source, got, err, want)
		}
	}
}
