package sim

import (
	"strings"
	"testing"
)

func TestScenarioFromWindowsEditor(t *testing.T) {
	want, _, err := Record(Options{Seed: 1, Ticks: 20})
	if err != nil {
		t.Fatal(err)
	}
	got, err := ParseScenario([]byte("\ufeff" + strings.ReplaceAll(want.String(), "\n", "\r\n")))
	if err != nil || got.String() != want.String() {
		t.Errorf("with a byte order mark and CRLF, the scenario is (%v):\n%s", err, got)
	}
}
