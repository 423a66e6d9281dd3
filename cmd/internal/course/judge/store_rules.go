package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"balsa/raft"
	"balsa/raft/sim"
)

var (
	proposes = &rule{7, "Request puts its command into the log, unchanged: it calls Propose with the encoded " +
		"command."}
	applies = &rule{7, "Apply goes through the entries after LastApplied, up to CommitIndex, and moves " +
		"LastApplied along. Entries without a command count, too."}
	appliesInOrder = &rule{7, "Every server applies the committed entries, and no others, " +
		"each once and in order."}
	executesOnce = &rule{7, "When it applies a command, every server compares its Serial with the highest one that " +
		"it has executed for the session. Only a command with a higher Serial is executed."}
	matchesEntry = &rule{7, "Reply only when the command is committed and applied. Remember the index and the term " +
		"of its entry: another leader may put another entry at that index."}
	returnsResult = &rule{7, "The result of a command is the value that its key had before the command."}
	repeatsResult = &rule{7, "Every server records the result of the last command of each session. A retry is not " +
		"executed, but gets a Reply with that result."}
	failsSurely = &rule{7, "Fail a request only when a committed entry rules out its own. Another server may have " +
		"the entry and commit it, even if you have stepped down or your copy was overwritten."}
	answersClients = &rule{7, "A leader replies to a request when it applies the request's entry. That includes a " +
		"retry, which gets the recorded result under its own id. Several requests can be open at once, so remember " +
		"each until its entry is applied."}
	linearizable = &rule{7, "Each write and each read must appear to take effect at one moment between its first " +
		"request and its answer."}

	executes = &rule{7, "Values has the effects of the commands up to LastApplied, " +
		"each once and in order. A command takes effect if its Serial is higher than all earlier ones of its own " +
		"session. It then deletes its Key, or appends its Suffix to the value."}
	keepsValues = &rule{9, "Compact puts all of Values into Snapshot.Data, and Apply " +
		"replaces Values by them, so that no old key remains. The check cannot read Data, so the mistake may be in " +
		"either method."}

	compacts = &rule{9, "Compact saves a Snapshot of the state machine as it is. Its Last is the entry at " +
		"LastApplied, which can be behind CommitIndex."}
	savesSnapshot = &rule{9, "If a method changes Snapshot, call Save after the change. Only Save compacts the log."}
	snapshotGrows = &rule{9, "Never replace Snapshot by an older one: the entries in between are compacted. A " +
		"message can be late, and Compact can come before Apply has restored a newer snapshot."}
	restores = &rule{9, "If Snapshot.Last.Index is beyond LastApplied, and only then, Apply replaces the whole " +
		"state machine by Snapshot.Data, and sets LastApplied to that index. No old key remains."}
	keepsSessions = &rule{9, "A snapshot contains the sessions, each with its Serial and its result, and Apply " +
		"restores them. (With JSON, Go omits fields whose names begin in lower case, and Python turns the int keys " +
		"of a dict into strings.)"}
	coveredUnknown = &rule{9, "A snapshot does not tell which entries it covers. Forget the requests that wait for " +
		"these indexes, without an answer: a retry gets the result from its session."}
	keepsSuffix = &rule{9, "If the log has the snapshot's last entry, with the same index and term, the entries " +
		"after it stay. The leader may have counted them."}
	discardsLog = &rule{9, "If the log has another term at the snapshot's last index, a follower that installs " +
		"the snapshot discards its whole log."}
	installs = &rule{9, "A follower replies to InstallSnapshot with Success and the snapshot's Last.Index as " +
		"MatchIndex, once it has saved the snapshot or has the entries. The rest of its log may be wrong."}
	sendsSnapshot = &rule{9, "If NextIndex is Snapshot.Last.Index or less, a leader sends InstallSnapshot, again " +
		"and again until it gets a reply. The follower installs it if it needs to, and in any case replies with " +
		"Success, and with Last.Index as MatchIndex. The leader then raises NextIndex."}
	hearsSnapshot = &rule{9, "An InstallSnapshot of the current term comes from the leader. As for an " +
		"AppendEntries, become a follower, and call ResetElectionTimer."}
)

