package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// pair is a part of balsa, and a system that does the same job. Each has a table.
type pair struct {
	title        string
	ours, theirs system
	// rival marks the main table for a system that users could choose instead of balsa. Such a table also shows the p99
	// and the memory wherever balsa's are worse.
	rival bool
}

var (
	againstEtcd       = pair{"The store and etcd", balsaStore, etcd, true}
	againstDragonboat = pair{"The library and dragonboat", balsaLibrary, dragonboat, true}
	againstHashicorp  = pair{"The library and hashicorp/raft", balsaLibrary, hashicorp, true}
	againstCeiling    = pair{"The library and the ceiling", balsaLibrary, ceiling, false}
	againstLibrary    = pair{"The store and the library", balsaStore, balsaLibrary, false}
	acrossRegions     = pair{"The store and etcd in three regions", balsaStore, etcd, false}
	onSlowDisks       = pair{"The store and etcd with syncs of " + syncDelay.String(), balsaStore, etcd, false}
)

// steadyEtcd makes etcd delete old values, as balsa does. Otherwise its file and its memory would grow with the
// length of the run.
var steadyEtcd = map[system][]string{etcd: {"--auto-compaction-retention=5s"}}

// The loads over HTTP.
var (
	smallWrites  = &load{name: "64 clients write 128 bytes", prepare: prepareWrites, clients: 64, size: 128}
	largeWrites  = &load{name: "64 clients write 4 KiB", prepare: prepareWrites, clients: 64, size: 4 << 10}
	singleWrites = &load{name: "one client writes", prepare: prepareWrites, clients: 1, size: 128, brief: true}
	reads        = &load{name: "64 clients read", prepare: prepareReads, clients: 64, size: 128, brief: true}
	rest         = &load{name: "no clients", prepare: prepareWrites, brief: true}
)

// batched marks the loads in which balsa's Go client combines operations. etcd's never does.
const batched = ", balsa in batches"

// The loads through the Go clients.
var (
	unbatched     = &load{name: smallWrites.name + ", no batches", prepare: prepareWrites, clients: 64, size: 128, goClient: true, withoutBatches: true, flags: steadyEtcd}
	goSmallWrites = &load{name: smallWrites.name + batched, prepare: prepareWrites, clients: 64, size: 128, goClient: true, flags: steadyEtcd}
	goLargeWrites = &load{name: largeWrites.name + batched, prepare: prepareWrites, clients: 64, size: 4 << 10, goClient: true, flags: steadyEtcd}
	goReads       = &load{name: reads.name + batched, prepare: prepareReads, clients: 64, size: 128, goClient: true, brief: true}
	oneWatcher    = &load{name: "a write reaches one watcher", prepare: prepareWatchers, clients: 1, size: 128, brief: true}
	manyWatchers  = &load{name: "a write reaches 1,000 watchers", prepare: prepareWatchers, clients: 1000, size: 128, brief: true}
	list          = &load{name: "one client lists 100,000 keys", prepare: prepareList, size: 128, brief: true}
	shortQueue    = &load{name: "2 clients pass a lock on", prepare: prepareLock, clients: 2, brief: true}
	longQueue     = &load{name: "200 clients pass a lock on", prepare: prepareLock, clients: 200, brief: true}
	newNode       = &load{name: "a new node gets a million keys", prepare: prepareCatchUp, size: 128}
	fill          = &load{name: "4 clients add 2.5 million keys", prepare: prepareFill, size: 128, long: true, flags: map[system][]string{balsaStore: {"--memory", "128MiB"}}}
)

var transactions = &load{
	name:     "64 clients run transactions" + batched,
	prepare:  prepareTransactions,
	clients:  64,
	size:     128,
	goClient: true,
	flags:    steadyEtcd,
}

// The loads with a delay between the nodes.
var (
	oneFarWriter = &load{name: "one client writes at the leader", prepare: prepareFarWrites, clients: 1, size: 128, goClient: true, brief: true, far: true}
	farWriters   = &load{name: "8 clients write at the leader", prepare: prepareFarWrites, clients: 8, size: 128, goClient: true, brief: true, far: true}
	// Values of this size nearly fill etcd's pages, so both snapshots have about the same size.
	snapshot     = &load{name: "a snapshot of 100 MiB reaches a node", prepare: prepareSnapshot, size: 8000, long: true, far: true, flags: snapshotFlags}
	silentLeader = &load{name: "writes pause after the leader's host goes silent", prepare: prepareSilentLeader, far: true, failover: true}
	killedLeader = &load{name: "writes pause after a quiet leader is killed", prepare: prepareKilledLeader, far: true, failover: true}
)

