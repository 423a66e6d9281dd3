package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// cpuTimes are the CPU times used so far.
type cpuTimes struct {
	nodes [nodes]time.Duration
	// others is that of all processes that do not belong to this program.
	others time.Duration
}

func (cl *cluster) cpu() (times cpuTimes, err error) {
	// See proc_stat(5): user, nice and system are the first three times.
	if times.others, err = readCPU("/proc/stat", "cpu", 0, 3); err != nil {
		return times, err
	}
	// See proc_pid_stat(5): utime and stime follow 11 fields after the name of the program.
	own, err := readCPU("/proc/self/stat", ")", 11, 2)
	if err != nil {
		return times, err
	}
	times.others -= own
	for i, p := range cl.processes {
		times.nodes[i], err = readCPU(fmt.Sprintf("/proc/%d/stat", p.Process.Pid), ")", 11, 2)
		if err != nil {
			return times, fmt.Errorf("node %d has stopped: %w\n%s", i+1, err, cl.logs())
		}
		times.others -= times.nodes[i]
	}
	return times, nil
}

// peakMemory returns the most bytes that one of the nodes has had in memory. That includes the
// parts of files that it has mapped and used, such as its program.
func (cl *cluster) peakMemory() (peak int, err error) {
	err = cl.readField("status", "VmHWM:", func(kiB int) { peak = max(peak, kiB<<10) })
	return peak, err
}

// bytesWritten returns the bytes that all nodes have written to the disk. See proc_pid_io(5).
func (cl *cluster) bytesWritten() (sum int, err error) {
	err = cl.readField("io", "write_bytes:", func(bytes int) { sum += bytes })
	return sum, err
}

// readField calls use with the number that follows a name in a file of each node.
func (cl *cluster) readField(file, name string, use func(int)) error {
	for i, p := range cl.processes {
		content, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.Process.Pid, file))
		if err != nil {
			return err
		}
		_, rest, _ := strings.Cut(string(content), "\n"+name)
		var n int
		if _, err := fmt.Sscan(rest, &n); err != nil {
			return fmt.Errorf("node %d has stopped:\n%s", i+1, cl.logs())
		}
		use(n)
	}
	return nil
}

// readCPU returns the sum of some fields of a file. It skips the text up to the last marker of
// the first line, and some fields.
func readCPU(file, marker string, skip, count int) (sum time.Duration, err error) {
	const tick = 10 * time.Millisecond // the same on all common platforms
	content, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	line, _, _ := strings.Cut(string(content), "\n")
	fields := strings.Fields(line[strings.LastIndex(line, marker)+len(marker):])
	for _, field := range fields[skip : skip+count] {
		ticks, err := strconv.Atoi(field)
		if err != nil {
			return 0, err
		}
		sum += time.Duration(ticks) * tick
	}
	return sum, nil
}
