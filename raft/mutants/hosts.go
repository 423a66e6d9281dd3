package mutants

// hostMutants are bugs outside package raft: in the node, the log store and the key-value
// store, which perform the core's I/O.
var hostMutants = []Mutant{
	{
		Name: "messages-sent-before-write", Rule: "log.persist",
		File: "raft/node/pipeline.go",
		Old: `	if len(writes) > 0 {
		if err := n.cfg.Log.Save(writes); err != nil {`,
		New: `	n.cfg.Transport.Send(toPeers)
	toPeers = nil
	if len(writes) > 0 {
		if err := n.cfg.Log.Save(writes); err != nil {`,
		Why:      "The node sends votes and acknowledgements before the write that they depend on.",
		KilledBy: tested("raft/node", "TestFollowerWithFailedDiskDoesNotAcknowledge", "want ErrOutcomeUnknown"),
	},
	{
		Name: "durable-before-marker", Rule: "log.persist",
		File:     "raft/logstore/marker.go",
		Old:      `	marking.Wait()`,
		New:      ``,
		Why:      "An entry counts as durable before the marker covers it, so the node would not notice if the disk lost the entry.",
		KilledBy: tested("raft/logstore", "TestAppendSyncsBothFilesAtOnce", "1 Saves have returned"),
	},
	{
		Name: "write-without-sync", Rule: "log.persist",
		File:     "raft/logstore/save.go",
		Old:      `s.writeBatch(pebble.Sync)`,
		New:      `s.writeBatch(pebble.NoSync)`,
		Why:      "The log store does not sync its writes, so a power failure erases entries that were reported as durable.",
		KilledBy: tested("raft/logstore", "TestSavedStateSurvivesPowerFailure", "FAIL"),
	},
	{
		Name: "vote-stored-only-with-new-term", Rule: "vote.persist",
		File:     "raft/logstore/save.go",
		Old:      `	if hs == x.hard {`,
		New:      `	if hs.CurrentTerm == x.hard.CurrentTerm {`,
		Why:      "The log store writes the hard state only if the term has changed, so a later vote in the same term is lost.",
		KilledBy: tested("raft/logstore", "TestSavedStateSurvivesPowerFailure", "FAIL"),
	},
	{
		Name: "marker-moves-back-after-log", Rule: "recover.complete",
		File:     "raft/logstore/save.go",
		Old:      `if older(next.last, marked.last) {`,
		New:      `if false {`,
		Why:      "The log is truncated before the tail marker moves back. After a crash in between, the server regards the removed entries as lost and does not start elections.",
		KilledBy: tested("raft/logstore", "TestMarkerMovesBackBeforeLog", "the marker is ahead of the truncated log"),
	},
	{
		Name: "marker-lacks-vote", Rule: "vote.persist",
		File:     "raft/logstore/save.go",
		Old:      `next.hard = after.hard`,
		New:      `next.hard.CurrentTerm = after.hard.CurrentTerm`,
		Why:      "The tail marker has the term but not the vote, so damage to the log can erase the vote.",
		KilledBy: tested("raft/logstore", "TestEachSaveSyncsMarker", "the marker has"),
	},
	{
		Name: "copy-not-appended", Rule: "recover.complete",
		File:     "raft/logstore/loss.go",
		Old:      `len(copied.entries) > 0 &&`,
		New:      `false &&`,
		Why:      "A start ignores the marker's copy, so after a crash all servers can wait for an unwritten entry.",
		KilledBy: tested("raft/logstore", "TestLastWriteIsCompletedFromCopy", "the store holds"),
	},
	{
		Name: "stale-copy-appended", Rule: "log.persist",
		File:     "raft/logstore/slot_copy.go",
		Old:      `number != x.number`,
		New:      `number > x.number`,
		Why:      "An older copy in the tail marker counts, so truncated entries come back after a restart.",
		KilledBy: tested("raft/logstore", "TestStaleCopyIsNotAppended", "the store holds"),
	},
	{
		Name: "lost-batches-ignored", Rule: "recover.notice",
		File:     "raft/logstore/sequence.go",
		Old:      `len(records) == 1 {`,
		New:      `len(records) > 0 {`,
		Why:      "The log store does not notice that Pebble has lost writes from the middle of the log, so truncated entries come back.",
		KilledBy: tested("raft/logstore", "TestLostBatchesAreDetected", "FAIL"),
	},
	{
		Name: "upgrade-drops-entries", Rule: "log.persist",
		File:     "raft/logstore/upgrade.go",
		Old:      `missingAfter(last, stored.copies)`,
		New:      `missingAfter(last, nil)`,
		Why:      "The upgrade of a data directory ignores the entries that an earlier release has synced only in its tail marker.",
		KilledBy: tested("raft/logstore", "TestReleasedStoreOpensForRecovery", "store holds"),
	},
	{
		Name: "answered-before-applied", Rule: "client.applied",
		File: "raft/node/pipeline.go",
		Old:  `	results, err := n.cfg.StateMachine.Apply(entries)`,
		New: `	n.loop.waiters.applying.finishWrites(entries[0].Index, make([]any, len(entries)))
	results, err := n.cfg.StateMachine.Apply(entries)`,
		Why:      "A client receives its response before the command is applied, and without a result.",
		KilledBy: tested("raft/node", "TestProposalReturnsResultAndReplicates", "FAIL"),
	},
	{
		Name: "proposal-identified-by-index", Rule: "client.match",
		File:     "raft/host.go",
		Old:      `	return !known || term == id.Term // rule:client.match`,
		New:      `	return !known || term >= id.Term // rule:client.match`,
		Why:      "A client whose entry was overwritten receives the result of the command that replaced it.",
		KilledBy: tested("raft/node", "TestOverwrittenProposalIsDropped", "FAIL"),
	},
	{
		Name: "proposals-dropped-on-step-down", Rule: "client.match",
		File: "raft/node/loop.go",
		Old:  `		l.publish()`,
		New: `		if l.core.Role() != raft.Leader {
			for _, waiting := range l.waiters.current {
				waiting.proposal.finish(Outcome{Err: ErrDropped})
			}
			l.waiters.current = nil
		}
		l.publish()`,
		Why:      "When a leader is deposed, its clients are told that their commands were dropped, although the next leader may still commit them.",
		KilledBy: tested("raft/node", "TestProposalCommittedByNextLeaderSucceeds", "FAIL"),
	},
	{
		Name: "applied-index-behind-effects", Rule: "apply.once",
		File:     "kv/apply.go",
		Old:      `	encodeEntryID(op.Value, op.Key, last)`,
		New:      `	encodeEntryID(op.Value, op.Key, s.applied)`,
		Why:      "The applied index is written one batch later than the effects, so after a crash entries are applied twice.",
		KilledBy: tested("kv", "TestEffectsAndAppliedIndexAreAtomic", "holds the effect of entry"),
	},
	{
		Name: "result-depends-on-batch", Rule: "apply.deterministic",
		File:     "kv/batch_scratch.go",
		Old:      `	if current, ok := s.batch.touched[string(key)]; ok {`,
		New:      `	if current, ok := s.batch.touched[string(key)]; ok && false {`,
		Why:      "A compare-and-set does not see earlier changes in the same batch, so nodes that batch entries differently get different states.",
		KilledBy: tested("kv", "TestStateDoesNotDependOnBatches", "FAIL"),
	},
	{
		Name: "transaction-compares-own-writes", Rule: "txn.compare",
		File: "kv/transaction.go",
		Old:  `	for n, c := range t.conditions { //`,
		New: `	if len(branch) > 0 {
		if err := s.applyWrite(batch, i, branch[0], o); err != nil {
			return err
		}
	}
	for n, c := range t.conditions { //`,
		Why:      "A transaction makes its first write before it compares, so it can fail because of this write, which remains.",
		KilledBy: tested("kv", "TestTransactionComparesStateBeforeIt", "outcomes are"),
	},
	{
		Name: "transaction-misses-earlier-entries", Rule: "txn.compare",
		File:     "kv/transaction.go",
		Old:      `current, err := s.liveVersion(batch, i, c.key)`,
		New:      `current, _, err := s.storedVersion()`,
		Why:      "A transaction does not see earlier changes in the same batch, so its comparisons hold on some nodes and fail on others.",
		KilledBy: tested("kv", "TestTransactionComparesStateBeforeIt", "outcomes are"),
	},
	{
		Name: "transaction-carried-out-partly", Rule: "txn.atomic",
		File:     "kv/transaction.go",
		Old:      `	for _, w := range branch { //`,
		New:      `	for _, w := range branch[:min(1, len(branch))] { //`,
		Why:      "Only the first write of a transaction takes effect, although the client is told that all have.",
		KilledBy: and(tested("kv", "TestTransactionCarriesOutOneBranchCompletely", "the changes after"), tested("linearizability_test", "TestRandomFaultsInVirtualTime", "the transactions: not linearizable")),
	},
	{
		Name: "unknown-command-skipped", Rule: "apply.known", Source: "logcabin/logcabin#125",
		File: "kv/apply.go",
		Old:  `	if err != nil { // rule:apply.known balsa`,
		New: `	if err != nil {
		o.code = outcomeUnknownCommand
		return nil
	}
	if err != nil { //`,
		Why:      "A server skips the commands of a newer version, so its state silently differs from the others.",
		KilledBy: tested("kv", "TestUnknownCommandStopsApply", "FAIL"),
	},
	{
		Name: "version-raised-for-other-members", Rule: "version.members", Source: "rabbitmq/ra#662",
		File:     "kv/version.go",
		Old:      `	if latest != r.configuration {`,
		New:      `	if latest < r.configuration {`,
		Why:      "A server with an older program joins while the leader asks the others. New commands then stop it.",
		KilledBy: tested("kv", "TestVersionIsRaisedOnlyForSameMembers", "state version 2"),
	},
	{
		Name: "old-program-joins", Rule: "version.join", Source: "rabbitmq/ra#662",
		File:     "gossip/autopilot/autopilot.go",
		Old:      `		if err := a.config.Admit(ctx, action.change.Set[0]); err != nil {`,
		New:      `		if err := a.config.Admit(ctx, action.change.Set[0]); err != nil && false {`,
		Why:      "A server with an older program joins a cluster that uses newer commands, and stops at the first one.",
		KilledBy: tested("gossip/autopilot", "TestRejectedNodeIsAddedLater", "reports"),
	},
	{
		Name: "unchecked-command-proposed", Rule: "apply.known", Source: "rabbitmq/ra#205",
		File: "kv/proposable.go",
		Old: `		if err != nil {
			sub.outcome = outcome{code: outcomeUnknownCommand}`,
		New: `		if err != nil && false {
			sub.outcome = outcome{code: outcomeUnknownCommand}`,
		Why:      "The leader replicates a command without checking it, so one malformed command stops every server.",
		KilledBy: tested("kv", "TestExecuteRejectsUnknownCommands", "FAIL"),
	},
	{
		Name: "change-published-before-commit", Rule: "watch.order",
		File: "kv/apply.go",
		Old:  `	if err := errors.Join(op.Finish(), s.storeBatch(batch), s.failure.err()); err != nil {`,
		New: `	s.publish(entries)
	if err := errors.Join(op.Finish(), s.storeBatch(batch), s.failure.err()); err != nil {`,
		Why:      "A client is told of a change that its node has not committed to the store, and then reads an older value there.",
		KilledBy: tested("kv", "TestChangesArePublishedAfterCommit", "the history ends at entry"),
	},
	{
		Name: "watch-boundary-off-by-one", Rule: "watch.complete", Source: "etcd-io/etcd#18089",
		File:     "kv/changes/history.go",
		Old:      `		h.oldest = h.batches.at(0).last()`,
		New:      `		h.oldest = h.batches.at(0).last() - 1`,
		Why:      "A watch that continues at the beginning of the history misses one change.",
		KilledBy: tested("kv/changes", "TestHistoryBoundary", "FAIL"),
	},
}
