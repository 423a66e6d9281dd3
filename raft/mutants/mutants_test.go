package mutants

import (
	"compress/flate"
	"encoding/base64"
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/platform"
	"balsa/raft/sim"
)

var rewriteFlag = flag.Bool("rewrite", false, "write docs/design/mutants.md")

const root = "../.."

func TestMutantsApply(t *testing.T) {
	names := map[string]bool{}
	for _, m := range All() {
		if err := m.validate(); err != nil {
			t.Error(err)
		}
		if names[m.Name] {
			t.Errorf("two mutants have the name %s", m.Name)
		}
		names[m.Name] = true
		if _, err := m.Apply(root); err != nil {
			t.Error(err)
		}
	}
}

var rulePattern = regexp.MustCompile("(?m)^\\| `([a-z]+\\.[a-z-]+)` \\|")

func TestRulesAndMutantsMatch(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "docs", "design", "rules.md"))
	if err != nil {
		t.Fatal(err)
	}
	unbroken := map[string]bool{}
	for _, m := range rulePattern.FindAllStringSubmatch(string(text), -1) {
		unbroken[m[1]] = true
	}
	if len(unbroken) < 60 {
		t.Fatalf("found %d rules; has the table changed its form?", len(unbroken))
	}
	rules := map[string]bool{}
	for rule := range unbroken {
		rules[rule] = true
	}
	for _, m := range All() {
		if !rules[m.Rule] {
			t.Errorf("mutant %s breaks rule %q, which docs/design/rules.md does not list", m.Name, m.Rule)
		}
		delete(unbroken, m.Rule)
	}
	for rule := range unbroken {
		t.Errorf("no mutant breaks rule %s", rule)
	}
}

func TestMutantsPageIsCurrent(t *testing.T) {
	path := filepath.Join(root, "docs", "design", "mutants.md")
	site, err := platform.ReadText(filepath.Join(root, "docs", "site-address.txt"))
	if err != nil {
		t.Fatal(err)
	}
	page := strings.ReplaceAll(page(), "http://"+sim.LabAddress, strings.TrimRight(strings.TrimSpace(string(site)), "/"))
	if *rewriteFlag {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if expandLinks(t, string(text)) != expandLinks(t, page) {
		t.Error("docs/design/mutants.md is out of date: run go test ./raft/mutants -rewrite")
	}
}

// expandLinks decompresses the scenarios in the links to the lab, because versions of Go compress differently.
func expandLinks(t *testing.T, page string) string {
	return regexp.MustCompile(`#s=[\w-]+`).ReplaceAllStringFunc(page, func(link string) string {
		compressed := base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(strings.TrimPrefix(link, "#s=")))
		scenario, err := io.ReadAll(flate.NewReader(compressed))
		if err != nil {
			t.Errorf("the link %s: %v", link, err)
		}
		return string(scenario)
	})
}

// sample are the mutants that are killed for every change: fast ones, of each kind.
var sample = []string{"one-vote-too-few", "longest-log-wins", "vote-ignores-log", "deposed-leader-resets-election-timer", "campaigns-during-snapshot-install"}

func TestMutantsAreKilled(t *testing.T) {
	level.CI(t)
	for _, m := range All() {
		t.Run(m.Name, func(t *testing.T) {
			if !slices.Contains(sample, m.Name) {
				level.Night(t)
			}
			t.Parallel()
			r := &Runner{Root: absolute(t, root), Dir: t.TempDir(), Timeout: CheckTimeout}
			for _, c := range m.KilledBy {
				t.Run(string(c.Kind()), func(t *testing.T) {
					switch o, err := r.kill(m, c); {
					case err != nil:
						t.Error(err)
					case o.Passed:
						t.Errorf("it SURVIVED %s. The bug: %s", c.command(), m.Why)
					case !o.Killed():
						t.Errorf("it fails %s, but not with %q:\n%s", c.command(), c.Expect, o.Output)
					default:
						t.Logf("built in %.1f s, killed in %.1f s: %s", o.built.Seconds(), o.ran.Seconds(), o.finding)
					}
				})
			}
		})
	}
}

// The checks that kill the mutants must pass on the real code.
func TestRealCodePassesChecks(t *testing.T) {
	level.Night(t)
	r := &Runner{Root: absolute(t, root), Dir: t.TempDir(), Timeout: CheckTimeout}
	checks := map[string][]Check{} // by package
	for _, c := range ChecksOf(All()) {
		checks[c.Package] = append(checks[c.Package], c)
	}
	for pkg, list := range checks {
		p, err := r.Build(nil, pkg)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range list {
			t.Run(strings.Join(c.arguments(), " "), func(t *testing.T) {
				t.Parallel()
				o, err := p.Run(c)
				if err != nil {
					t.Fatal(err)
				}
				if !o.Passed {
					t.Errorf("%s fails on the real code:\n%s", c.command(), o.Output)
				}
			})
		}
	}
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	abs, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return abs
}
