package level

import (
	"fmt"
	"testing"
)

// recorder is a test that only records why it would be skipped.
type recorder struct {
	testing.TB
	reason string
}

func (r *recorder) Name() string                     { return "TestA/leader's_disk_(full)" }
func (r *recorder) Skipf(format string, args ...any) { r.reason = fmt.Sprintf(format, args...) }

func TestSkippedTestNamesItsCommand(t *testing.T) {
	const (
		selection = `./linearizability_test/level -run '^TestA$/^leader.s_disk_\(full\)$'`
		ci        = "run it with: TEST_LEVEL=ci go test " + selection
		night     = "run it with: TEST_LEVEL=night go test -timeout 0 " + selection
	)
	for name, want := range map[string][3]string{"": {ci, ci, night}, "ci": {"", "", night}, "night": {}} {
		t.Setenv(variable, name)
		for i, require := range []func(testing.TB){CI, Alone, Night} {
			r := &recorder{TB: t}
			if require(r); r.reason != want[i] {
				t.Errorf("at level %q: got %q, want %q", name, r.reason, want[i])
			}
		}
	}
}

func wantPanic(t *testing.T) {
	if recover() == nil {
		t.Error("there was no panic")
	}
}

func TestUnknownLevelIsRefused(t *testing.T) {
	t.Setenv(variable, "nightly")
	defer wantPanic(t)
	Pick(1, 2, 3)
}
