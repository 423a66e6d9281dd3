package modelcheck

import (
	"fmt"

	"balsa/raft"
)

// checker explores the states of a scope.
//
// The result of a step depends only on the server and the action. So the checker runs the
// real core once for each such pair, caches the result, and reuses it in every state that
// contains the same server. There are about a thousand times as many states as servers.
type checker struct {
	scope     scope
	limits    [budgets]int
	renamings []renaming

	servers   table[*server]
	messages  table[message]
	histories table[*history]
	// views caches facts about servers that are needed often.
	views []view

	steps    map[stepKey]*outcome
	dead     map[deadKey]bool
	overlaps map[[2]string]bool

	host *host // the host whose core is running
	key  []byte

	// onStep, if set, is called for each step of a core. No step is then taken from the
	// cache.
	onStep func(choice, *outcome)

	// onDuplicate, if set, is called when a new server has the same encoding as a known
	// one. A test checks whether they really behave the same.
	onDuplicate func(serverRef, *server)
}

// message is a message in flight. For a snapshot, it includes the state.
type message struct {
	raft.Message
	snapshot *state
}

func (m message) encode(buf []byte, rename raft.Renaming) []byte {
	buf = appendMessage(buf, m.Message, rename)
	if m.snapshot != nil {
		buf = encodeRecords(buf, m.snapshot.records, rename)
	}
	return buf
}

// Indexes of servers, messages and histories in the checker's tables.
type (
	serverRef  uint32
	messageRef uint32
	historyRef uint32
)

// table assigns a number to each distinct thing, identified by its key. It also stores a
// hash of the thing under each renaming.
type table[T any] struct {
	refs   map[string]uint32
	things []T
	hashes [][]uint64
}

// find returns the number of the thing with the given key, if it exists.
func (t *table[T]) find(key []byte) (ref uint32, known bool) {
	ref, known = t.refs[string(key)]
	return ref, known
}

// add assigns a number to a new thing.
func (t *table[T]) add(key []byte, thing T, renamings []renaming, encode func(buf []byte, rename raft.Renaming) []byte) uint32 {
	if t.refs == nil {
		t.refs = map[string]uint32{}
	}
	ref := uint32(len(t.things))
	t.refs[string(key)] = ref
	t.things = append(t.things, thing)
	hashes := make([]uint64, len(renamings))
	var buf []byte
	for i, r := range renamings {
		buf = encode(buf[:0], r.of)
		hashes[i] = hashOf(buf)
	}
	t.hashes = append(t.hashes, hashes)
	return ref
}

// view contains the facts about a server that are needed often.
type view struct {
	id            raft.NodeID
	term, durable raft.Term
	role          raft.Role
	leader        raft.NodeID
	vote          raft.NodeID // durable
	unfinished    bool
	canCompact    bool
	commit        raft.Index
	// entries is the number of entries in the stored log. lost is the last entry that the
	// server knows its disk has lost.
	entries int
	lost    raft.EntryID
	// match contains the match indexes, on a leader.
	match [maxServers]raft.Index
}

// stepKey identifies an action on a server.
type stepKey struct {
	server   serverRef
	argument uint32 // a message, the number of a command or read, or a change and a peer
	kind     actionKind
	crash    crashPoint
}

// outcome is the result of an action.
type outcome struct {
	possible  bool
	after     serverRef
	sent      []messageRef
	facts     []fact
	violation *violation
	moves     []move
}

// changes reports whether the action had any effect.
func (o *outcome) changes(before serverRef) bool {
	return o.after != before || len(o.sent)+len(o.facts) > 0 || o.violation != nil
}

// deadKey is a message, with its receiver and its sender.
type deadKey struct {
	message  messageRef
	to, from serverRef
}

// newChecker returns a checker for a scope.
func newChecker(scope scope) (*checker, error) {
	if err := scope.validate(); err != nil {
		return nil, err
	}
	c := &checker{
		scope:    scope,
		limits:   scope.limits(),
		steps:    map[stepKey]*outcome{},
		dead:     map[deadKey]bool{},
		overlaps: map[[2]string]bool{},
	}
	c.renamings = renamings(scope.voters, scope.learners, scope.nonMembers)
	if scope.unreduced.symmetry {
		c.renamings = c.renamings[:1]
	}
	return c, nil
}

