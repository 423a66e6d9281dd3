package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// On one fast disk, syncs hardly show, and those of the three nodes wait for each other. So for some rows, the nodes
// have their data in memory, and strace delays each sync. That is like a slow disk for each node.

const (
	syncDelay       = 5 * time.Millisecond
	memoryDirectory = "/dev/shm"
)

// withSlowSyncs returns a command whose syncs are delayed. With -D, the program itself is the child process,
// so it can be measured and killed as usual.
func withSlowSyncs(ctx context.Context, program string, arguments ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "strace", append([]string{
		"-D", "-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprint("inject=fsync,fdatasync:delay_exit=", syncDelay.Microseconds()), program,
	}, arguments...)...)
}

// checkSlowSyncs returns an error if this machine cannot delay syncs.
func checkSlowSyncs(ctx context.Context) error {
	if out, err := withSlowSyncs(ctx, "true").CombinedOutput(); err != nil || len(out) > 0 {
		return fmt.Errorf("the rows 31 and 32 need strace 5.3 or newer, and the right to use it: %v %s", err, out)
	}
	return nil
}
