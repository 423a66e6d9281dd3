package balsatest_test

import (
	"context"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"balsa/cmd/balsa/balsatest"
)

// Users check their own tests for leaks, and must not find ours.
func TestNoGoroutineOutlivesCluster(t *testing.T) {
	t.Parallel()
	pprof.Do(t.Context(), pprof.Labels("owner", "cluster"), func(context.Context) { // new goroutines inherit the label
		t.Run("user", func(t *testing.T) {
			cluster := balsatest.Start(t, 3)
			cluster.Restart(1)
			cluster.Crash(2)
			cluster.Restart(2)
			if labelledGoroutines() == "" {
				t.Error("the goroutines of a running cluster are not recognized")
			}
		})
	})
	for deadline := time.Now().Add(time.Minute); labelledGoroutines() != ""; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("these goroutines still run:\n%s", labelledGoroutines())
		}
	}
}

func labelledGoroutines() (stacks string) {
	var all strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&all, 1)
	for stack := range strings.SplitSeq(all.String(), "\n\n") {
		if strings.Contains(stack, `"owner":"cluster"`) {
			stacks += stack + "\n"
		}
	}
	return stacks
}
