package server

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"balsa/api/wire"
	"balsa/kv"
)

// Each method either is listed here as one that writes nothing, or refuses without using the store.
func TestReadOnlyStoreRefusesAllButReads(t *testing.T) {
	reads := []string{"Accepts", "Applied", "Backup", "Get", "GetMinRevision", "LinearizableGet", "List",
		"ReadBarrier", "Session", "SessionOwner", "StaleBackup", "Watch"}
	store := newReadOnlyStore(explainingStore{}, "the files are missing")
	for _, name := range reads {
		if !reflect.ValueOf(store).MethodByName(name).IsValid() {
			t.Errorf("the store hides %s", name)
		}
	}
	for method, call := range reflect.ValueOf(store).Methods() {
		if slices.Contains(reads, method.Name) {
			continue
		}
		t.Run(method.Name, func(t *testing.T) {
			err := errorOfCall(t.Context(), call)
			if p, ok := errors.AsType[*wire.Problem](err); !ok || p.Type != wire.NotReady {
				t.Errorf("%v, want the problem %s", err, wire.NotReady)
			}
		})
	}
}

// errorOfCall calls a method with zero values, and with slices of one element.
func errorOfCall(ctx context.Context, method reflect.Value) error {
	var args []reflect.Value
	for in := range method.Type().Ins() {
		switch {
		case in == reflect.TypeFor[context.Context]():
			args = append(args, reflect.ValueOf(ctx))
		case in.Kind() == reflect.Slice:
			args = append(args, reflect.MakeSlice(in, 1, 1))
		default:
			args = append(args, reflect.Zero(in))
		}
	}
	results := method.Call(args)
	last := results[len(results)-1].Interface()
	if outcomes, ok := last.([]kv.WriteOutcome); ok {
		return outcomes[0].Err
	}
	err, _ := last.(error)
	return err
}
