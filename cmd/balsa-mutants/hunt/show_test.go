package main

import (
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"balsa/raft/platform"
	"balsa/raft/sim"
)

func TestSingleDeliveriesLeadToTheSameState(t *testing.T) {
	files, _ := filepath.Glob("../../../raft/mutants/runs/*")
	files = slices.DeleteFunc(files, platform.IsStray)
	longer := 0
	for _, file := range files {
		s, err := read(file)
		if err != nil {
			t.Fatal(err)
		}
		single, err := oneByOne(s)
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		want, _ := sim.Explore(s)
		if got, _ := sim.Explore(single); !reflect.DeepEqual(got.Servers(), want.Servers()) {
			t.Errorf("%s ends in another state:\n%s", file, single)
		}
		if len(single.Actions) > len(s.Actions) {
			longer++
		}
	}
	if longer == 0 {
		t.Error("no run has changed")
	}
}
