package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"balsa/cmd/internal/logqueue"
)

// progressEvery is the time between two updates of a progress line.
const progressEvery = time.Second

// startProgress shows a progress line on stderr until stop is called.
func startProgress(cmd *cobra.Command, progress func() string) (stop func()) {
	ctx, cancel := context.WithCancel(cmd.Context())
	var shown sync.WaitGroup
	shown.Go(func() { showProgress(ctx, cmd.ErrOrStderr(), progress) })
	return func() {
		cancel()
		shown.Wait()
	}
}

// showProgress updates a progress line on a terminal until ctx ends, then clears it. If
// out is not a terminal, it writes nothing. Nor does it before the first line that is not empty.
func showProgress(ctx context.Context, out io.Writer, progress func() string) {
	if !isTerminal(out) {
		return
	}
	lines := logqueue.New(out, nil) // a paused terminal must not delay the end of the command
	defer lines.Close()
	ticker := time.NewTicker(progressEvery)
	defer ticker.Stop()
	width := 0
	for {
		select {
		case <-ctx.Done():
			if width > 0 {
				fmt.Fprintf(lines, "\r%s\r", strings.Repeat(" ", width))
			}
			return
		case <-ticker.C:
			line := progress()
			if width = max(width, len(line)); width > 0 {
				fmt.Fprintf(lines, "\r%-*s", width, line)
			}
		}
	}
}
