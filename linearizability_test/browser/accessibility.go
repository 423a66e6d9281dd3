package browser

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// violations is a script that runs axe-core with its default rules, which include the best
// practices.
const violations = `axe.run({resultTypes: ['violations']}).then(result => result.violations.flatMap(rule =>
	rule.nodes.map(node => ({Rule: rule.id, Target: node.target.join(' '), Summary: node.failureSummary}))))`

// CheckAccessibility runs axe-core on the page as it is now, and fails the test for each
// violation. name identifies the page's state in the messages. If axe-core is not installed, it
// reports a skipped subtest, and the test continues.
func (p *Page) CheckAccessibility(name string) {
	p.t.Helper()
	if !Evaluate[bool](p, "typeof globalThis.axe?.run === 'function'") {
		cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
		source, err := os.ReadFile(filepath.Join(cache, "balsa-lint", "npm", "node_modules", "axe-core", "axe.min.js"))
		if errors.Is(err, fs.ErrNotExist) {
			p.t.Run("accessibility of "+name, func(t *testing.T) { t.Skip("this test needs axe-core: run bash .ci/lint install") })
			return
		}
		if err != nil {
			p.t.Fatal(err)
		}
		Evaluate[bool](p, string(source)+"\n;true")
	}
	for _, v := range Evaluate[[]struct{ Rule, Target, Summary string }](p, violations) {
		p.t.Errorf("%s: %s violates axe-core's rule %s. %s", name, v.Target, v.Rule, v.Summary)
	}
}
