package mutants

// sessionMutants break retries: a retried request takes effect twice or not at all, or
// gets a different response (thesis 6.3). The first ones change the state machine of the
// simulator, which shows the consequences; the others change the key-value store.
var sessionMutants = []Mutant{
	{
		Name: "retry-executed-again", Rule: "session.dedupe", Source: "thesis 6.3",
		File:     "raft/sim/machine.go",
		Old:      `	if c.serial <= last.serial { //`,
		New:      `	if c.serial < last.serial { //`,
		Why:      "A retried request is executed again and can overwrite what other clients have written in the meantime.",
		KilledBy: simulated("Exactly Once", 10, "any"),
	},
	{
		Name: "retry-loses-original-result", Rule: "session.dedupe", Source: "thesis 6.3",
		File:     "raft/sim/machine.go",
		Old:      `		return last.reply`,
		New:      `		return reply{outcome: Done, revision: i}`,
		Why:      "A retried request always gets a success response, even if the original comparison failed.",
		KilledBy: simulated("Exactly Once", 10, "any"),
	},
	{
		Name: "snapshot-lacks-sessions", Rule: "session.dedupe",
		File: "raft/sim/machine.go",
		Old:  `	m.state = s.clone()`,
		New: `	m.state = s.clone()
	m.sessions = map[int]session{}`,
		Why:      "Snapshots do not contain the sessions, so a server that installs one executes retries that the others recognize.",
		KilledBy: simulated("State Machine Safety|Exactly Once", 10, "any"),
	},
	{
		Name: "session-survives-lost-effect", Rule: "session.dedupe", Source: "thesis 6.3",
		File:     "raft/sim/machine.go",
		Old:      `slices.Clone(s.items), maps.Clone(s.sessions)`,
		New:      `slices.Clone(s.items), s.sessions`,
		Also:     &Edit{Old: `	"maps"` + "\n", New: ``},
		Why:      "After a crash, a session still lists a request whose effect was lost, so the request is skipped when the log is applied again.",
		KilledBy: simulated("Exactly Once|State Machine Safety", 10, "any"),
	},
	{
		Name: "store-executes-retries", Rule: "session.dedupe", Source: "thesis 6.3",
		File:     "kv/session.go",
		Old:      `	case c.request.Serial == last.serial: //`,
		New:      `	case c.request.Serial == 0: //`,
		Why:      "The key-value store executes retried requests again, so a retried compare-and-set fails because of its own first execution.",
		KilledBy: tested("kv", "TestRetryReturnsOriginalResult", "FAIL"),
	},
	{
		Name: "store-executes-retried-transactions", Rule: "session.dedupe", Source: "etcd-io/etcd#18424",
		File:     "kv/apply.go",
		Old:      `	case c.request != (RequestID{}):`,
		New:      `	case c.request != (RequestID{}) && c.kind != commandTransaction:`,
		Why:      "A retried transaction is carried out again, so its comparisons fail because of its own first copy, and the client is told that nothing was written.",
		KilledBy: tested("kv", "TestRetriedTransactionReturnsOriginalResult", "outcomes are"),
	},
	{
		Name: "failed-comparison-not-recorded", Rule: "session.dedupe", Source: "thesis 6.3",
		File: "kv/session.go",
		Old:  `	last.serial, last.checksum, last.answer =`,
		New: `	if o.code == outcomeConflict {
		return nil
	}
	last.serial, last.checksum, last.answer =`,
		Why:      "The store does not record failed comparisons, so a retried compare-and-set can succeed after its client was told that it failed.",
		KilledBy: tested("kv", "TestRetryReturnsOriginalResult", "FAIL"),
	},
	{
		Name: "expired-session-accepted", Rule: "session.dedupe", Source: "thesis 6.3",
		File:     "kv/session.go",
		Old:      `		o.code = outcomeSessionNotFound //`,
		New:      `		return s.applyWrite(batch, e.Index, c, o) //`,
		Why:      "The store executes requests of an expired session, so it can execute a retry a second time.",
		KilledBy: tested("kv", "TestRequestWithoutSessionHasNoEffect", "FAIL"),
	},
	{
		Name: "old-sessions-kept-after-snapshot", Rule: "session.dedupe",
		File:     "kv/install.go",
		Old:      `	s.forgetSessions() //`,
		New:      `	//`,
		Why:      "After installing a snapshot, a node keeps using its old sessions, so it executes retries that the others recognize.",
		KilledBy: tested("kv", "TestSnapshotContainsSessions", "FAIL"),
	},
	{
		Name: "sessions-expire-by-wall-clock", Rule: "session.expire", Source: "thesis 6.3",
		File:     "kv/session.go",
		Old:      `	all.clock += elapsed`,
		New:      `	all.clock = milliseconds(time.Now().UnixMilli())`,
		Why:      "Sessions expire by the wall clock of each node, so the states of the nodes diverge.",
		KilledBy: tested("kv", "TestSessionExpiresByReplicatedClock", "FAIL"),
	},
	{
		Name: "session-time-counted-twice", Rule: "session.expire", Source: "thesis 6.3",
		File:     "kv/clock.go",
		Old:      `		*c = stopwatch{term: term, counted: time.Now()} //`,
		New:      `		c.term = term //`,
		Why:      "A new leader counts time that its predecessor has already counted, so sessions expire too early.",
		KilledBy: tested("kv", "TestReplicatedTimeNeverRunsFast", "FAIL"),
	},
	{
		Name: "session-time-repeated", Rule: "expiry.clock",
		File: "kv/clock.go",
		Old: `	c.elapsed = 0
	return advance`,
		New: `	if advance.outcome.code == outcomeApplied {
		c.elapsed = 0
	}
	return advance`,
		Why:      "A leader that does not know whether it has advanced the clock does so again, so the clock runs too fast.",
		KilledBy: tested("kv", "TestReplicatedTimeNeverRunsFast", "FAIL"),
	},
	{
		Name: "session-time-of-old-term", Rule: "expiry.term",
		File:     "kv/apply.go",
		Old:      `		if c.term != e.Term { //`,
		New:      `		if c.term > e.Term { //`,
		Why:      "A leader is replaced and leads again, and proposes time that it has measured before. Another leader may have counted it.",
		KilledBy: tested("kv", "TestReplicatedTimeNeverRunsFast", "FAIL"),
	},
	{
		Name: "session-without-margin", Rule: "expiry.margin",
		File:     "kv/expiry.go",
		Old:      `	return s.usedAt + s.lifetime + maxStep //`,
		New:      `	return s.usedAt + s.lifetime //`,
		Why:      "A session is charged for time that has passed before its last renewal, and ends although its client renews it in time.",
		KilledBy: and(tested("kv", "TestReplicatedTimeNeverRunsFast", "FAIL"), tested("linearizability_test", "TestRandomFaultsInVirtualTime", "expired at least .* too early")),
	},
	{
		Name: "sessions-end-in-any-order", Rule: "expiry.order",
		File:     "kv/expiry.go",
		Old:      `	return d[i].id < d[j].id`,
		New:      `	return false`,
		Why:      "Replicas end sessions with the same deadline in different orders. If an entry cannot end all of them, their states differ.",
		KilledBy: tested("kv", "TestSessionsEndInSameOrderOnAllReplicas", "FAIL"),
	},
	{
		Name: "session-deletes-keys-of-others", Rule: "expiry.owner",
		File:     "kv/deletion.go",
		Old:      `	if current.owner == session { //`,
		New:      `	if current.revision != 0 { //`,
		Why:      "The end of a session deletes a lock that another session has taken since, and a third client takes it as well.",
		KilledBy: tested("kv", "TestSessionDeletesOnlyItsOwnKeys", "FAIL"),
	},
	{
		Name: "plain-write-detaches-key", Rule: "expiry.kept",
		File:     "kv/conditions.go",
		Old:      `case c.owner == 0 && s.canOwn(current.owner) &&`,
		New:      `case false &&`,
		Why:      "A put to the key of a lock makes it permanent, and all waiters wait for ever.",
		KilledBy: tested("kv", "TestPlainWriteLeavesKeyWithItsSession", "FAIL"),
	},
	{
		Name: "large-session-finished-first", Rule: "expiry.turns",
		File:     "kv/deletion.go",
		Old:      `		share := max(shortTurn, maxEnded/all.byTurn.Len())`,
		New:      `		share := maxEnded`,
		Why:      "A large session uses all the work of an entry. With many of them, the keys of another session wait for seconds.",
		KilledBy: tested("kv", "TestLargeSessionsDoNotDelaySmallOnes", "keys begin with"),
	},
	{
		Name: "lock-waits-for-its-turn", Rule: "expiry.overdue",
		File:     "kv/overdue.go",
		Old:      `owner == nil || !owner.hasEnded(s.sessions.clock) { //`,
		New:      `owner == nil || owner.lifetime != 0 { //`,
		Why:      "The lock of a dead holder stays taken until all keys before it are deleted.",
		KilledBy: tested("kv", "TestCommandDeletesOverdueKeyFirst", "outcomes are"),
	},
	{
		Name: "keys-searched-before-commit", Rule: "expiry.committed",
		File:     "kv/apply.go",
		Old:      `end < len(entries) && !searches(&entries[end])`,
		New:      `end < len(entries)`,
		Why:      "A key is written and its session ends in the same batch. The end does not find the key, which then exists forever.",
		KilledBy: tested("kv", "TestKeysAreDeletedWithTheirSession", "FAIL"),
	},
}
