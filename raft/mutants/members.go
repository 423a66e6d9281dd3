package mutants

// snapshotMutants break log compaction and the installation of snapshots (§7).
var snapshotMutants = []Mutant{
	{
		Name: "compacts-unapplied-entries", Rule: "snap.applied",
		File:     "raft/snapshot.go",
		Old:      `	i = min(i, c.lastApplied, c.log.durable) // rule:snap.applied`,
		New:      `	i = min(i, c.commitIndex, c.log.durable) // rule:snap.applied`,
		Why:      "Compaction deletes committed entries that have not been applied yet.",
		lab:      "snap.applied/4",
		KilledBy: and(replayed("snap.applied", "Compaction"), simulated("Compaction", 10, "any")),
	},
	{
		Name: "compacts-unflushed-entries", Rule: "snap.applied",
		File:     "raft/node/compaction.go",
		Old:      `	i := min(c.flushed, max(c.longTail, min(c.shortTail, needed)))`,
		New:      `	i := max(c.longTail, min(c.shortTail, needed))`,
		Why:      "Compaction deletes entries whose effects are not on disk yet, so a crash loses them.",
		KilledBy: tested("raft/node", "TestCompactionKeepsUnflushedEntries", "FAIL"),
	},
	{
		Name: "heartbeat-taken-for-announcement", Rule: "snap.stored",
		File:     "raft/stored_by_all.go",
		Old:      `	if request.Prev.Index < request.Match.Index { // rule:snap.stored`,
		New:      `	if request.Prev.Index <= request.Match.Index { // rule:snap.stored`,
		Why:      "A follower takes a heartbeat for the announcement that all members have stored an entry. It deletes entries that others still need, so as a leader it must send them a snapshot.",
		KilledBy: simulated("Compaction", 10, "any"),
	},
	{
		Name: "compaction-forgets-last-term", Rule: "snap.applied",
		File:     "raft/log.go",
		Old:      `	l.start = EntryID{Term: term, Index: i}`,
		New:      `	l.start = EntryID{Term: min(term, 1), Index: i}`,
		Why:      "Compaction forgets the term of the last deleted entry, which the log check of the next entry needs.",
		lab:      "compaction-keeps-the-boundary-term/5",
		KilledBy: simulated("Compaction|Core", 10, "any"),
	},
	{
		Name: "snapshot-lacks-configuration", Rule: "snap.config",
		File:     "kv/apply.go",
		Old:      `			if err := batch.Set(configurationKey, record, nil); err != nil {`,
		New:      `			if err := batch.Set([]byte("\xffforgotten"), record, nil); err != nil {`,
		Why:      "Snapshots do not contain the configuration, so a server that installs one does not know the members of the cluster.",
		KilledBy: tested("kv", "TestSnapshotLabelMatchesContent", "FAIL"),
	},
	{
		Name: "stale-snapshot-installed", Rule: "snap.stale",
		File: "raft/snapshot.go",
		Old: `	case s.Last.Index <= c.commitIndex: // rule:snap.stale §7
		c.trace(Event{Kind: EventSnapshotIgnored, Entry: s.Last, Cause: "nothing new"})
	case c.log.matches(s.Last): // rule:snap.suffix`,
		New:      `	case s.Last.Index > c.commitIndex && c.log.matches(s.Last): // rule:snap.suffix`,
		Why:      "A delayed snapshot replaces a newer state.",
		lab:      "snap.stale/11",
		KilledBy: and(replayed("snap.stale", "Snapshots"), simulated("Snapshots", 10, "any")),
	},
	{
		Name: "snapshot-drops-later-entries", Rule: "snap.suffix",
		File: "raft/snapshot.go",
		Old:  `	case c.log.matches(s.Last): // rule:snap.suffix`,
		New:  `	case c.log.lastID() == s.Last: // rule:snap.suffix`,
		Also: &Edit{
			Old: `	if !c.log.matches(s.Last) {`,
			New: `	if c.log.lastID() != s.Last {`,
		},
		Why:      "Installing a snapshot removes the acknowledged entries after it, even if the log contains the snapshot's last entry.",
		lab:      "snapshot-already-in-log/10",
		KilledBy: and(replayed("snap.suffix", "Core"), explored("snapshots", "Core")),
	},
	{
		Name: "log-dropped-before-snapshot-installed", Rule: "snap.order",
		File: "raft/snapshot.go",
		Old: `		c.installing = &s
		return`,
		New: `		c.installing = &s
		c.log.reset(s)
		c.configurationChanged()
		return`,
		Why:      "A server drops its log before the snapshot that replaces it is installed, so a crash can cost it both.",
		lab:      "snap.order/12",
		KilledBy: and(replayed("snap.order", "Core"), consequence("Restart", 30, "any")),
	},
	{
		Name: "applies-during-snapshot-install", Rule: "snap.order",
		File: "raft/host.go",
		Old: `	if c.installing != nil {
		return Apply{}
	}
`,
		New:      ``,
		Why:      "A server applies entries to a state that is being replaced by a snapshot.",
		lab:      "snap.suffix/10",
		KilledBy: simulated("Apply", 20, "any"),
	},
	{
		Name: "snapshot-installed-before-term-durable", Rule: "snap.order",
		File: "raft/snapshot.go",
		Old: `	if c.installing == nil || c.installSubmitted || c.applying > c.lastApplied ||
		c.durableTerm < c.installing.Last.Term {`,
		New:      `	if c.installing == nil || c.installSubmitted || c.applying > c.lastApplied {`,
		Why:      "A server installs a snapshot before the snapshot's term is on disk, so after a crash its state can be of a later term than its hard state.",
		lab:      "no-election-while-installing/16",
		KilledBy: simulated("Term Durability", 70, "any"),
	},
	{
		Name: "campaigns-during-snapshot-install", Rule: "snap.order",
		File:     "raft/core.go",
		Old:      `		c.installing == nil && slices.ContainsFunc(`,
		New:      `		slices.ContainsFunc(`,
		Why:      "A server starts an election while a snapshot is replacing its state and log.",
		KilledBy: scripted("no-election-while-installing", "FAIL"),
	},
}