// checkStore follows a step of a store, and checks it.
func (s step) checkStore() *failure {
	r := s.c.store
	if r == nil || s.move.verb == sim.Crash {
		return nil
	}
	if s.move.verb == sim.Start {
		s.now = s.c.states[s.move.node]
		s.before = *s.now
	}
	if s.now == nil {
		return nil
	}
	answers := r.answers
	r.answers = nil
	r.follow(s.now)
	return cmp.Or(s.checkRequest(), s.checkInstall(), s.checkSnapshot(), s.checkMachine(), s.checkAnswers(answers))
}

func (s step) checkRequest() *failure {
	if s.move.verb != sim.Write {
		return nil
	}
	a, appended := s.c.store.begin(s.move.command, len(s.c.moves), s.before.CurrentTerm), s.now.Log[min(len(s.before.Log), len(s.now.Log)):]
	for _, e := range appended {
		if s.c.store.commands[e.ID()] == a.Command {
			a.entry = e.ID()
			return nil
		}
	}
	if len(appended) > 0 {
		return s.here(proposes.broken("%s appends entry %d, which does not contain the command", s.now.ID, appended[0].Index), changes(lastEntry))
	}
	return nil
}

// checkInstall checks the receipt of a snapshot. One of an earlier term may be installed, because
// it is committed whoever has sent it.
func (s step) checkInstall() *failure {
	m, ok := s.received.Body.(*raft.InstallSnapshot)
	if !ok {
		return nil
	}
	before, now, last := &s.before, s.now, m.Snapshot.Last
	reply, wrongMatch := s.acknowledgement(), changes(sends)
	if reply != nil && reply.MatchIndex != last.Index {
		wrongMatch.field = "MatchIndex"
	}
	switch {
	case s.received.Term < before.CurrentTerm && now.Role != before.Role:
		return s.stepsDownForOldTerm()
	case s.received.Term == now.CurrentTerm && now.Role != raft.Follower:
		return hearsSnapshot.broken("%s hears from the leader of term %d, and is a %s", now.ID, now.CurrentTerm, now.Role)
	case s.received.Term == now.CurrentTerm && before.Role != raft.Leader && s.resets == 0:
		return hearsSnapshot.broken("%s hears from the leader of term %d, and does not reset its election timer", now.ID, now.CurrentTerm)
	case now.Snapshot.Last.Index < before.Snapshot.Last.Index:
		return nil // see checkSnapshot
	case holds(before.Log, last) && len(now.Log) < len(before.Log):
		removed := before.Log[len(now.Log)].ID()
		f := keepsSuffix.broken("%s has the snapshot's last entry %s, but removes its entry %s", now.ID, last, removed)
		return s.here(f, changes(hasEntry(removed)))
	case !holds(now.Log, now.Snapshot.Last) && int(last.Index) < len(now.Log):
		return s.here(discardsLog.broken("%s saves a snapshot up to %s, but keeps its own entry %s", now.ID, last, now.Log[last.Index].ID()), changes(snapshotLast))
	case reply == nil || reply.MatchIndex == 0:
	case reply.MatchIndex == last.Index && int(last.Index) < len(now.Log) && !holds(now.Log, last):
		return s.here(discardsLog.broken("%s reports Success for a snapshot up to %s, but keeps its own entry %s", now.ID, last, now.Log[last.Index].ID()), blame{})
	case reply.MatchIndex > lastOf(now).Index:
		return s.here(installs.broken("%s reports MatchIndex=%d, but its log ends with %s", now.ID, reply.MatchIndex, lastOf(now)), wrongMatch)
	case s.c.leads(s.received.From) && s.c.states[s.received.From].CurrentTerm == now.CurrentTerm:
		if equal := common(now.Log, s.c.states[s.received.From].Log); reply.MatchIndex > equal {
			return s.here(installs.broken("%s reports MatchIndex=%d, but its log equals the leader's only up to entry %d", now.ID, reply.MatchIndex, equal), wrongMatch)
		}
	}
	return nil
}

