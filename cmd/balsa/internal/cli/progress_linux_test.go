package cli

import (
	"context"
	"testing"
	"time"

	"balsa/cmd/balsa/internal/e2e/ptytest"
	"balsa/linearizability_test/level"
)

// While a terminal is paused with Ctrl-S, balsa torture must still stop its workload in time.
func TestPausedTerminalDoesNotDelayCommand(t *testing.T) {
	level.CI(t)
	t.Parallel()
	_, terminal := ptytest.Open(t)
	ptytest.Fill(t, terminal)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	shown := make(chan struct{})
	go func() {
		defer close(shown)
		showProgress(ctx, terminal, func() string { cancel(); return "a line that must be written" })
	}()
	select {
	case <-shown:
	case <-time.After(testTimeout):
		t.Error("the command waits for the terminal")
	}
}
