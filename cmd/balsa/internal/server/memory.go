package server

import (
	"cmp"
	"fmt"
	"slices"

	"balsa/api"
	"balsa/api/wire"
	"balsa/kv"
)

const mib = 1 << 20

const (
	// defaultMemory is the budget of a node without --memory, and minMemory the lowest one.
	defaultMemory = 512 << 20
	minMemory     = 128 << 20
	// fixedMemory is for the program, its garbage, and the copies of one large transaction.
	fixedMemory = 88 << 20
	// programMemory is the part of it that Go does not count: the pages of the program file.
	programMemory = 32 << 20
)

// The budget is at least these multiples of the settings.
const (
	// memoryPerValue is enough to read such values, and to write one at a time. A write is copied
	// for the request, the log, the messages and the state, and Pebble copies it further.
	memoryPerValue = 16
	// steadyMemoryPerValue is enough for the copies of several writes, and defaultMemoryPerValue for
	// their longest JSON text, too.
	steadyMemoryPerValue  = 24
	defaultMemoryPerValue = 100
	memoryPerHistoryByte  = 8
	// memoryPerConnection is twice what a watch over TLS needs.
	memoryPerConnection = mib / 9
)

// budget is the division of Config.Memory, in bytes.
//
// The caches fill up in normal operation, and take up to a quarter. The rest is for clients, and for
// garbage: the collector runs more often as the node approaches its limit. The shares for requests are
// small, because each byte of them is copied several times.
type budget struct {
	total int
	// overshoot is how much the heap can grow during a collection, beyond the limit of the collector.
	overshoot int

	stateCache                 int // includes the memtables of the state
	stateMemTable, logMemTable int
	history                    int // includes the entries that the Raft core caches, which share their memory

	bodies, pendingWrites int
	// messages limits each queue of entries and messages.
	messages int

	connections, watches, reads int // numbers, not bytes
}

// budget divides the memory. The settings must be valid.
func (c Config) budget() budget {
	total := cmp.Or(c.Memory, c.defaultMemory())
	forCaches := cmp.Or(c.Memory, min(total, defaultMemory)) // what other settings add is for them
	spare := min(forCaches-8*mib, total-8*c.MaxValue) - fixedMemory
	b := budget{
		total:         total,
		overshoot:     max(total/8, 4*c.MaxValue),
		stateCache:    max(spare/6, 2*mib),
		stateMemTable: min(forCaches/128, 8*mib),
		logMemTable:   min(max(spare/69, mib), 32*mib),
		history:       cmp.Or(c.WatchHistory, max(forCaches/32, max(c.MaxValue, kv.MaxTxnBytes)+mib)),
		bodies:        max(total/16, wire.MaxTxnBody+mib, c.MaxValue*3/2),
		pendingWrites: max(min(total/32, 64*mib), max(c.MaxValue, kv.MaxTxnBytes)+mib/4), // the largest one, and small ones
		messages:      max(min(total/8, 64*mib), 2*c.MaxValue),
		connections:   c.MaxConnections,
		watches:       c.MaxConnections / 2,
		reads:         max(total/(32*c.MaxValue), 1),
	}
	if b.connections == 0 {
		b.connections = min(total/memoryPerConnection, api.DefaultMaxConnections)
		b.watches = min(b.connections*8/9, api.DefaultMaxConnections/2)
	}
	return b
}

// defaultMemory returns the budget of a node without --memory.
func (c Config) defaultMemory() int {
	total := max(defaultMemory, defaultMemoryPerValue*c.MaxValue)
	if c.AvailableMemory > 0 {
		// The kernel counts its buffers for connections and files against the same limit.
		total = min(total, c.AvailableMemory-c.AvailableMemory/8)
	}
	return max(total, c.leastMemory().bytes)
}

// need is an amount of memory, and the setting that needs it, if any.
type need struct {
	bytes int
	flag  string
}

// String rounds up, so that the result is enough as a value of --memory.
func (n need) String() string { return fmt.Sprintf("%dMiB", (n.bytes+mib-1)/mib) }

// leastMemory returns the lowest budget for the other settings.
func (c Config) leastMemory() need {
	return slices.MaxFunc([]need{
		{minMemory, ""},
		{memoryPerValue * c.MaxValue, "--max-value-size"},
		{memoryPerHistoryByte * c.WatchHistory, "--watch-history"},
		{memoryPerConnection * min(c.MaxConnections, 1<<30), "--max-connections"},
	}, func(a, b need) int { return cmp.Compare(a.bytes, b.bytes) })
}

func (c Config) validateMemory() error {
	least := c.leastMemory()
	switch {
	case c.Memory == 0 || c.Memory >= least.bytes:
		return nil
	case least.flag == "":
		return fmt.Errorf("--memory %s is too small: use at least %s", inMiB(c.Memory), least)
	}
	return fmt.Errorf("--memory %s is too small for %s: use at least %s, or lower %[2]s", inMiB(c.Memory), least.flag, least)
}

func inMiB(bytes int) string {
	if bytes < mib {
		return fmt.Sprint(bytes)
	}
	return fmt.Sprintf("%dMiB", bytes/mib)
}

// reportBudget logs the budget. A lower limit of the system is no error, because a node with little
// load fits into less.
func (s *server) reportBudget() {
	b := s.budget
	s.log.Info("memory budget", "memory", inMiB(b.total), "watch_history", inMiB(b.history), "max_connections", b.connections)
	if steady := (need{bytes: steadyMemoryPerValue * s.cfg.MaxValue}); b.total < steady.bytes {
		s.log.Warn(fmt.Sprintf("values near --max-value-size that are written without a pause can take this node beyond its budget; "+
			"set --memory to %s, or lower --max-value-size", steady), "memory", inMiB(b.total))
	}
	if available := s.cfg.AvailableMemory; available > 0 && b.total > available {
		remedy := "provide more memory"
		if least := s.cfg.leastMemory(); least.bytes <= available {
			remedy += ", or lower --memory"
		} else if least.flag != "" {
			remedy += ", or lower " + least.flag
		}
		s.log.Warn("the budget exceeds the memory of the container or machine, which may kill this node under load; "+remedy,
			"memory", inMiB(b.total), "available", inMiB(available))
	}
}
