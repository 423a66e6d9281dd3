package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"balsa/raft"
	"balsa/raft/course"
)

// CourseServer creates the servers of scenarios that name a stage of the course (package
// course). "balsa exercise" and "balsa lab" set it in the programs that contain a student's code.
var CourseServer func(*course.State, course.Host) course.Server

// The stages of the course. Before savingStage, the host saves after every call, and before
// safetyStage, it sets LastLog in each RequestVote.
const savingStage, safetyStage, storeStage, lastStage = 3, 4, 6, 7

// courseVerbs are the actions on a student's server. With them, every write finishes before
// the next call.
var courseVerbs = []Verb{Timeout, Ticks, Write, Read, Crash, Start, Log, Cut, Heal, Deliver, Copy, Lose, shorten, DeliverAll, LoseAll, Stabilize}

func (s Scenario) validateStage() error {
	switch {
	case s.stage == 0:
		return nil
	case s.stage < 0 || s.stage > lastStage || !s.ByHand || s.nodes < 3 || s.Servers != s.nodes:
		return fmt.Errorf("sim: stage=%d: must be 1 to %d, with by-hand, at least 3 nodes and no others", s.stage, lastStage)
	case CourseServer == nil:
		return errors.New(`sim: this run needs your own server: open it with "balsa lab --exercise your-raft", or your-store from stage 6 on`)
	}
	return nil
}

// student makes a student's server look like a core. It owns the timers, and derives the
// events of a core from the changes of the server's state. student_host.go has the other side.
type student struct {
	n       *node
	cfg     raft.Config
	state   course.State
	server  course.Server
	members raft.IndexedConfiguration
	peers   []raft.NodeID
	// store is set from storeStage on.
	store *storeHost

	// leader sent the latest AppendEntries of this term.
	leader raft.NodeID
	// Figure 2 says that commitIndex and matchIndex increase monotonically. A server that lets a
	// late message lower them loses no data here, so the oracle sees their highest values.
	commit raft.Index
	match  map[raft.NodeID]raft.Index

	// saved is the persistent state at the last Save, and written that of the last Write. The
	// oracle takes the written log for the server's log.
	saved, written             persistent
	writes                     raft.WriteID
	durable, applying, applied raft.Index

	elapsed, timeout int
	// reads are the reads that the server was given: true while they wait for an answer.
	reads map[uint64]bool
	// sent are the messages of the current call.
	sent []raft.Message
	out  raft.Output
	// misuse is why the host has stopped the server or reported a violation, as far as the judge needs to know.
	misuse misuse
}

// misuse lets the course's judge choose its advice without reading the text of a violation. The judge declares an
// identical type, so that neither has to be exported.
type misuse = struct {
	// UnsavedEntry is an entry that the server has acknowledged or committed before it has saved it, or 0.
	UnsavedEntry raft.Index
	// MisplacedEntry means that an AppendEntries has an entry whose index does not follow from Prev.
	MisplacedEntry bool
	// IgnoredCommand means that Propose has returned without appending its command.
	IgnoredCommand bool
	// UncommittedSnapshot means that the last entry of a saved snapshot is not committed, and UnsavedSnapshot that
	// a call has returned without saving a new snapshot.
	UncommittedSnapshot, UnsavedSnapshot bool
}

// Misuse is for the course's judge, which finds this method on the host.
func (s *student) Misuse() misuse { return s.misuse }

func newStudent(n *node, cfg raft.Config) *student {
	stored := persistent{n.disk.hardState, append([]raft.Entry{{}}, entriesOf(&n.disk.log)...)}
	s := &student{
		n: n, cfg: cfg, members: n.disk.log.InForce(),
		saved: stored, written: stored, durable: stored.last(), reads: map[uint64]bool{},
	}
	s.peers = slices.DeleteFunc(s.members.Configuration.Voters(), func(id raft.NodeID) bool { return id == n.id })
	s.state = course.State{
		ID: n.id, Peers: slices.Clone(s.peers), CurrentTerm: stored.CurrentTerm, VotedFor: stored.VotedFor, Log: slices.Clone(stored.log),
		NextIndex: map[raft.NodeID]raft.Index{}, MatchIndex: map[raft.NodeID]raft.Index{},
	}
	s.ResetElectionTimer()
	return s
}

// start creates the server.
func (s *student) start() error {
	return s.try(func() {
		s.server = CourseServer(&s.state, s.host())
		now, stored := &s.state, s.written
		if now.CurrentTerm != stored.CurrentTerm || now.VotedFor != stored.VotedFor || now.Role != raft.Follower ||
			len(now.Log) != len(stored.log) || commonEntries(now.Log, stored.log) != stored.last() {
			panic("New must not change CurrentTerm, VotedFor, Log or Role, which the host has restored")
		}
	})
}

// try runs the student's code. The error is its panic, or a misuse of its State or Host.
func (s *student) try(do func()) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	do()
	s.checkState()
	return nil
}

