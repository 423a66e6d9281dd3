package server

import (
	"bytes"
	"maps"
	"testing"
)

func TestSnapshotReplacesState(t *testing.T) {
	var from, to State
	from.Apply(Command("a", "two\nlines"))
	from.Apply(Command("b", ""))
	to.Apply(Command("old", "value"))
	var snapshot bytes.Buffer
	if err := from.Save(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := to.UnmarshalBinary(snapshot.Bytes()[:snapshot.Len()-1]); err == nil {
		t.Error("a truncated snapshot was accepted")
	}
	if err := to.Load(&snapshot); err != nil || !maps.Equal(to.values, from.values) {
		t.Errorf("the state is %q, want %q; error %v", to.values, from.values, err)
	}
}
