package torture

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// family is the living processes of some process groups, and their descendants in other groups.
type family struct{ pids, groups []int }

// processTable contains the living processes.
type processTable []processEntry

type processEntry struct{ pid, parent, group int }

// readProcesses needs the /proc of Linux. Without it, the table is empty.
func readProcesses() (table processTable) {
	files, _ := os.ReadDir("/proc")
	for _, file := range files {
		pid, err := strconv.Atoi(file.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile(filepath.Join("/proc", file.Name(), "stat")) // the process may have ended
		if e, alive := parseStat(pid, stat); alive {
			table = append(table, e)
		}
	}
	return table
}

// parseStat reads the contents of /proc/PID/stat. A process shows as a zombie once its first thread has ended,
// but its ports and files stay open until the last one has. A node that was restarted then would find them in use.
func parseStat(pid int, stat []byte) (e processEntry, alive bool) {
	const state, parent, group, threads = 0, 1, 2, 17
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])) // after the name
	if len(fields) <= threads {
		return e, false
	}
	number := func(field int) int {
		n, _ := strconv.Atoi(fields[field])
		return n
	}
	return processEntry{pid, number(parent), number(group)}, fields[state] != "Z" || number(threads) > 1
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