// call calls a method of the server, and reports what it has done. received is its message,
// if any.
func (s *student) call(received raft.Message, do func()) {
	before := s.state
	err := s.try(func() {
		if do(); s.n.w.options.stage < savingStage {
			s.Save()
		}
	})
	if err != nil {
		panic(brokenInvariant + err.Error())
	}
	s.reportRole(before, received)
	s.reportWrite()
	if log := s.state.Log; len(log) > max(len(before.Log), len(s.written.log)) { // without saving it
		s.trace(raft.Event{Kind: raft.EventAppended, Entry: log[len(before.Log)].ID(), Last: log[len(log)-1].Index})
	}
	s.reportCommit()
	s.reportMessages(received)
	if s.store != nil {
		s.store.report(before)
	}
	if s.state.Role == raft.Leader {
		for _, id := range s.peers {
			s.match[id] = max(s.match[id], s.state.MatchIndex[id])
		}
	}
}

func (s *student) trace(e raft.Event) {
	e.Node, e.Term, e.Role, e.Leader = s.n.id, s.state.CurrentTerm, s.state.Role, s.leader
	s.cfg.Trace(e)
}

func (s *student) reportRole(before course.State, received raft.Message) {
	now := &s.state
	if now.Role != before.Role || now.CurrentTerm != before.CurrentTerm {
		s.leader, s.match = raft.None, map[raft.NodeID]raft.Index{}
		if now.Role == raft.Leader {
			s.leader = now.ID
		}
		if now.Role == raft.Leader || before.Role == raft.Leader {
			s.elapsed = 0 // it counts for the other timer now
		}
		s.trace(raft.Event{Kind: raft.EventRole})
		for _, id := range slices.Sorted(maps.Keys(s.reads)) {
			s.endRead(raft.ReadResult{ID: id, Failed: true})
		}
	}
	if _, ok := received.Body.(*raft.AppendEntries); ok && received.Term == now.CurrentTerm && now.Role == raft.Follower {
		s.leader = received.From
	}
	if now.VotedFor != raft.None && (now.VotedFor != before.VotedFor || now.CurrentTerm != before.CurrentTerm) {
		s.trace(raft.Event{Kind: raft.EventVote, Peer: now.VotedFor})
		if now.VotedFor == now.ID && now.Role == raft.Candidate { // the oracle counts the votes in messages
			s.sent = append(s.sent, raft.Message{From: now.ID, To: now.ID, Term: now.CurrentTerm, Body: &raft.RequestVoteReply{Granted: true}})
		}
	}
}

// reportWrite turns what the server has saved into a write.
func (s *student) reportWrite() {
	old, now := s.written, s.saved
	kept := commonEntries(old.log, now.log)
	if now.HardState == old.HardState && kept == old.last() && kept == now.last() {
		return
	}
	if s.out.Write == nil { // a turn with several calls only proposes, so its write only grows
		s.writes++
		s.out.Write = &raft.Write{ID: s.writes}
	}
	w := s.out.Write
	if kept < old.last() {
		s.trace(raft.Event{Kind: raft.EventTruncated, Entry: raft.EntryID{Index: kept + 1}, Last: old.last()})
		w.TruncateFrom, s.durable = kept+1, min(s.durable, kept)
	}
	if kept < now.last() {
		s.trace(raft.Event{Kind: raft.EventAppended, Entry: now.log[kept+1].ID(), Last: now.last()})
	}
	w.HardState, w.Entries, w.Marker = now.HardState, append(w.Entries, now.log[kept+1:]...), now.log[now.last()].ID()
	s.written = now
}

func (s *student) reportCommit() {
	if i := s.state.CommitIndex; i > s.commit && s.checkSaved("commits", i, "") {
		s.commit = i
		s.trace(raft.Event{Kind: raft.EventCommitted, Last: i})
	}
}

func (s *student) reportMessages(received raft.Message) {
	// The order of the receivers must not matter to the run: it may be that of a map.
	slices.SortStableFunc(s.sent, func(a, b raft.Message) int { return int(a.To) - int(b.To) })
	for _, m := range s.sent {
		if reply, ok := m.Body.(*raft.AppendEntriesReply); ok && reply.Success {
			s.checkSaved("acknowledges", reply.MatchIndex, unstoredEntry)
		}
		if request, ok := m.Body.(*raft.RequestVote); ok && s.n.w.options.stage < safetyStage {
			request.LastLog = s.state.Log[len(s.state.Log)-1].ID()
		}
		s.trace(raft.Event{Kind: raft.EventSent, Message: m})
	}
	s.out.SendAfterWrite, s.sent = append(s.out.SendAfterWrite, s.sent...), nil
	if received.Body != nil && received.Term < s.state.CurrentTerm && len(s.out.SendAfterWrite) == 0 {
		s.trace(raft.Event{Kind: raft.EventIgnored, Message: received, Cause: "its term is over"})
	}
	if request, ok := received.Body.(*raft.AppendEntries); ok && received.Term == s.state.CurrentTerm {
		if term, known := s.TermAt(request.Prev.Index); (!known || term != request.Prev.Term) && slices.ContainsFunc(s.out.SendAfterWrite, isRejection) {
			s.trace(raft.Event{Kind: raft.EventRejected, Entry: request.Prev})
		}
	}
}

