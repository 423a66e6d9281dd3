package sim

import (
	"maps"
	"strings"

	"balsa/raft"
)

// client makes one request after another: it writes or reads a key, at any node, and
// waits for the response. If no response comes, it sends the same request again, perhaps
// to another node: it cannot tell whether the request or the response was lost. After a
// while it gives up.
type client struct {
	w      *world
	number int
	// waitingFor is the request in flight, or nil.
	waitingFor *request
	// seen is the revision at which the client last saw each key.
	seen [maxKeys]raft.Index
}

// request is an operation of a client.
type request struct {
	client *client
	// place is the index of the operation in the history.
	place int
	key   int
	// command is the proposal of a write, the same for each attempt. A read has none.
	command []byte
	// sent counts the attempts, refused those that failed and can never take effect.
	sent, refused int
	open          bool
}

// proposal is a request to write a key, at one node.
type proposal struct {
	request *request
	// id is the entry that the node appended for it.
	id raft.EntryID
}

// read is a request to read a key, at one node.
type read struct {
	request *request
	// floor is the highest index that any server had committed when the read was
	// requested. The read must see everything up to there, which includes all
	// acknowledged writes.
	floor raft.Index
	// asLeader reports whether the node was the leader at that time, so that it did not
	// have to ask another one.
	asLeader bool
	// index is the index that the state machine must reach before the read is served.
	index raft.Index
}

// pause makes a client wait before its next request. Client 0, the simulation itself,
// makes its requests when it needs to.
func (c *client) pause() {
	if c.number == 0 || !c.w.isRandom() {
		return
	}
	c.w.plan(c.w.now+c.w.clientRandom.around(c.w.options.Workload.ThinkTicks), c.ask)
}

func (c *client) ask() {
	w := c.w
	ask, leaderProbability := Action{Verb: Write, client: c.number}, 0.9
	if w.clientRandom.chance(w.options.Workload.Reads) {
		ask.Verb, leaderProbability = Read, 0.3
	}
	n := c.chooseNode(leaderProbability)
	if !n.up {
		c.pause()
		return
	}
	ask.node, ask.key = n.id, w.clientRandom.IntN(w.options.Workload.Keys)
	if ask.Verb == Write {
		ask.padding = w.clientRandom.IntN(w.options.Workload.maxPadding + 1)
		ask.unchanged = w.clientRandom.IntN(3) == 0
		if w.clientRandom.IntN(5) == 0 {
			ask.Verb = Erase
		}
	}
	w.act(ask)
}

// chooseNode picks a member, or with the given probability a node that considers itself
// leader.
func (c *client) chooseNode(leaderProbability float64) *node {
	w := c.w
	n := pick(w.clientRandom, w.members()...)
	if leaders := w.leaders(); len(leaders) > 0 && w.clientRandom.chance(leaderProbability) {
		n = pick(w.clientRandom, leaders...)
	}
	return n
}

// retryLater makes a client that still waits after some time send its request again.
// Sometimes it does not: then a request may be executed after its client has given up.
func (c *client) retryLater(after Time) {
	w, r := c.w, c.waitingFor
	if r == nil || !w.isRandom() {
		return
	}
	sent := r.sent
	w.plan(w.now+after, func() {
		if !r.open || r.sent > sent || w.clientRandom.IntN(8) == 0 {
			return
		}
		if n := c.chooseNode(0.9); n.up {
			w.act(Action{Verb: Retry, node: n.id, client: c.number})
		} else {
			c.retryLater(after)
		}
	})
}

// clientRequest makes a client send a request to a node. Client 0 can have several
// requests in flight.
func (w *world) clientRequest(n *node, a Action) {
	c := &client{w: w}
	if a.client > 0 {
		c = w.clients[a.client-1]
	}
	if (a.Verb == Retry) == (c.waitingFor != nil) { // otherwise nothing happens
		w.moved(a)
	}
	switch {
	case a.Verb == Retry:
		if c.waitingFor != nil {
			w.stats.Clients.Retries++
			w.send(n, c.waitingFor)
		}
	case c.waitingFor != nil: // one request at a time
	case a.Verb == Read:
		w.get(n, c, a.key)
	default:
		for text := range strings.SplitSeq(a.text, ",") {
			w.write(n, c, a.writes(), a.key, append([]byte(text), make([]byte, a.padding)...))
		}
	}
}

