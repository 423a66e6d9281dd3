package history

import (
	"errors"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

func TestOversizedValueOfJepsenIsRefusedEarly(t *testing.T) {
	level.CI(t)
	for _, start := range []string{`[{:type :invoke :value "`, `{"type":"invoke","f":"write","process":0,"value":"`} {
		file := strings.NewReader(start + strings.Repeat("a", 2*maxJepsenValue))
		if _, err := ReadJepsen(file); !errors.Is(err, ErrFormat) || file.Len() < maxJepsenValue/2 {
			t.Errorf("%s: %v, with %d bytes left", start, err, file.Len())
		}
	}
}

func TestJepsenHistoryMayBeOneLongLine(t *testing.T) {
	level.CI(t)
	write := `{:type :invoke :f :write :process 0 :value 1 :note "` + strings.Repeat("a", maxJepsenValue/8) + `"}` +
		`{:type :ok :f :write :process 0 :value 1}`
	if h, err := ReadJepsen(strings.NewReader(strings.Repeat(write, 10))); err != nil || len(h.Operations) != 10 {
		t.Errorf("%d operations, %v", len(h.Operations), err)
	}
}
