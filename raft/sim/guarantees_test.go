package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

func TestRulesProtectOneGuarantee(t *testing.T) {
	mapped := map[string]int{}
	for _, g := range Guarantees {
		for _, rule := range slices.Concat(g.rules, g.precautions) {
			mapped[rule]++
		}
	}
	for _, rule := range availabilityRules {
		mapped[rule]++
	}
	reported := map[string]bool{liveness: true}
	for _, rule := range reportedRules(t) {
		reported[rule] = true
		if mapped[rule] != 1 {
			t.Errorf("%s has %d places in the table, want 1", rule, mapped[rule])
		}
	}
	for rule := range mapped {
		if !reported[rule] {
			t.Errorf("no check reports %s", rule)
		}
	}
}

func TestConsequenceUsesTitlesOfGuarantees(t *testing.T) {
	for rule, want := range map[string]string{
		"One Vote":        `breaks the guarantee "Servers store what they confirm"`,
		"Election Quorum": `puts the guarantee "At most one leader per term" at risk`,
		liveness:          "harms no data, but the cluster does not work normally",
	} {
		if got := Consequence(rule); got != want {
			t.Errorf("a violation of %s %s, want: %s", rule, got, want)
		}
	}
}

// reportedRules returns the names of all rules in calls that report a violation, such as
// o.violated("Core", ...) and o.about(...)("Core", ...).
func reportedRules(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("[^.]*.go")
	shared, err2 := filepath.Glob("../internal/check/[^.]*.go")
	if err != nil || err2 != nil || len(shared) == 0 {
		t.Fatal(err, err2, len(shared))
	}
	call := regexp.MustCompile(`(?:violated|refuse|report|\))\("([A-Z][A-Za-z -]+)",|Rule: "([A-Z][A-Za-z -]+)"`)
	var rules []string
	for _, file := range append(files, shared...) {
		if matched, _ := filepath.Match("*_test.go", filepath.Base(file)); matched {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range call.FindAllStringSubmatch(string(text), -1) {
			rules = append(rules, match[1]+match[2])
		}
	}
	return rules
}
