package cli

import (
	"io"
	"testing"
	"time"
)

// testTimeout is long, because the machine may be busy. Passing tests do not wait that long.
const testTimeout = time.Minute

func TestNodeEndsIfItsErrorIsNotRead(t *testing.T) {
	t.Parallel()
	_, unread := io.Pipe()
	if code := Run([]string{"serve"}, nil, io.Discard, unread); code != exitUsage {
		t.Errorf("exit code %d, want %d", code, exitUsage)
	}
}
