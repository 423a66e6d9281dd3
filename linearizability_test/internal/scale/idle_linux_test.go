package scale

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

const idleTime = 20 * time.Second

// measureIdle reports what the leader uses at rest, and the average of the other nodes.
func measureIdle(b *testing.B, nodes []*node) {
	leader, others := splitByLeader(b, nodes)
	groups := map[string][]*node{"leader": {leader}, "other": others}
	before := map[string]float64{}
	for name, group := range groups {
		before[name], _ = averageUsage(b, group)
	}
	began := time.Now()
	time.Sleep(idleTime)
	for name, group := range groups {
		cpu, memory := averageUsage(b, group)
		b.ReportMetric(100*(cpu-before[name])/time.Since(began).Seconds(), "%core/"+name)
		b.ReportMetric(memory, "MiB/"+name)
	}
}

// averageUsage returns the CPU time so far, and the resident memory.
func averageUsage(b *testing.B, nodes []*node) (seconds, mib float64) {
	for _, n := range nodes {
		seconds += cpuTime(b, n.Pid())
		mib += statField(b, n.Pid(), residentPages) * float64(os.Getpagesize()) / (1 << 20)
	}
	return seconds / float64(len(nodes)), mib / float64(len(nodes))
}

// cpuTime returns the seconds of CPU time that a process has used so far.
func cpuTime(b *testing.B, pid int) float64 {
	return (statField(b, pid, userTicks) + statField(b, pid, systemTicks)) / 100
}

const userTicks, systemTicks, residentPages = 14, 15, 24 // see proc_pid_stat(5)

func statField(b *testing.B, pid, number int) float64 {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	check(b, err)
	value, _ := strconv.ParseFloat(strings.Fields(string(stat))[number-1], 64)
	return value
}
