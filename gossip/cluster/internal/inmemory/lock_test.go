package inmemory

import (
	"errors"
	"path/filepath"
	"testing"

	"balsa/raft/node"
)

// hookedText is a text that calls a function after each command.
type hookedText struct {
	text
	applied func()
}

func (m *hookedText) Apply(command []byte) []byte {
	defer m.applied()
	return m.text.Apply(command)
}

func TestInterruptEndsBatchAndKeepsStateWhole(t *testing.T) {
	m := new(hookedText)
	s, err := Open(filepath.Join(t.TempDir(), "snapshot"), m)
	check(t, err)
	m.applied = s.Interrupt
	if err := applyText(s, "a", "b"); !errors.Is(err, node.ErrStopped) {
		t.Fatalf("Apply: %v", err)
	}
	check(t, s.Flush())
	if got, want := reopenText(t, s), describeText(newText(t, "a")); got != want {
		t.Errorf("the saved state is %s, want %s", got, want)
	}
}

func TestBusyWithReportsMarshalingAsNodeExpects(t *testing.T) {
	s := newText(t)
	s.mu.lock("MarshalBinary", nil)
	if got := s.BusyWith(); got != node.BusyMarshaling {
		t.Errorf("BusyWith returns %q, want %q", got, node.BusyMarshaling)
	}
}
