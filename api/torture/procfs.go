package torture

import (
	"slices"

	"github.com/prometheus/procfs"
)

// family is the living processes of some process groups, and their descendants in other groups.
type family struct{ pids, groups []int }

// processTable contains the living processes.
type processTable []processEntry

type processEntry struct {
	pid, parent, group int
	stopped            bool
}

// readProcesses needs the /proc of Linux. Without it, the table is empty.
func readProcesses() (table processTable) {
	processes, _ := procfs.AllProcs()
	for _, p := range processes {
		stat, err := p.Stat() // fails if the process has ended
		// A process shows as a zombie once its first thread has ended, but its ports and files stay open until the
		// last one has. A node that was restarted then would find them in use.
		if err == nil && (stat.State != "Z" || stat.NumThreads > 1) {
			table = append(table, processEntry{p.PID, stat.PPID, stat.PGRP, stat.State == "T" || stat.State == "t"})
		}
	}
	return table
}

// runsAny reports whether a process of these groups is not stopped.
func (t processTable) runsAny(groups []int) bool {
	return slices.ContainsFunc(t, func(e processEntry) bool { return !e.stopped && slices.Contains(groups, e.group) })
}

func (t processTable) familyOf(groups []int) (f family) {
	others := slices.Clone(t)
	for found := -1; found != len(f.pids); {
		found = len(f.pids)
		others = slices.DeleteFunc(others, func(e processEntry) bool {
			if !slices.Contains(groups, e.group) && !slices.Contains(f.groups, e.group) && !slices.Contains(f.pids, e.parent) {
				return false
			}
			if f.pids = append(f.pids, e.pid); !slices.Contains(f.groups, e.group) {
				f.groups = append(f.groups, e.group)
			}
			return true
		})
	}
	return f
}