// The loads with slow syncs.
var (
	oneSlowWriter = &load{
		name:      singleWrites.name,
		prepare:   prepareWrites,
		clients:   1,
		size:      128,
		goClient:  true,
		brief:     true,
		slowSyncs: true,
	}
	slowWriters = &load{
		name:           unbatched.name,
		prepare:        prepareWrites,
		clients:        64,
		size:           128,
		goClient:       true,
		withoutBatches: true,
		slowSyncs:      true,
		flags:          steadyEtcd,
	}
)

// row is a load, and the figures that its pair is compared in.
type row struct {
	number  int // for -rows, so it never changes
	pair    pair
	load    *load
	figures []*figure
}

var table = []row{
	{30, againstEtcd, unbatched, []*figure{throughput}},
	{2, againstEtcd, goSmallWrites, []*figure{throughput}},
	{11, againstEtcd, goLargeWrites, []*figure{throughput}},
	{4, againstEtcd, goReads, []*figure{throughput}},
	{12, againstEtcd, transactions, []*figure{throughput}},
	{13, againstEtcd, oneWatcher, []*figure{latency}},
	{14, againstEtcd, manyWatchers, []*figure{latency}},
	{15, againstEtcd, list, []*figure{latency}},
	{16, againstEtcd, shortQueue, []*figure{throughput}},
	{17, againstEtcd, longQueue, []*figure{throughput}},
	{18, againstEtcd, newNode, []*figure{latency}},
	{20, againstEtcd, fill, []*figure{throughput, memory}},
	{21, againstEtcd, fill, []*figure{slowest}},
	{22, againstEtcd, fill, []*figure{written}},

	{1, againstDragonboat, smallWrites, []*figure{throughput, memory}},
	{19, againstDragonboat, smallWrites, []*figure{leaderCPU}},
	{9, againstDragonboat, largeWrites, []*figure{throughput, p99}},
	{8, againstDragonboat, rest, []*figure{atRest}},

	{23, againstHashicorp, smallWrites, []*figure{throughput, p99}},
	{5, againstHashicorp, largeWrites, []*figure{throughput, p99, written}},
	{3, againstHashicorp, reads, []*figure{throughput}},
	{10, againstHashicorp, singleWrites, []*figure{latency}},

	{7, againstCeiling, smallWrites, []*figure{leaderCPU}},
	{6, againstCeiling, singleWrites, []*figure{latency}},

	{24, againstLibrary, smallWrites, []*figure{throughput}},

	{25, acrossRegions, oneFarWriter, []*figure{roundTrips}},
	{26, acrossRegions, farWriters, []*figure{roundTrips}},
	{27, acrossRegions, snapshot, []*figure{seconds}},
	{28, acrossRegions, silentLeader, []*figure{seconds}},
	{29, acrossRegions, killedLeader, []*figure{seconds}},

	{31, onSlowDisks, oneSlowWriter, []*figure{latency}},
	{32, onSlowDisks, slowWriters, []*figure{latency}},
}

// loopbackRows are the default, because the others need root's rights or strace.
const loopbackRows = "1-24,30"

// selectRows parses a list of numbers such as 1,3-5, and returns these rows in the order of the table.
func selectRows(numbers string) ([]row, error) {
	selected := make(map[int]bool)
	for part := range strings.SplitSeq(numbers, ",") {
		first, last, isRange := strings.Cut(part, "-")
		if !isRange {
			last = first
		}
		from, errFrom := strconv.Atoi(first)
		to, errTo := strconv.Atoi(last)
		if errFrom != nil || errTo != nil || from < 1 || to < from || to > len(table) {
			return nil, fmt.Errorf("invalid -rows %q: want numbers from 1 to %d, such as 1,3-5", numbers, len(table))
		}
		for number := from; number <= to; number++ {
			selected[number] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(table), func(r row) bool { return !selected[r.number] }), nil
}