func isRejection(m raft.Message) bool {
	reply, ok := m.Body.(*raft.AppendEntriesReply)
	return ok && !reply.Success
}

// checkSaved checks that the server has saved those entries up to an index that it has.
func (s *student) checkSaved(does string, i raft.Index, harm string) bool {
	saved := commonEntries(s.state.Log, s.saved.log)
	if min(i, raft.Index(len(s.state.Log)-1)) <= saved {
		return true
	}
	if len(s.n.w.violations) == 0 { // the judge explains only the first
		s.misuse.UnsavedEntry = saved + 1
	}
	report := s.n.w.oracle.harms(durability, harm, subject{}, 0)
	report("Durability", "%s %s entry %d, but has not saved it", s.n.id, does, saved+1)
	return false
}

func (s *student) Step(m raft.Message) {
	s.trace(raft.Event{Kind: raft.EventReceived, Message: m})
	if m.From != m.To {
		s.call(m, func() { s.server.Receive(raft.Message{From: m.From, To: m.To, Term: m.Term, Body: s.arriving(m.Body)}) })
	}
}

func (s *student) Tick() {
	switch s.elapsed++; {
	case s.state.Role != raft.Leader && s.elapsed >= s.timeout:
		s.timeOut()
	case s.state.Role == raft.Leader && s.elapsed >= s.cfg.HeartbeatTicks:
		s.elapsed = 0
		s.call(raft.Message{}, func() { s.server.HeartbeatTimeout() })
	}
}

// timeOut lets the election timer run out.
func (s *student) timeOut() {
	if s.state.Role != raft.Leader {
		s.ResetElectionTimer()
		s.call(raft.Message{}, func() { s.server.ElectionTimeout() })
	}
}

func (s *student) Propose(commands ...[]byte) (first raft.EntryID, err error) {
	if s.state.Role != raft.Leader {
		return first, &raft.NotLeaderError{Leader: s.leader}
	}
	for i, command := range commands {
		s.call(raft.Message{}, func() {
			s.server.Propose(slices.Clone(command))
			if id := s.proposed(command); i == 0 {
				first = id
			}
		})
	}
	return first, nil
}

func (s *student) ReadIndex(id uint64) {
	s.reads[id] = true
	if s.state.Role != raft.Leader {
		s.endRead(raft.ReadResult{ID: id, Failed: true})
		return
	}
	s.call(raft.Message{}, func() { s.server.Read(id) })
}

func (s *student) endRead(r raft.ReadResult) {
	if s.reads[r.ID] {
		s.reads[r.ID] = false
		s.out.Reads = append(s.out.Reads, r)
	}
}

func (s *student) TakeOutput() raft.Output {
	out := s.out
	s.out = raft.Output{}
	if out.Write != nil {
		s.trace(raft.Event{Kind: raft.EventWrite, Write: out.Write})
	}
	if last := min(s.commit, s.durable); s.store == nil && s.applying == s.applied && last > s.applied {
		out.Apply = raft.Apply{First: s.applied + 1, Last: last, Entries: s.written.log[s.applied+1 : last+1]}
		s.applying = last
	}
	return out
}

func (s *student) Written(raft.WriteID) {
	s.durable = s.written.last()
	s.trace(raft.Event{Kind: raft.EventDurable, Last: s.durable})
}

func (s *student) Status() raft.Status {
	status := raft.Status{
		ID: s.n.id, Role: s.state.Role, CurrentTerm: s.state.CurrentTerm, VotedFor: s.state.VotedFor, Leader: s.leader,
		CommitIndex: s.commit, LastApplied: s.applied, FirstIndex: 1, LastIndex: s.written.last(), DurableIndex: s.durable,
		Configuration: s.members.Configuration, ConfigurationIndex: s.members.Index,
	}
	if s.store != nil {
		status.LastApplied = min(s.store.machine.LastApplied, s.commit)
	}
	if s.state.Role != raft.Leader {
		return status
	}
	for _, id := range s.peers {
		match := s.match[id]
		if int(match) < len(s.state.Log) { // a leader may send entries before it saves them
			match = min(match, s.written.last())
		}
		status.Peers = append(status.Peers, raft.PeerStatus{ID: id, MatchIndex: match, NextIndex: s.state.NextIndex[id]})
	}
	return status
}

func (s *student) TermAt(i raft.Index) (raft.Term, bool) {
	if i > s.written.last() {
		return 0, false
	}
	return s.written.log[i].Term, true
}

func (s *student) Applied(i raft.Index)      { s.applied = i }
func (s *student) Role() raft.Role           { return s.state.Role }
func (s *student) Leader() raft.NodeID       { return s.leader }
func (s *student) Term() raft.Term           { return s.state.CurrentTerm }
func (s *student) CommitIndex() raft.Index   { return s.commit }
func (s *student) ElectionTicks() (int, int) { return s.elapsed, s.timeout }
