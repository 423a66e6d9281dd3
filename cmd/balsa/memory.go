package main

import (
	"math"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// availableMemory returns the limit of the container or service of this process, or the memory of the
// machine if that is less. It returns 0 if both are unknown.
func availableMemory() int {
	least := uint64(math.MaxInt)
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
