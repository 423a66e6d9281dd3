package cli

import (
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// availableMemory returns the limit of the container or service of this process, or the memory of the
// machine if that is less. It returns 0 if both are unknown.
func availableMemory() int {
	least := throttlingLimit(os.DirFS("/"))
	for _, find := range []memlimit.Provider{memlimit.FromCgroup, memlimit.FromSystem} {
		if limit, err := find(); err == nil {
			least = min(least, limit)
		}
	}
	if least == math.MaxInt {
		return 0
	}
	return int(least)
}

// throttlingLimit returns the lowest memory.high of the control groups that contain this process, or
// [math.MaxInt]. It is MemoryHigh= in systemd. Beyond it, the kernel does not kill a node, but slows
// it down until it is useless. Package memlimit reads only memory.max.
func throttlingLimit(root fs.FS) uint64 {
	least := uint64(math.MaxInt)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // only Linux has it
	for line := range strings.Lines(string(groups)) {
		group, isVersion2 := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "0::/")
		for ; isVersion2; group = path.Dir(group) {
			text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", group, "memory.high"))
			if limit, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil { // not "max"
				least = min(least, limit)
			}
			if group == path.Dir(group) {
				break
			}
		}
	}
	return least
}
