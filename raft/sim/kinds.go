package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"balsa/raft"
)

// faultKind is a kind of fault that a run has or lacks. Frequencies and durations are
// multiples of the minimum election timeout, e, because it matters whether an election
// fits in between.
type faultKind struct {
	name, help string
	// oneIn is n if one run in n has this kind. Calm runs differ: see isCalm.
	oneIn int
	// onlyIfAsked marks a fault that violates an assumption of Raft. Runs have it only if
	// it is requested by name.
	onlyIfAsked bool
	draw        func(r random, f *Faults, core raft.Config)
}

var faultKinds = []faultKind{
	{"drop", "messages are lost", 2, false, func(r random, f *Faults, _ raft.Config) {
		f.loss = pick(r, 0.01, 0.05, 0.2)
	}},
	{"duplicate", "messages are delivered twice, perhaps much later", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.duplicate, f.duplicateTicks = pick(r, 0.01, 0.1, 0.3), pick(r, 1, 2*e, 6*e, 15*e)
	}},
	{"delay", "messages take up to two ticks, not a quarter of one", 2, false, func(r random, f *Faults, _ raft.Config) {
		f.maxDelay = pick(r, oneTick, 2*oneTick)
	}},
	{"reorder", "some messages are overtaken by much later ones", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.late, f.lateTicks = pick(r, 0.01, 0.05, 0.2), pick(r, e/2, 2*e, 5*e, 15*e)
	}},
	{"links", "some links lose or delay more messages than others, in one direction", 2, false, func(r random, f *Faults, _ raft.Config) {
		f.linkLoss, f.linkDelay = pick(r, 0.1, 0.5, 1), pick(r, oneTick, 5*oneTick)
	}},
	{"partition", "the network is partitioned: halves, bridges, chains, rings, one-way links", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.partitionEvery, f.partitionTicks = pick(r, 3*e, 8*e, 20*e), pick(r, e, 3*e, 8*e)
	}},
	{"clog", "a link holds back all messages for a while", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.clogEvery, f.clogTicks = pick(r, 2*e, 6*e, 15*e), pick(r, e, 4*e, 10*e)
	}},
	{"crash", "servers crash and lose writes that were not synced", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.crashEvery = pick(r, 5*e, 15*e, 40*e)
	}},
	{"crash-points", "servers crash between a write, its report to the core, and the messages that wait for it", 2, false, func(r random, f *Faults, _ raft.Config) {
		f.crashPoint, f.installCrash = pick(r, 0.0005, 0.002, 0.005), pick(r, 0, 0.05, 0.2)
	}},
	{"power-failure", "all servers crash at once", 4, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.powerLossEvery = pick(r, 20*e, 50*e)
	}},
	{"pause", "processes are paused and continue without noticing", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.pauseEvery, f.pauseTicks = pick(r, 5*e, 15*e), pick(r, e/2, 3*e, 8*e)
	}},
	{"leader-failure", "leaders crash, are paused or disconnected right after their election", 2, false, func(r random, f *Faults, _ raft.Config) {
		f.leaderFailure = pick(r, 0.3, 0.6, 0.9)
	}},
	{"fast-restart", "crashed servers restart within a tick", 2, false, func(r random, f *Faults, _ raft.Config) {
		f.fastRestart = pick(r, 0.3, 0.9)
	}},
	{"disk", "some writes take long", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.diskTicks = pick(r, 1, e/2, 2*e, 4*e)
	}},
	{"disk-errors", "writes fail, which stops the server", 2, false, func(r random, f *Faults, _ raft.Config) {
		f.writeFails = pick(r, 0.0005, 0.005)
	}},
	{"disk-full", "disks are full for a while: snapshots or log writes fail", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.diskFullEvery, f.diskFullTicks = pick(r, 3*e, 10*e), pick(r, e, 4*e)
		f.writeFailsWhenFull = pick(r, 0, 0.05, 1)
	}},
	{"lost-writes", "disks lose or damage synced log entries, or are replaced by an old copy", 3, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.dataLossEvery = pick(r, e, 4*e, 15*e)
	}},
	{"unsafe-restore", "whole disks are replaced by old copies even if the cluster needs the missing data: acknowledged writes are lost, and the checks report it", 1, true, func(_ random, f *Faults, core raft.Config) {
		f.dataLossEvery, f.unsafeRestore = core.ElectionTicks, true
	}},
	{"apply", "the state machine is slow, and so is reading old entries", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.applyTicks, f.loadTicks = pick(r, 1, e/2, 3*e), pick(r, 1, e/2, 3*e)
	}},
	{"flush", "the newest state of the state machine is only in memory", 2, false, func(r random, f *Faults, _ raft.Config) {
		f.flushEvery = pick(r, 3, 20, 100)
	}},
	{"clock", "clocks run at different rates", 2, false, func(_ random, f *Faults, _ raft.Config) {
		f.slowestClock, f.fastestClock = 0.5, 2
	}},
	{"compaction", "logs are compacted, so that slow followers need a snapshot", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.compactEvery, f.fullCompaction = pick(r, e/4, e, 4*e), pick(r, 0, 0.3, 1)
	}},
	{"snapshots", "unneeded snapshots are sent, and leaders learn late that a snapshot was sent", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.extraSnapshotEvery, f.reportTicks = pick(r, e, 5*e), pick(r, 0, e, 6*e)
	}},
	{"members", "operators change the membership", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.changeEvery = pick(r, e/2, 2*e, 8*e)
	}},
	{"wrong-status", "operators act on wrong information about the servers", 4, false, func(r random, f *Faults, _ raft.Config) {
		f.wrongStatus = pick(r, 0.1, 0.5)
	}},
	{"wipe", "servers lose their disks", 4, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.wipeEvery = pick(r, 8*e, 30*e)
	}},
	{"transfer", "operators transfer leadership, and TimeoutNow messages can be late", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.transferEvery, f.timeoutNowTicks = pick(r, 2*e, 8*e), pick(r, 0, e, 6*e, 15*e)
	}},
	{"connection-hints", "servers are notified of lost connections, correctly or not", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.trueHints, f.falseHintEvery = pick(r, 0.3, 1), pick(r, 0, 2*e, 10*e)
	}},
	{"inbox", "servers process their inbox late", 2, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.maxWake = pick(r, oneTick/10, oneTick, ticks(e/2), ticks(2*e))
	}},
	{"lost-responses", "responses to clients are lost, so that they retry", 2, false, func(r random, f *Faults, _ raft.Config) {
		f.responseLoss = pick(r, 0.02, 0.1, 0.4)
	}},
	{"disk-stall", "a disk stops completing writes for a while", 4, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.diskStallEvery, f.diskStallTicks = pick(r, 8*e, 20*e), pick(r, 3*e, 10*e)
	}},
	{"slow-disk", "every sync of one disk, a minority or all takes long", 4, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.slowDiskEvery, f.slowDiskTicks, f.syncTicks = pick(r, 10*e, 30*e), pick(r, 5*e, 20*e), pick(r, e/3, e, 2*e)
	}},
	{"bandwidth", "a link, or all links of a server, carry few bytes per tick", 4, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.throttleEvery, f.throttleTicks, f.bandwidth = pick(r, 5*e, 20*e), pick(r, 3*e, 10*e), pick(r, 50, 200, 1000)
	}},
	{formerLeaderKind, "a leader is cut off with a minority, loses entries, and leads again", 1, false, func(r random, f *Faults, core raft.Config) {
		e := core.ElectionTicks
		f.formerLeaderEvery = pick(r, 10*e, 20*e)
	}},
}