func (s step) checkSnapshot() *failure {
	r, id := s.c.store, s.now.ID
	before, now, applied := s.before.Snapshot.Last.Index, s.now.Snapshot.Last.Index, r.machines[id].LastApplied
	if _, known := r.snapshotSteps[now]; !known && now > 0 {
		r.snapshotSteps[now] = len(s.c.moves)
	}
	switch {
	case now < before:
		return s.here(snapshotGrows.broken("%s replaces its snapshot up to entry %d by one up to entry %d", id, before, now), changes(snapshotLast))
	case s.move.verb != sim.Compact || now == max(before, applied):
		return nil
	case now == before:
		f := compacts.broken("%s has applied entry %d, but saves no snapshot", id, applied)
		return s.here(f, changes(snapshotLast))
	}
	return s.here(compacts.broken("%s saves a snapshot up to entry %d, but its LastApplied is %d", id, now, applied), miswrites(snapshotLast))
}

func (s step) checkMachine() *failure {
	r, id := s.c.store, s.now.ID
	m, snapshot := r.machines[id], s.now.Snapshot.Last.Index
	from, to := r.seen[id], m.LastApplied
	r.seen[id] = to
	// The entries after from were compacted before this step, or have come as a snapshot.
	restoring := max(from, 1) < snapshot && (from < s.before.Snapshot.Last.Index || s.move.kind == installSnapshot)
	broken := appliesInOrder
	if restoring || to < from && snapshot > 0 {
		broken = restores
	}
	switch {
	case to < from:
		return s.here(broken.broken("%s moves LastApplied back from %d to %d", id, from, to), changes(lastApplied))
	case int(to) >= len(r.committed):
		return s.here(appliesInOrder.broken("%s has LastApplied=%d, but only the entries up to %d are known to be committed", id, to, len(r.committed)-1), changes(lastApplied))
	case s.move.verb == apply && to == from && from < s.before.CommitIndex:
		if !restoring {
			broken = applies
		}
		return broken.broken("%s has CommitIndex=%d, but leaves LastApplied at %d", id, s.now.CommitIndex, to)
	case restoring && to > from:
		from, r.restored[id] = min(snapshot, to), snapshot
	}
	want := r.committed[to].values
	for _, key := range slices.Concat(storeKeys, slices.Sorted(maps.Keys(m.Values))) {
		if m.Values[key] == want[key] {
			continue
		}
		detail := fmt.Sprintf("%s has %.40q for the key %.40q after entry %d, but the log gives %q", id, m.Values[key], key, to, want[key])
		for _, e := range r.committed[from+1 : to+1] {
			if w := e.skipped; w != nil && w.Key == key {
				f := s.skippedCopy(e, detail)
				f.twice = w.executed.Index > 0 && m.Values[key] == r.withoutSessions(key, from, to)
				return f
			}
		}
		switch {
		case restoring:
			broken, detail = keepsValues, detail+s.origin(snapshot)
		case s.move.kind == installSnapshot || 0 < snapshot && snapshot < from &&
			m.Values[key] == r.committed[snapshot].values[key] && r.committed[from].values[key] == want[key]:
			broken = restores // it has gone back to a snapshot
		default:
			broken = executes
		}
		return s.here(broken.broken("%s", detail), changes(valueOf(key), values))
	}
	return nil
}

// skippedCopy explains wrong values after an entry that must have no effect.
func (s step) skippedCopy(e applied, detail string) *failure {
	w := e.skipped
	if w.executed.Index == 0 || w.Serial < s.c.store.serialAt(w.Session, e.id.Index) {
		detail += fmt.Sprintf(". Entry %d is a late copy of %s, after a higher Serial", e.id.Index, describeCommand(w.Command))
	} else {
		detail += fmt.Sprintf(". Entry %d repeats %s of entry %d", e.id.Index, describeCommand(w.Command), w.executed.Index)
	}
	f := s.aboutSession(w, executesOnce, detail)
	// The comparison is certain to be wrong only if the server has just seen the higher Serial.
	// Otherwise the session may not have been recorded, or may have been lost.
	if serial := s.c.store.serialAt(w.Session, e.id.Index); f.rule == executesOnce && serial > max(w.Serial, s.c.store.serialAt(w.Session, e.id.Index-2)) {
		return s.here(f, misjudges("Serial"))
	}
	return f
}

// withoutSessions returns the value of a key if all commands in the entries after from, up to to, are executed.
func (r *storeRun) withoutSessions(key string, from, to raft.Index) string {
	value := r.committed[from].values[key]
	for _, e := range r.committed[from+1 : to+1] {
		if c := r.commands[e.id]; c.Key == key {
			value = execute(c, value)
		}
	}
	return value
}