// writes returns the kind of write of an action.
func (a Action) writes() OperationKind {
	switch {
	case a.Verb == Erase && a.unchanged:
		return CompareAndDelete
	case a.Verb == Erase:
		return Delete
	case a.unchanged:
		return CompareAndSet
	}
	return Put
}

// write sends a request to set a key to a value that no other request writes, or to
// delete it.
func (w *world) write(n *node, c *client, kind OperationKind, key int, more []byte) *request {
	r := w.request(c, kind, key)
	op, command := &w.history[r.place], command{kind: kind, key: key, client: c.number, serial: r.serial()}
	if kind.compares() {
		op.Expected, command.expected = c.seen[key], c.seen[key]
	}
	if !kind.deletes() {
		op.Value = valueName(r.serial())
	}
	r.command = command.encode(more)
	if w.hand != nil {
		w.hand.record.texts[op.Value] = strings.TrimRight(string(more), "\x00")
	}
	w.send(n, r)
	return r
}

// get sends a request to read a key.
func (w *world) get(n *node, c *client, key int) *request {
	r := w.request(c, Get, key)
	w.send(n, r)
	return r
}

func (w *world) request(c *client, kind OperationKind, key int) *request {
	w.history = append(w.history, Operation{Client: c.number, Kind: kind, Key: keyName(key), Call: w.now, Return: never})
	c.waitingFor = &request{client: c, place: len(w.history) - 1, key: key, open: true}
	return c.waitingFor
}

// serial is the unique number of the request, by which duplicates are recognized.
func (r *request) serial() uint64 { return uint64(r.place) + 1 }

// send sends a request to a node, for the first time or as a retry.
func (w *world) send(n *node, r *request) {
	r.sent++
	w.history[r.place].Node = int(n.id)
	if r.command != nil {
		n.put(input{proposal: &proposal{request: r}})
	} else {
		n.read(r)
	}
	if r.client.number == 0 {
		return
	}
	sent := r.sent
	w.at(w.now+ticks(4*w.options.core.ElectionTicks), func() {
		if r.sent == sent {
			w.close(r, Unknown)
		}
	})
	r.client.retryLater(w.clientRandom.between(1, w.timeout()))
}

// read passes a read to the core.
func (n *node) read(r *request) {
	n.w.reads++
	id := n.w.reads
	n.receive(func() {
		n.tells("asks for read %d", id)
		n.asked[id] = &read{request: r, floor: n.w.oracle.history.Last(), asLeader: n.core.Role() == raft.Leader}
		n.w.oracle.recordRead(n, id)
		n.core.ReadIndex(id)
	})
}

// answer sends a client the result of its request. The response may be lost, except that
// of the simulation itself.
func (n *node) answer(r *request, a reply) {
	w, c := n.w, r.client
	if !r.open {
		return
	}
	if c.number > 0 && n.flag(choiceReplyLost, func() bool { return w.clientRandom.chance(w.faults.responseLoss) }) {
		w.stats.Clients.LostResponses++
		w.note(n, "answers client %d, but the response is lost", c.number)
		return
	}
	if a.outcome == Failed {
		if r.refused++; r.refused == r.sent {
			w.close(r, Failed)
		} else { // another attempt may still take effect
			c.retryLater(ticks(w.options.Workload.ThinkTicks))
		}
		return
	}
	op := &w.history[r.place]
	op.Revision, c.seen[r.key] = a.revision, a.revision
	if op.Kind == Get || op.Kind.deletes() {
		op.Value = valueName(a.value)
	}
	if op.Kind.deletes() && a.outcome == Done {
		c.seen[r.key] = 0
	}
	w.close(r, a.outcome)
}

