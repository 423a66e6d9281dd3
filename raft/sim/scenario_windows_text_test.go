package sim

import (
	"strings"
	"testing"

	"balsa/raft/platform/texttest"
)

func TestScenarioFromWindowsEditor(t *testing.T) {
	want, _, err := Record(Options{Seed: 1, Ticks: 20})
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range texttest.Encodings(strings.ReplaceAll(want.String(), "\n", "\r\n")) {
		if got, err := ParseScenario([]byte(text)); err != nil || got.String() != want.String() {
			t.Errorf("in %s with CRLF, the scenario is (%v):\n%s", name, err, got)
		}
	}
}
