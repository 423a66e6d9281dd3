package judge

import (
	"fmt"
	"maps"
	"strings"

	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/sim"
)

// The exercise your-store continues the course with a [course.Store]. Its runs are those of
// your-raft with more moves, and all rules of Raft still apply.
//
// Files: store.go (its part of a run), store_stages.go, store_cases.go, store_random.go and
// store_progress.go (the runs), store_rules.go (the checks of a step), store_history.go (the check of a whole run),
// store_blame.go (the line of a mistake, and the summary).

const apply sim.Verb = "apply"

// installSnapshot is the simulator's name for this kind of message.
const installSnapshot = "Snapshot"

// storeKeys are the keys of the clients, in the order in which the simulator numbers them.
var storeKeys = []string{"x", "y"}

// storeRun is what a run has besides Raft.
type storeRun struct {
	// machines are the state machines, and seen their LastApplied before the current step.
	machines map[raft.NodeID]*course.Machine
	seen     map[raft.NodeID]raft.Index
	// restored is the last index of the snapshot from which a server has its state machine.
	restored map[raft.NodeID]raft.Index
	// snapshotSteps are the steps in which snapshots were taken, by their last index.
	snapshotSteps map[raft.Index]int

	// commands are those of all entries that were ever in a log.
	commands map[raft.EntryID]course.Command
	// committed is the committed log, as a correct store applies it.
	committed []applied
	// serials are the highest ones that have been executed, by session.
	serials map[uint32]uint32

	// writes are the clients' commands, oldest first, and newest those that they wait for.
	writes []*write
	newest map[uint32]*write
	// attempts are the requests, by ID. requests counts them and the reads, like the simulator.
	attempts map[uint64]*attempt
	requests uint64
	// answers are those of the current step.
	answers []answer
}

// applied is a committed entry, with the values after it.
type applied struct {
	id     raft.EntryID
	values map[string]string
	// skipped is the write of which it is a repeated or a late copy.
	skipped *write
}

// write is a command of a client. Steps are counted from 1.
type write struct {
	course.Command
	attempts []*attempt
	// executed is the entry that has executed it, with this result.
	executed raft.EntryID
	result   string
	// answers are the replies that its client has waited for.
	answers []answer
}

// attempt is one request with a write.
type attempt struct {
	*write
	step int
	// term is the term of the leader that got the request.
	term raft.Term
	// entry is the one that Request has appended, if any.
	entry raft.EntryID
	// failed is the call of Fail, if its client has waited for it. ended is set by any answer.
	failed *answer
	ended  bool
}

// answer is a call of Reply or Fail, in a step.
type answer struct {
	id     uint64
	fails  bool
	result string
	step   int
}

func newStoreRun() *storeRun {
	return &storeRun{
		machines: map[raft.NodeID]*course.Machine{}, seen: map[raft.NodeID]raft.Index{}, restored: map[raft.NodeID]raft.Index{},
		snapshotSteps: map[raft.Index]int{}, commands: map[raft.EntryID]course.Command{}, serials: map[uint32]uint32{},
		committed: []applied{{values: map[string]string{}}, {id: raft.EntryID{Index: 1, Term: 1}, values: map[string]string{}}},
		newest:    map[uint32]*write{}, attempts: map[uint64]*attempt{},
	}
}

// answerRecorder is the host of a store, as the judge sees it.
type answerRecorder struct {
	countingHost
	store course.StoreHost
}

// watch returns the host for a server that starts.
func (c *cluster) watch(id raft.NodeID, host course.Host) course.Host {
	storeHost, ok := host.(course.StoreHost)
	if !ok {
		return countingHost{host, c}
	}
	c.store.machines[id], c.store.seen[id], c.store.restored[id] = storeHost.Machine(), 0, 0
	return answerRecorder{countingHost{host, c}, storeHost}
}

func (r answerRecorder) Machine() *course.Machine { return r.store.Machine() }

func (r answerRecorder) Reply(id uint64, result string) {
	r.store.Reply(id, result)
	r.record(answer{id: id, result: result})
}

