package node

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync/atomic"
	"time"
)

// ServerError is a panic or an endless loop in the student's code. Its text is one line.
type ServerError string

// ServerErrorPrefix begins the text of every [ServerError].
const ServerErrorPrefix = "Your server has failed in "

func (e ServerError) Error() string { return ServerErrorPrefix + string(e) }

// watchdog explains calls of the server that do not return.
type watchdog struct {
	// method is the one that is running, or nil. Each call has a pointer of its own.
	method atomic.Pointer[string]
}

func (w *watchdog) guard(method string, do func()) {
	w.method.Store(&method)
	do()
	w.method.Store(nil)
}

// recoverInto must be deferred. It turns a panic of the server into an error.
func (w *watchdog) recoverInto(err *error) {
	if method := w.method.Load(); method != nil {
		*err = blame(*method, fmt.Sprint("panic: ", recover()))
	}
}

// The limits of one call. The watchdog counts its own checks instead of reading the clock, because
// a process that was paused has no endless loop.
const (
	checkInterval = 50 * time.Millisecond
	maxChecks     = 60
	// maxGrowth ends a loop or a recursion before it fills the memory of the machine.
	maxGrowth = 256 << 20
)

// watch returns when a call exceeds a limit.
func (w *watchdog) watch() error {
	var watched *string
	var checks int
	var before uint64
	memory := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	for {
		time.Sleep(checkInterval)
		metrics.Read(memory)
		method, now := w.method.Load(), memory[0].Value.Uint64()
		if method == nil || method != watched {
			watched, checks, before = method, 0, now
		} else if checks++; checks == maxChecks || now > before+maxGrowth {
			return blame(*method, "the method does not return: it has an endless loop or recursion, or waits for a lock")
		}
	}
}

// studentLine is a line of the student's package in a stack trace.
var studentLine = regexp.MustCompile(`(?m)^balsa/cmd/internal/course/yourraft\..*\n.*?([^/\\]+\.go:\d+)`)

// blame returns an error with the innermost line of the student that is running.
func blame(method, problem string) error {
	stacks := make([]byte, 8<<20)
	if line := studentLine.FindSubmatch(stacks[:runtime.Stack(stacks, true)]); line != nil {
		method += fmt.Sprintf(" (%s)", line[1])
	}
	return ServerError(method + ": " + strings.Join(strings.Fields(problem), " "))
}
