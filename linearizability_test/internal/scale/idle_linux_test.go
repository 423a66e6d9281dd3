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
	const userTicks, systemTicks, residentPages = 14, 15, 24 // see proc_pid_stat(5)
	for _, n := range nodes {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.Pid()))
		if err != nil {
			b.Fatal(err)
		}
		field := func(number int) float64 {
			value, _ := strconv.ParseFloat(strings.Fields(string(stat))[number-1], 64)
			return value
		}
		seconds += (field(userTicks) + field(systemTicks)) / 100
		mib += field(residentPages) * float64(os.Getpagesize()) / (1 << 20)
	}
	return seconds / float64(len(nodes)), mib / float64(len(nodes))
}