// run performs an action on a server. Each distinct pair of them runs only once.
func (c *checker) run(ref serverRef, chosen choice) *outcome {
	what := chosen
	if what.kind == actionDeliverCopy {
		what.kind = actionDeliver // the server sees no difference
	}
	key := stepKey{ref, what.argument, what.kind, what.crash}
	if o, known := c.steps[key]; known && c.onStep == nil {
		return o
	}
	o := c.runCore(c.servers.things[ref], what)
	c.steps[key] = o
	if c.onStep != nil {
		c.onStep(chosen, o)
	}
	return o
}

// runCore performs an action on a copy of a server.
func (c *checker) runCore(before *server, what choice) *outcome {
	a := c.action(what)
	after := *before
	after.core, after.log, after.disk.log = before.core.Clone(), before.log.Clone(), before.disk.log.Clone()
	h := &host{checker: c, scope: &c.scope, s: &after, crash: a.crash, commit: before.core.CommitIndex()}
	if before.core.Role() == raft.Leader {
		h.ledTerm = before.core.Term()
	}
	o := &outcome{possible: c.act(h, a)}
	o.moves = h.moves
	if o.violation = h.violation; o.violation == nil && o.possible {
		o.after = c.addServer(&after)
		for _, m := range h.sent {
			o.sent = append(o.sent, c.addMessage(m))
		}
		o.facts = h.facts
	}
	return o
}

// act performs an action. A panic of the core is a violation.
func (c *checker) act(h *host, a action) (possible bool) {
	c.host = h
	defer func() {
		c.host = nil
		if p := recover(); p != nil {
			h.violated("Core", "%s: %v", h.s.id, p)
			possible = true
		}
	}()
	if !h.do(a) {
		return false
	}
	h.settle()
	return a.crash == noCrash || h.crashed
}

func (c *checker) addServer(s *server) serverRef {
	c.key = s.encode(c.key[:0], c.renamings[0].of)
	if ref, known := c.servers.find(c.key); known {
		if c.onDuplicate != nil {
			c.onDuplicate(serverRef(ref), s)
		}
		if c.onStep != nil {
			c.servers.things[ref] = s
		}
		return serverRef(ref)
	}
	c.views = append(c.views, viewOf(s))
	return serverRef(c.servers.add(c.key, s, c.renamings, s.encode))
}

func viewOf(s *server) view {
	v := view{
		id: s.id, term: s.core.Term(), durable: s.disk.hardState.CurrentTerm, vote: s.disk.hardState.VotedFor,
		role: s.core.Role(), leader: s.core.Leader(), commit: s.core.CommitIndex(),
		unfinished: len(s.disk.unfinished) > 0,
		canCompact: s.machine.applied.Index > s.disk.log.Start.Index && len(s.disk.unfinished) == 0,
	}
	status := s.core.Status()
	v.entries, v.lost = int(s.disk.log.Last()-s.disk.log.Start.Index), status.RecoverTo
	if v.role == raft.Leader {
		for _, p := range status.Peers {
			v.match[p.ID-1] = p.MatchIndex
		}
	}
	return v
}

func (c *checker) addMessage(m message) messageRef {
	c.key = m.encode(c.key[:0], c.renamings[0].of)
	if ref, known := c.messages.find(c.key); known {
		return messageRef(ref)
	}
	return messageRef(c.messages.add(c.key, m, c.renamings, m.encode))
}

func (c *checker) addHistory(y *history) historyRef {
	c.key = y.key(c.key[:0])
	if ref, known := c.histories.find(c.key); known {
		return historyRef(ref)
	}
	return historyRef(c.histories.add(c.key, y, c.renamings, y.encode))
}

// bootstrapServers returns the servers in the initial state.
func (c *checker) bootstrapServers() ([]serverRef, error) {
	entry, err := raft.BootstrapEntry(c.scope.bootstrap())
	if err != nil {
		return nil, fmt.Errorf("modelcheck: scope %s: %w", c.scope.name, err)
	}
	var refs []serverRef
	for i := range c.scope.servers() {
		s := &server{id: raft.NodeID(i + 1)}
		if i < c.scope.voters+c.scope.learners {
			s.disk.hardState = raft.BootstrapHardState()
			if err := s.disk.log.Write(&raft.Write{Entries: []raft.Entry{entry}}, nil); err != nil {
				return nil, err
			}
		}
		h := &host{checker: c, scope: &c.scope, s: s}
		c.host = h
		h.restart()
		h.settle()
		if h.violation != nil {
			return nil, fmt.Errorf("modelcheck: scope %s: %s", c.scope.name, h.violation)
		}
		refs = append(refs, c.addServer(s))
	}
	return refs, nil
}