func (r answerRecorder) Fail(id uint64) {
	r.store.Fail(id)
	r.record(answer{id: id, fails: true})
}

func (r answerRecorder) record(a answer) {
	a.step = len(r.c.moves)
	r.c.store.answers = append(r.c.store.answers, a)
}

// describeStoreMove is describe for the moves that only a store has. It numbers the requests.
func (c *cluster) describeStoreMove(m move) (line, event string, ok bool) {
	if c.store == nil {
		return "", "", false
	}
	line = string(m.verb) + " " + m.node.String()
	switch command := m.command; m.verb {
	case sim.Write:
		c.store.requests++
		line += fmt.Sprintf(" text=%d.%d:%s+=%s", command.Session, command.Serial, command.Key, command.Suffix)
		event = fmt.Sprintf("Request %d on %s: %s", c.store.requests, m.node, describeCommand(command))
		if c.store.find(command) != nil {
			event += ", again"
		}
	case sim.Read:
		c.store.requests++
		line, event = fmt.Sprintf("%s key=%d", line, m.number), fmt.Sprintf("Read of %s on %s", storeKeys[m.number], m.node)
	case apply:
		event = fmt.Sprint("Apply on ", m.node)
	case sim.Compact:
		event = fmt.Sprint("Compact on ", m.node)
	}
	return line, event, event != ""
}

func describeCommand(c course.Command) string {
	return fmt.Sprintf("%s (Session=%d Serial=%d)", c, c.Session, c.Serial)
}

// describeStore continues the description of a server.
func (c *cluster) describeStore(s *course.State) string {
	m := c.store.machines[s.ID]
	text := fmt.Sprintf(" LastApplied=%d Values=%s", m.LastApplied, describeValues(m.Values))
	if s.Snapshot.Last.Index > 0 {
		text += " Snapshot.Last=" + s.Snapshot.Last.String()
	}
	return text
}

func describeValues(values map[string]string) string {
	return strings.TrimPrefix(fmt.Sprintf("%.40q", values), "map")
}

func (r *storeRun) find(command course.Command) *write {
	for _, w := range r.writes {
		if w.Command == command {
			return w
		}
	}
	return nil
}

// awaited reports whether the client has not yet gone on to a later command.
func (r *storeRun) awaited(w *write) bool { return r.newest[w.Session] == w }

// begin records a request.
func (r *storeRun) begin(command course.Command, step int, term raft.Term) *attempt {
	w := r.find(command)
	if w == nil {
		w = &write{Command: command}
		r.writes = append(r.writes, w)
	}
	if newest := r.newest[w.Session]; newest == nil || newest.Serial < w.Serial {
		r.newest[w.Session] = w
	}
	a := &attempt{write: w, step: step, term: term}
	w.attempts, r.attempts[r.requests] = append(w.attempts, a), a
	return a
}

// follow records the commands in a server's log, and applies those that are newly committed.
func (r *storeRun) follow(s *course.State) {
	for _, e := range s.Log {
		if _, known := r.commands[e.ID()]; !known && e.Kind != course.EntryCompacted {
			r.commands[e.ID()], _ = course.Decode(e)
		}
	}
	for i := len(r.committed); i <= int(s.CommitIndex) && i < len(s.Log); i++ {
		next := applied{id: s.Log[i].ID(), values: r.committed[i-1].values}
		switch w := r.find(r.commands[next.id]); {
		case w == nil:
		case w.Serial <= r.serials[w.Session]:
			next.skipped = w
		default:
			r.serials[w.Session], w.executed, w.result = w.Serial, next.id, next.values[w.Key]
			next.values = maps.Clone(next.values)
			next.values[w.Key] = execute(w.Command, w.result)
		}
		r.committed = append(r.committed, next)
	}
}

// execute returns the value of a key after a command. An empty value is the same as none.
func execute(c course.Command, value string) string {
	if c.Delete {
		return ""
	}
	return value + c.Suffix
}

func (r *storeRun) isCommitted(id raft.EntryID) bool {
	return id.Index > 0 && int(id.Index) < len(r.committed) && r.committed[id.Index].id == id
}
