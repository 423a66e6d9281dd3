package modelcheck

import (
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// Limits that allow a state to be stored in a few words.
const (
	maxServers = 5
	maxBudget  = 15
)

// Budgets: the actions whose number is limited.
const (
	commands = iota
	reads
	heartbeats
	duplicates
	crashes
	compactions
	changes
	transfers
	losses
	budgets
)

// world is a state of the whole cluster: the servers, the messages in flight, the
// relevant past events, and the used budgets. A message in flight may arrive at any time,
// or never. So loss and delay need no actions of their own. Neither does reordering,
// because the messages are unordered.
type world struct {
	servers [maxServers]serverRef
	history historyRef
	used    [budgets]uint8
	net     []messageRef // ascending
}

// pack appends the state to a list of words.
func (w *world) pack(words []uint32, servers int) []uint32 {
	for _, s := range w.servers[:servers] {
		words = append(words, uint32(s))
	}
	used := w.usedUp()
	words = append(words, uint32(w.history), uint32(used>>32), uint32(used), uint32(len(w.net)))
	for _, m := range w.net {
		words = append(words, uint32(m))
	}
	return words
}

// unpack reads a state from a list of words and returns the rest of the list.
func (w *world) unpack(words []uint32, servers int) []uint32 {
	for i := range servers {
		w.servers[i] = serverRef(words[i])
	}
	words = words[servers:]
	w.history = historyRef(words[0])
	used := uint64(words[1])<<32 | uint64(words[2])
	for i := range w.used {
		w.used[i] = uint8(used>>(4*i)) & maxBudget
	}
	n := int(words[3])
	words = words[4:]
	w.net = w.net[:0]
	for _, m := range words[:n] {
		w.net = append(w.net, messageRef(m))
	}
	return words[n:]
}

// usedUp returns the used budgets as one number, four bits each.
func (w *world) usedUp() uint64 {
	used := uint64(0)
	for i, n := range w.used {
		used |= uint64(n) << (4 * i)
	}
	return used
}

// fingerprint returns a hash of the state that is the same for all equivalent renamings:
// the smallest of the hashes under all renamings. The hash of each part includes the ID
// of its server, so the sum does not depend on the order of the parts.
func (c *checker) fingerprint(w *world) uint64 {
	used := w.usedUp()
	least := ^uint64(0)
	for r := range c.renamings {
		sum := check.Mix(c.histories.hashes[w.history][r], 1)
		for _, s := range w.servers[:c.scope.servers()] {
			sum += check.Mix(c.servers.hashes[s][r], 2)
		}
		for _, m := range w.net {
			sum += check.Mix(c.messages.hashes[m][r], 3)
		}
		least = min(least, check.Mix(sum, used))
	}
	return least
}

// choice is a compact form of an action that is possible in a state.
type choice struct {
	kind     actionKind
	server   uint8 // the server's index
	crash    crashPoint
	argument uint32
}

// choices lists the possible actions, always in the same order.
func (c *checker) choices(w *world, list []choice) []choice {
	list = list[:0]
	left := func(budget int) bool { return int(w.used[budget]) < c.limits[budget] }
	add := func(kind actionKind, server int, argument uint32) {
		list = append(list, choice{kind: kind, server: uint8(server), argument: argument})
		if !left(crashes) || kind == actionCrash || kind == actionLose {
			return
		}
		// With slow disks, a crash before the write is done equals actionCrash after the
		// action.
		if c.scope.writes == 0 {
			list = append(list, choice{kind, uint8(server), crashBeforeWrite, argument})
		}
		if c.scope.writes == 0 || kind == actionFinishWrite {
			list = append(list, choice{kind, uint8(server), crashAfterWrite, argument})
		}
	}
	for i, ref := range w.servers[:c.scope.servers()] {
		v := &c.views[ref]
		leads := v.role == raft.Leader
		if !leads && v.term < c.scope.maxTerm() {
			add(actionTimeout, i, 0)
		}
		if leads && c.scope.stepsDown {
			add(actionStepDown, i, 0)
		}
		if leads && left(heartbeats) {
			add(actionHeartbeat, i, 0)
		}
		if leads && left(commands) {
			add(actionPropose, i, uint32(w.used[commands])+1)
		}
		if v.leader != raft.None && left(reads) {
			add(actionReadIndex, i, uint32(w.used[reads])+1)
		}
		if leads && left(changes) {
			for k := range c.scope.changes {
				for peer := range c.scope.servers() {
					add(actionChangeMembers, i, uint32(k)<<8|uint32(peer+1))
				}
			}
		}
		if leads && left(transfers) {
			for peer := range c.scope.servers() {
				if peer != i {
					add(actionTransfer, i, uint32(peer+1))
				}
			}
		}
		if v.canCompact && left(compactions) {
			add(actionCompact, i, 0)
		}
		if v.unfinished {
			add(actionFinishWrite, i, 0)
		}
		if left(crashes) {
			add(actionCrash, i, 0)
		}
		if left(losses) {
			for n := range v.entries {
				add(actionLose, i, uint32(n)+1)
			}
		}
	}
	for _, m := range w.net {
		to := int(c.messages.things[m].To) - 1
		add(actionDeliver, to, uint32(m))
		if left(duplicates) {
			list = append(list, choice{kind: actionDeliverCopy, server: uint8(to), argument: uint32(m)})
		}
	}
	return list
}

// budget returns the budget that an action uses, or -1.
func (k actionKind) budget() int {
	switch k {
	case actionDeliverCopy:
		return duplicates
	case actionHeartbeat:
		return heartbeats
	case actionPropose:
		return commands
	case actionReadIndex:
		return reads
	case actionChangeMembers:
		return changes
	case actionTransfer:
		return transfers
	case actionCompact:
		return compactions
	case actionCrash:
		return crashes
	case actionLose:
		return losses
	}
	return -1
}

// action returns the action for a choice.
func (c *checker) action(o choice) action {
	a := action{kind: o.kind, server: raft.NodeID(o.server) + 1, crash: o.crash}
	switch o.kind {
	case actionDeliver, actionDeliverCopy:
		m := c.messages.things[o.argument]
		a.message, a.snapshot = m.Message, m.snapshot
	case actionPropose, actionReadIndex, actionLose:
		a.argument = int(o.argument)
	case actionChangeMembers:
		a.change, a.peer = c.scope.changes[o.argument>>8], raft.NodeID(o.argument&0xff)
	case actionTransfer:
		a.peer = raft.NodeID(o.argument)
	}
	return a
}

// insert adds a message to those in flight, unless it is there already: a second copy
// would be a duplicate.
func (w *world) insert(m messageRef) bool {
	i, found := slices.BinarySearch(w.net, m)
	if !found {
		w.net = slices.Insert(w.net, i, m)
	}
	return !found
}

func (w *world) remove(m messageRef) {
	if i, found := slices.BinarySearch(w.net, m); found {
		w.net = slices.Delete(w.net, i, i+1)
	}
}