// close ends an operation if the client still waits for it. A read has no effect, so one
// without a response counts as failed, not as unknown.
func (w *world) close(r *request, outcome Outcome) {
	if !r.open {
		return
	}
	r.open = false
	op := &w.history[r.place]
	if op.Kind == Get && outcome == Unknown {
		outcome = Failed
	}
	op.Outcome = outcome
	if outcome != Unknown {
		op.Return = w.now
	}
	w.stats.Operations[op.Kind][outcome]++
	if c := r.client; c.waitingFor == r {
		c.waitingFor = nil
		c.pause()
	}
}

// propose proposes the proposals at the front of the inbox to the core, and returns the
// rest of the inbox.
func (n *node) propose(inbox []input) []input {
	count := 0
	var commands [][]byte
	var accepted []*proposal
	var noRoom error
	if n.full != nil {
		noRoom = n.full.CheckRoom()
	}
	for ; count < len(inbox) && inbox[count].proposal != nil; count++ {
		p := inbox[count].proposal
		if noRoom != nil && !n.w.history[p.request.place].Kind.deletes() {
			n.w.stats.Clients.NoRoom++
			n.tells("%v", noRoom)
			n.answer(p.request, reply{outcome: Failed})
			continue
		}
		accepted, commands = append(accepted, p), append(commands, p.request.command)
	}
	if len(commands) == 0 {
		return inbox[count:]
	}
	first, err := n.core.Propose(commands...)
	if err != nil {
		n.tells("%v", err)
	}
	for i, p := range accepted {
		if err != nil {
			n.answer(p.request, reply{outcome: Failed})
			continue
		}
		p.id = raft.EntryID{Term: first.Term, Index: first.Index + raft.Index(i)}
		n.proposed[p.id.Index] = append(n.proposed[p.id.Index], p)
	}
	return inbox[count:]
}

// resolve sends the state machine's reply to the proposals that waited for this entry. If
// the term of an entry differs from that of the proposal, another leader has overwritten
// the proposal. Then it serves the reads that waited for this index.
func (n *node) resolve(e raft.Entry, r reply) {
	for _, p := range n.proposed[e.Index] {
		switch {
		case p.id != e.ID():
			n.answer(p.request, reply{outcome: Failed})
		case p.request.open:
			n.w.oracle.checkWriteReply(n, e, r)
			n.answer(p.request, r)
		}
	}
	delete(n.proposed, e.Index)
	n.serveReads()
}

// forgetCovered drops the proposals whose entries are covered by an installed snapshot:
// the node cannot tell whether these entries or others were committed. If the clients
// retry, the state machine can.
func (n *node) forgetCovered(last raft.Index) {
	maps.DeleteFunc(n.proposed, func(i raft.Index, _ []*proposal) bool { return i <= last })
	n.serveReads()
}

// readResults processes the core's answers to reads.
func (n *node) readResults(results []raft.ReadResult) {
	reads := make([]*read, len(results))
	for i, result := range results {
		r := n.asked[result.ID]
		reads[i] = r
		if r == nil {
			continue
		}
		delete(n.asked, result.ID)
		if result.Failed {
			n.tells("read %d failed", result.ID)
			n.answer(r.request, reply{outcome: Failed})
			continue
		}
		n.tells("read %d may be served at index %d", result.ID, result.Index)
		r.index = result.Index
		n.confirmed = append(n.confirmed, r)
	}
	n.serveReads()
	// A run may end at its first violation, and an old value tells more than a low index.
	for i, result := range results {
		n.w.oracle.checkReadAnswer(n, result, reads[i])
	}
}

// serveReads answers the confirmed reads whose index the state machine has reached.
func (n *node) serveReads() {
	if store := storeOf(n); store != nil {
		store.serveReads()
		return
	}
	waiting := n.confirmed[:0]
	for _, r := range n.confirmed {
		if r.index > n.machine.applied.Index {
			waiting = append(waiting, r)
			continue
		}
		found := n.machine.items[r.request.key]
		if r.request.open {
			n.w.oracle.checkReadValue(n, r, found)
		}
		n.answer(r.request, reply{outcome: Done, value: found.value, revision: found.revision()})
	}
	n.confirmed = waiting
}