// KindNames returns the names of all kinds of faults.
func KindNames() []string {
	var names []string
	for _, kind := range faultKinds {
		names = append(names, kind.name)
	}
	return names
}

// KindHelp describes a kind of fault. It returns "" for an unknown name.
func KindHelp(name string) string {
	i := slices.IndexFunc(faultKinds, func(k faultKind) bool { return k.name == name })
	if i < 0 {
		return ""
	}
	return faultKinds[i].help
}

// unknownKind returns a key that is not the name of a kind, or "".
func unknownKind(kinds map[string]bool) string {
	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		if KindHelp(name) == "" {
			return name
		}
	}
	return ""
}

// ParseKinds parses a comma-separated list of kinds of faults, for [Options]. Only the
// kinds in the list occur. "all" means all except unsafe-restore, "none" means no faults,
// and "-" before a name removes it from the list. If every name has a "+" or "-" in
// front, the seed decides about the other kinds.
func ParseKinds(text string) (map[string]bool, error) {
	kinds := map[string]bool{}
	words := strings.Split(text, ",")
	signed := func(word string) bool { return strings.HasPrefix(word, "+") || strings.HasPrefix(word, "-") }
	if slices.ContainsFunc(words, func(word string) bool { return !signed(strings.TrimSpace(word)) }) {
		for _, kind := range faultKinds {
			kinds[kind.name] = false
		}
	}
	for _, word := range words {
		word = strings.TrimSpace(word)
		name := strings.TrimLeft(word, "+-")
		switch {
		case word == "none":
		case word == "all":
			for _, kind := range faultKinds {
				kinds[kind.name] = !kind.onlyIfAsked
			}
		case KindHelp(name) == "":
			return nil, fmt.Errorf("unknown kind of fault %q: choose from all, none, %s", name, strings.Join(KindNames(), ", "))
		default:
			kinds[name] = !strings.HasPrefix(word, "-")
		}
	}
	return kinds, nil
}

// FormatKinds is the inverse of [ParseKinds].
func FormatKinds(kinds map[string]bool) string {
	var words []string
	all := len(kinds) == len(faultKinds)
	for _, name := range KindNames() {
		on, known := kinds[name]
		switch {
		case all && on:
			words = append(words, name)
		case known && !all:
			words = append(words, map[bool]string{true: "+", false: "-"}[on]+name)
		}
	}
	if all && len(words) == 0 {
		return "none"
	}
	return strings.Join(words, ",")
}
