package supervise

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// systemSignals returns more signals to pass on. Some containers are stopped with them.
func systemSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGVTALRM, syscall.SIGPWR}
	for realTime := syscall.Signal(35); realTime <= 64; realTime++ { // the lower ones belong to the C library
		signals = append(signals, realTime)
	}
	return signals
}

// adoptOrphans makes this process the parent of its descendants whose parent has ended.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// stopSelf stops this process with a signal that it ignores, and returns when it continues. Package
// signal cannot restore the default action of such a signal.
func stopSelf(by syscall.Signal) {
	var defaultAction [8]uint64 // a struct sigaction of zeros
	const sigsetSize = 8
	if _, _, errno := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(by), uintptr(unsafe.Pointer(&defaultAction)), 0, sigsetSize, 0, 0); errno != 0 {
		by = syscall.SIGSTOP
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Tgkill(os.Getpid(), unix.Gettid(), by) // a signal for this thread arrives before the call returns
}

// readProcesses returns the processes that have not ended, or nil if /proc is missing or belongs to
// another PID namespace.
func readProcesses() (table []process) {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			if p, runs := readProcess(pid); runs {
				table = append(table, p)
			}
		}
	}
	return table
}

func readProcess(pid int) (p process, runs bool) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	// The second field is the name, in parentheses. It can contain anything.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	// These are the numbers of the fields in proc(5).
	const state, parent, group, session, threads, started, ignored = 3, 4, 5, 6, 20, 22, 33
	if len(fields) <= ignored-state {
		return process{}, false
	}
	number := func(field int) uint64 {
		n, _ := strconv.ParseUint(fields[field-state], 10, 64)
		return n
	}
	p = process{pid, int(number(parent)), int(number(group)), int(number(session)), number(started), number(ignored), fields[0] == "T"}
	return p, fields[0] != "Z" || number(threads) > 1
}

// readChildren returns children of a process, among them all orphans that it has adopted. It is much
// cheaper than readProcesses.
func readChildren(pid int) (children []int) {
	list, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	for field := range strings.FieldsSeq(string(list)) {
		child, _ := strconv.Atoi(field)
		children = append(children, child)
	}
	return children
}