// memberMutants break membership changes and leadership transfers (§6, thesis 3.10 and
// chapter 4).
var memberMutants = []Mutant{
	{
		Name: "replaced-disk-still-counts", Rule: "member.disk",
		File:     "raft/instance.go",
		Old:      `		return ok && m.Instance != InstanceID{} && m.Instance != member.Instance // rule:member.disk`,
		New:      `		return ok && m.Instance != InstanceID{} && m.Instance == InstanceID{} && m.Instance != member.Instance // rule:member.disk`,
		Why:      "Votes and acknowledgements count by server ID alone, so a server whose disk was wiped can vote a second time.",
		lab:      "id-reused/13",
		KilledBy: consequence(safety, 100, "members,wipe,reorder"),
	},
	{
		Name: "wiped-server-campaigns-as-old-voter", Rule: "member.instance",
		File:     "raft/instance.go",
		Old:      `		(m.Instance == c.cfg.Instance || c.cfg.Instance == InstanceID{}) // rule:member.instance`,
		New:      `		true // rule:member.instance`,
		Why:      "A wiped server finds its own ID among the voters of an old configuration and starts an election with a log that lacks committed entries.",
		KilledBy: simulated("Campaign", 100, "members,wipe,partition"),
	},
	{
		Name: "two-changes-at-once", Rule: "member.one",
		File:     "raft/change.go",
		Old:      `	if latest.Index > c.commitIndex || latest.Configuration.Joint() { // rule:member.one`,
		New:      `	if latest.Configuration.Joint() { // rule:member.one`,
		Why:      "The leader starts a membership change before the previous one is committed, so the resulting configurations can have disjoint majorities.",
		lab:      "change-refused/13",
		KilledBy: and(simulated("Configuration", 40, "any"), explored("shrinking", "Configuration")),
	},
	{
		Name: "change-before-commit-in-current-term", Rule: "member.ownterm",
		File:     "raft/change.go",
		Old:      `	if term, _ := c.log.term(c.commitIndex); term != c.currentTerm { // rule:member.ownterm`,
		New:      `	if false { // rule:member.ownterm`,
		Why:      "A leader changes the members before it has committed an entry of its own term, so the changes of two leaders can lead to disjoint majorities (the bug in the published single-server change).",
		lab:      "change-needs-commit-in-current-term/10",
		KilledBy: simulated("Configuration", 30, "any"),
	},
	{
		Name: "no-joint-configuration", Rule: "member.joint",
		File: "raft/change.go",
		Old: `	if slices.Equal(c.Voters(), next.Voters()) {
		return next, nil
	}
	return next.enterJoint(c), nil // rule:member.joint`,
		New:      `	return next, nil // rule:member.joint`,
		Why:      "Voters are replaced in one step, so a majority of the old ones and a majority of the new ones can decide differently.",
		lab:      "member.joint/6",
		KilledBy: and(replayed("member.joint", "Configuration"), simulated("Configuration", 20, "any"), explored("one-remains", "Disjoint Quorums")),
	},
	{
		Name: "promotion-before-catch-up", Rule: "member.catchup",
		File:     "raft/change.go",
		Old:      `		if !c.hasCaughtUp(p) { // rule:member.catchup`,
		New:      `		if false { // rule:member.catchup`,
		Why:      "A learner becomes a voter before it has most of the log, so commits may have to wait until it has received the rest.",
		KilledBy: scripted("change-refused", "FAIL"),
	},
	{
		Name: "learner-receives-uncommitted-entries", Rule: "member.learner",
		File:     "raft/leader.go",
		Old:      `	return c.commitIndex // rule:member.learner`,
		New:      `	return c.log.last // rule:member.learner`,
		Why:      "Learners receive uncommitted entries, so a learner may have the newest log, which it cannot campaign with, and reject every candidate.",
		KilledBy: scripted("learner-receives-only-committed-entries", "FAIL"),
	},
	{
		Name: "joint-configuration-never-left", Rule: "member.leave",
		File: "raft/change.go",
		Old: `	case latest.Configuration.Joint():
		c.appendConfiguration(latest.Configuration.leaveJoint()) // rule:member.leave`,
		New: `	case latest.Configuration.Joint():
		// rule:member.leave`,
		Why:      "The leader never completes a joint configuration, so no other membership change is possible.",
		KilledBy: simulated("Liveness", 10, "any"),
	},
	{
		Name: "joint-configuration-left-too-early", Rule: "member.leave",
		File: "raft/change.go",
		Old: `	case latest.Index > c.commitIndex:
	case latest.Configuration.Joint():`,
		New:      `	case latest.Configuration.Joint():`,
		Why:      "The leader appends the new configuration before the joint one is committed, so old and new voters can decide independently.",
		lab:      "member.leave/7",
		KilledBy: and(replayed("member.leave", "One Change"), simulated("One Change|Configuration|Transfer", 90, "any")),
	},
	{
		Name: "removed-leader-stays", Rule: "member.self",
		File: "raft/change.go",
		Old: `	case !c.isVoter:
		c.stepDownAndTransfer() // rule:member.self §6
`,
		New:      ``,
		Why:      "A leader keeps leading after its own removal is committed.",
		KilledBy: and(replayed("member.self", "Retirement"), simulated("Retirement", 20, "any"), explored("shrinking", "Retirement")),
	},
	{
		Name: "removed-leader-leaves-too-early", Rule: "member.self",
		File: "raft/change.go",
		Old: `	switch {
	case latest.Index > c.commitIndex:
	case latest`,
		New: `	switch {
	case latest.Index > c.commitIndex && c.isVoter:
	case latest`,
		Why:      "A removed leader steps down before its removal is committed, when no other server may know about it.",
		KilledBy: simulated("Transfer", 150, "any"),
	},
	{
		Name: "only-latest-voters-campaign", Rule: "member.campaign",
		File: "raft/core.go",
		Old: `		c.installing == nil && slices.ContainsFunc(c.log.configurations, func(ic IndexedConfiguration) bool {
		return c.isVoterIn(ic.Configuration) // rule:member.campaign thesis 4.2.2
	})`,
		New:      `		c.installing == nil && c.isVoter`,
		Why:      "A server campaigns only if the latest configuration lists it as a voter, so no server can win if the only up-to-date log is on a server that is being removed.",
		KilledBy: scripted("leader-removed-and-restarted", "FAIL"),
	},
	{
		Name: "every-server-may-campaign", Rule: "member.campaign",
		File:     "raft/core.go",
		Old:      `		return c.isVoterIn(ic.Configuration) // rule:member.campaign`,
		New:      `		return true || c.isVoterIn(ic.Configuration) // rule:member.campaign`,
		Why:      "Learners and removed servers start elections and disturb the cluster.",
		lab:      "learner-forgets-a-dead-leader/8",
		KilledBy: simulated("Campaign", 10, "any"),
	},
	{
		Name: "configuration-takes-effect-too-late", Rule: "member.on-append",
		File:     "raft/follower.go",
		Old:      `		c.configurationChanged() // rule:member.on-append`,
		New:      `		// rule:member.on-append`,
		Why:      "A server does not switch to a configuration when it appends the entry, so it still counts the old voters.",
		lab:      "leader-removed/4",
		KilledBy: simulated("Assertion|Durability|Election Quorum|Confirmation", 10, "any"),
	},
	{
		Name: "truncation-keeps-configuration", Rule: "member.on-append",
		File: "raft/log.go",
		Old: `	for n := len(l.configurations); n > 0 && l.configurations[n-1].Index > kept; n-- {
		l.configurations = l.configurations[:n-1]
	}`,
		New:      ``,
		Why:      "A server keeps using a configuration whose log entry has been truncated.",
		KilledBy: tested("raft", "TestTruncationRestoresConfiguration", "want 3"),
	},
	{
		Name: "truncation-keeps-quorum", Rule: "member.on-append",
		File: "raft/follower.go",
		Old: `	c.log.truncateFrom(i)
	c.configurationChanged()`,
		New:      `	c.log.truncateFrom(i)`,
		Why:      "A server whose latest configuration was truncated still counts majorities of that configuration.",
		KilledBy: tested("raft", "TestTruncationRestoresQuorum", "with two votes of three"),
	},
	{
		Name: "removed-servers-are-still-counted", Rule: "member.on-append",
		File: "raft/core.go",
		Old:  `	c.quorum = configuration.quorum()`,
		New: `	if c.quorum[0] == nil || len(configuration.Voters()) >= len(c.quorum[0]) {
		c.quorum = configuration.quorum()
	}`,
		Why:      "After a server is removed, its votes and acknowledgements still count.",
		lab:      "leader-removed/4",
		KilledBy: simulated("Durability|Election Quorum|Confirmation", 10, "any"),
	},
	{
		Name: "removed-server-added-again", Rule: "member.removed",
		File:     "raft/change.go",
		Old:      `	if c.WasRemoved(m.ID, m.Instance) { // rule:member.removed`,
		New:      `	if false { // rule:member.removed`,
		Why:      "A data directory that was removed from the cluster can be added again.",
		lab:      "change-refused/19",
		KilledBy: simulated("Configuration", 20, "members,wrong-status,partition"),
	},
	{
		Name: "transfer-before-target-caught-up", Rule: "transfer.order",
		File:     "raft/transfer.go",
		Old:      `	if id != c.transfer.to || p == nil || p.match < c.log.last {`,
		New:      `	if id != c.transfer.to || p == nil {`,
		Why:      "The leader tells the target of a transfer to campaign before it has the whole log, so the target loses the election.",
		lab:      "transfer/4",
		KilledBy: simulated("Transfer", 40, "any"),
	},
	{
		Name: "transfer-election-not-marked", Rule: "transfer.flag",
		File:     "raft/transfer.go",
		Old:      `&RequestVote{Transfer: true}) // rule:transfer.flag`,
		New:      `&RequestVote{}) // rule:transfer.flag`,
		Why:      "The target of a transfer does not mark its vote requests, so the voters reject them because they still hear from the leader.",
		KilledBy: simulated("Liveness", 10, "any"),
	},
	{
		Name: "transfer-never-times-out", Rule: "transfer.abort",
		File:     "raft/transfer.go",
		Old:      `		c.transfer.to = None // rule:transfer.abort`,
		New:      `		// rule:transfer.abort`,
		Why:      "A leader that transfers leadership to a dead server rejects proposals forever.",
		KilledBy: simulated("Liveness", 40, "transfer,crash"),
	},
	{
		Name: "leader-ignores-its-stalled-disk", Rule: "transfer.slow-disk",
		File:     "raft/own_disk.go",
		Old:      `	if c.now-check.committed < uint64(c.cfg.ElectionTicks)+quorumNeeded { // rule:transfer.slow-disk`,
		New:      `	if c.now+quorumNeeded > 0 { // rule:transfer.slow-disk`,
		Why:      "A leader whose disk stalls stays leader. Its followers commit all writes, but no client gets an answer.",
		KilledBy: scripted("leader-disk-stalls", "FAIL"),
	},
	{
		Name: "slow-disks-cause-transfers", Rule: "transfer.slow-disk",
		File:     "raft/own_disk.go",
		Old:      `	if c.now-check.committed < uint64(c.cfg.ElectionTicks)+quorumNeeded { // rule:transfer.slow-disk`,
		New:      `	if c.now-check.committed < uint64(c.cfg.ElectionTicks)+0*quorumNeeded { // rule:transfer.slow-disk`,
		Why:      "Where all disks are equally slow, leadership moves from server to server for no reason.",
		KilledBy: scripted("leader-disk-stalls", "FAIL"),
	},
	{
		Name: "leader-ignores-its-full-disk", Rule: "transfer.full-disk",
		File:     "raft/room.go",
		Old:      `	if p := c.peers[to]; c.hasCaughtUp(p) && p.room < c.room { // rule:transfer.full-disk`,
		New:      `	if c.hasCaughtUp(c.peers[to]) && c.room < RoomForAll { // rule:transfer.full-disk`,
		Why:      "A leader whose disk is full stays leader, although the other servers could store more.",
		KilledBy: and(scripted("full-disks", "FAIL"), simulated("Liveness", 200, "any")),
	},
}