// serialAt returns the highest Serial of a session that the entries up to an index have executed.
func (r *storeRun) serialAt(session uint32, index raft.Index) (serial uint32) {
	for _, w := range r.writes {
		if w.Session == session && w.executed.Index > 0 && w.executed.Index <= index {
			serial = max(serial, w.Serial)
		}
	}
	return serial
}

// aboutSession blames the snapshot instead of a rule, if the server must know a write from there.
func (s step) aboutSession(w *write, broken *rule, detail string) *failure {
	r := s.c.store
	restored := r.restored[s.now.ID]
	if r.serialAt(w.Session, restored) < w.Serial {
		return broken.broken("%s", detail)
	}
	return keepsSessions.broken("%s%s", detail, s.origin(restored))
}

// origin is a sentence about the snapshot from which a server has its state.
func (s step) origin(last raft.Index) string {
	return fmt.Sprintf(". %s depends on the snapshot up to entry %d, from step %d", s.now.ID, last, s.c.store.snapshotSteps[last])
}

func (s step) checkAnswers(answers []answer) *failure {
	r := s.c.store
	for _, given := range answers {
		a := r.attempts[given.id]
		if a.ended = true; !r.awaited(a.write) {
			continue
		}
		if given.fails {
			a.failed = &given
		} else {
			a.answers = append(a.answers, given)
		}
		if f := s.checkAnswer(a, given); f != nil {
			if f.rule == keepsSessions {
				return f
			}
			return s.here(f, s.c.blameAnswer(f.rule, given))
		}
	}
	// A server may be right to fail a request that seems open. So wait until it is proved wrong.
	for _, w := range r.writes {
		for _, a := range w.attempts {
			if a.failed != nil && a.entry.Index > 0 && a.entry == w.executed {
				f := failsSurely.broken("Request %d has failed in step %d, but its entry %s is now committed, and %s takes effect", a.failed.id, a.failed.step, a.entry, w.Command)
				return f.at(a.failed.step, s.c.blameAnswer(failsSurely, *a.failed))
			}
		}
	}
	return nil
}

func (s step) checkAnswer(a *attempt, given answer) *failure {
	r, id := s.c.store, s.now.ID
	does := fmt.Sprintf("%s answers request %d with %.40q", id, given.id, given.result)
	if given.fails {
		does = fmt.Sprintf("%s fails request %d", id, given.id)
	}
	own, covered := r.isCommitted(a.entry), a.entry.Index > 0 && a.entry.Index <= r.restored[id]
	switch {
	case given.fails && !own, !given.fails && a.executed.Index > 0 && given.result == a.result:
		return nil
	case covered && given.fails:
		return coveredUnknown.broken("%s, although its entry %s is committed, and is in the snapshot", does, a.entry)
	case covered:
		return coveredUnknown.broken("%s, although it has only a snapshot in place of entry %d", does, a.entry.Index)
	case given.fails && (a.entry == a.executed || a.entry.Index > r.machines[id].LastApplied):
		return failsSurely.broken("%s, although its entry %s is committed", does, a.entry)
	case given.fails:
		return repeatsResult.broken("%s, a retry of the command that entry %d has executed", does, a.executed.Index)
	case !own && a.entry.Index > 0 && int(a.entry.Index) < len(r.committed):
		return matchesEntry.broken("%s, but its entry was %s, and the committed one is %s", does, a.entry, r.committed[a.entry.Index].id)
	case a.executed.Index == 0:
		return matchesEntry.broken("%s, but no leader has committed its command %s", does, a.Command)
	case a.entry == a.executed:
		return returnsResult.broken("%s, but the result of %s is %q", does, a.Command, a.result)
	}
	return s.aboutSession(a.write, repeatsResult, fmt.Sprintf("%s, but entry %d has executed this command, with the result %q", does, a.executed.Index, a.result))
}

// adviseOnFailing notes a server that leaves a client waiting, although it knows the outcome.
func (c *cluster) adviseOnFailing(id uint64) {
	if a := c.store.attempts[id]; c.failure == nil && !a.ended {
		c.advice = append(c.advice, "A request whose entry was replaced gets no answer, so its client waits for a timeout. That is safe, but Apply can call Fail when it finds another term at that index.")
	}
}
