package linearizability_test

import "balsa/raft/mutants"

const (
	randomFaults  = "RandomFaultsInVirtualTime"
	threeFounders = "During/life_of_three_founders"
	oneFounder    = "During/life_of_one_founder"
	tooFewCopies  = "before a majority has stored it"
	idSentTwice   = "sends the read ID .* twice"
	wrongEnding   = "but its outcome was recorded as|taken effect twice"
)

// plantedForSearch lists bugs that need random faults or real processes. Most follow the report of a bug in another store.
var plantedForSearch = []plantedBug{
	{randomFaults, tooFewCopies + "|" + contradiction, mutants.Mutant{
		Name: "only-member-answers-before-sync", File: "raft/node/pipeline.go",
		Old: `	if len(writes) > 0 {`,
		New: `	if _, c := n.Configuration(); len(writes) > 0 && len(c.Members) == 1 {
		n.inbox.written(writes[len(writes)-1].ID, nil)
	}
	if len(writes) > 0 {`,
	}},
	{randomFaults, tooFewCopies, keepsMatchIndex},
	{"RaftKeepsItsInvariants", "Match Index|broken invariant: match", keepsMatchIndex},
	{randomFaults, idSentTwice, mutants.Mutant{
		Name: "repeated-read-keeps-id", File: "raft/node/reads.go",
		Old: `		if result.Failed {`,
		New: `		if result.Failed && result.ID == r.nextID {
			r.nextID--
		}
		if result.Failed {`,
	}},
	{randomFaults, "different states|cannot read its state", mutants.Mutant{
		Name: "snapshot-continues-after-disk-error", File: "kv/snapshot_writer.go",
		Old: `	err := w.r.clear() // if this fails, Receive tries again
	*w = *newSnapshotWriter(w.r, progress{id: w.id, snapshot: w.snapshot}, w.size)`,
		New: `	var err error`,
	}},
	{randomFaults, idSentTwice, mutants.Mutant{
		Name: "read-reuses-free-id", Source: "etcd-io/etcd#20418", File: "raft/node/reads.go",
		Old: `	r.nextID++
	r.requested[r.nextID] = r.queued
	r.queued = nil
	core.ReadIndex(r.nextID)`,
		New: `	id := r.nextID
	for r.requested[id] != nil {
		id++
	}
	r.requested[id] = r.queued
	r.queued = nil
	core.ReadIndex(id)`,
	}},
	{randomFaults, "and a replay of the log have different states", mutants.Mutant{
		Name: "snapshot-continued-with-another", File: "kv/receive.go",
		Old: `	left := r.resumable`,
		New: `	if k := r.writer; k != nil && !k.complete && string(k.position.After) < string(appliedKey) {
		k.snapshot, k.size = offer.Snapshot, offer.Size
		return k, nil
	}
	left := r.resumable`,
	}},
	{randomFaults, "a list at revision", mutants.Mutant{
		Name: "list-names-later-revision", File: "kv/list.go",
		Old: `	return page, nil`,
		New: `	latest, _ := s.Applied()
	page.Revision = max(page.Revision, uint64(latest.Index))
	return page, nil`,
	}},
	{randomFaults, contradiction, mutants.Mutant{
		Name: "page-skips-longer-keys", File: "kv/list.go",
		Old: `append(after, 0)`,
		New: `append(after, 0xff)`,
	}},
	{randomFaults, wrongEnding, mutants.Mutant{
		Name: "writes-in-snapshot-count-as-dropped", File: "raft/node/waiters.go",
		Old: `has replaced the log", ErrOutcomeUnknown)`,
		New: `has replaced the log", ErrDropped)`,
	}},
	{randomFaults, wrongEnding, mutants.Mutant{
		Name: "stop-refuses-open-writes", File: "raft/node/failed_requests.go",
		Old: `fmt.Errorf("%w: the node stopped", ErrOutcomeUnknown)`,
		New: `ErrStopped`,
	}},
	{randomFaults, wrongEnding, mutants.Mutant{
		Name: "abandoned-command-counts-as-unsent", File: "rpc/forward.go",
		Old: `return nil, true, lostAfterSending(errAbandoned)`,
		New: `return nil, false, lostAfterSending(errAbandoned)`,
	}},
	{randomFaults, wrongEnding, timeoutWithoutLeader},
	{"During/leader_receives_nothing/registers", "not linearizable", timeoutWithoutLeader},
	{randomFaults, "until it was overwritten, may have deleted it", mutants.Mutant{
		Name: "write-does-not-move-key", File: "kv/conditions.go",
		Old: `case c.owner == 0 && s.canOwn(current.owner) &&`,
		New: `case s.canOwn(current.owner) &&`,
	}},
	{randomFaults, "after the end of its lifetime", mutants.Mutant{
		Name: "filter-misses-owned-key", File: "kv/apply.go",
		Old: `s.sessions.owned.add(c.key)`,
		New: ``,
	}},
	{"SyncsReachTheDisk", "synced bytes", mutants.Mutant{
		Name: "file-system-skips-syncs", File: "gossip/cluster/internal/disk/files.go",
		Old: `func (f file) SyncData() error { return f.synced(f.File.SyncData()) }`,
		New: `func (f file) SyncData() error {
	if f.disk.untilCheck.Load()%4 != 0 {
		return nil
	}
	return f.synced(f.File.SyncData())
}`,
	}},
	{threeFounders, "not linearizable", mutants.Mutant{
		Name: "init-ignores-cluster-of-seeds", File: "gossip/cluster/internal/bootstrap/init.go",
		Old: `if seed.Cluster == begun ||`,
		New: `if true ||`,
	}},
	{oneFounder, "not linearizable", mutants.Mutant{
		Name: "founder-restarts-alone", Source: "seaweedfs/seaweedfs#10880", File: "gossip/cluster/bootstrap.go",
		Old: `	return s.join()
}

// join marks`,
		New: `	if err := s.join(); err != nil {
		return err
	}
	if old, _ := s.configuration(); len(s.cfg.Seeds) == 0 && len(old.Voters()) > 1 {
		self, _ := old.Member(s.cfg.ID)
		hard, log, _ := s.logStore.State()
		hard = raft.HardState{CurrentTerm: hard.CurrentTerm + 1}
		e := raft.NewEntry(raft.EntryID{Term: hard.CurrentTerm, Index: log.Last + 1}, raft.EntryConfiguration, raft.Configuration{Members: []raft.Member{self}}.Encode())
		_ = s.logStore.Save([]raft.Write{{HardState: hard, Marker: e.ID(), Entries: []raft.Entry{e}}})
	}
	return s.join()
}

// join marks`,
	}},
	{threeFounders, "not linearizable", mutants.Mutant{
		Name: "reads-own-state-after-restart", File: "cmd/balsa/internal/server/explaining_store.go",
		Old: `	item, found, err := s.Store.LinearizableGet(ctx, key)`,
		New: `	if item, found, err := s.Store.Get(key); found && !s.server.heardLeader.Load() {
		return item, found, err
	}
	item, found, err := s.Store.LinearizableGet(ctx, key)`,
	}},
	{threeFounders, "a watch of the Go client", mutants.Mutant{
		Name: "idle-watch-resumes-at-present", Source: "etcd-io/etcd#4564", File: "api/client/watch.go",
		Old: `		w.after = changes.Revision
		update := updateOf(changes)`,
		New: `		if len(changes.Changes) > 0 {
			w.after = changes.Revision
		}
		update := updateOf(changes)`,
	}},
	{threeFounders, "not linearizable|no client made the change|no response explains", mutants.Mutant{
		Name: "retry-hides-unknown-outcome", File: "api/client/do.go",
		Old: `cmp.Or(lost, reason, err)`,
		New: `cmp.Or(reason, lost, err)`,
	}},
	{threeFounders, contradiction, mutants.Mutant{
		Name: "write-without-session-repeated", File: "api/client/errors.go",
		Old: `	if r.writes && connected {
		e.Kind, e.retryable = ErrOutcomeUnknown, r.repeatable()`,
		New: `	if r.writes && connected {
		e.Kind = ErrOutcomeUnknown`,
	}},
	{threeFounders, contradiction, mutants.Mutant{
		Name: "batch-without-session-repeated", File: "api/client/batch.go",
		Old: ` && o.request.repeatable()
		return operationResult{err: &own}`,
		New: `
		return operationResult{err: &own}`,
	}},
}

var timeoutWithoutLeader = mutants.Mutant{
	Name: "timeout-without-leader-counts-as-refused", File: "kv/submit.go",
	Old: `		pending = s.toRetry(pending)`,
	New: `		if pending[0].outcome.code == outcomeUnknown && ctx.Err() != nil && s.proposer.Leader() == raft.None {
			pending[0].maybeApplied = false
			setOutcome(pending, outcome{code: outcomeNotLeader})
		}
		pending = s.toRetry(pending)`,
}

var keepsMatchIndex = mutants.Mutant{
	Name: "leader-keeps-match-index", File: "raft/leader.go",
	Old: `		c.peers[id] = newProgress(c.log.last, c.now)`,
	New: `		c.peers[id] = newProgress(c.log.last, c.now)
		if former, ok := formerPeers.Swap([2]any{c, id}, c.peers[id]); ok {
			c.peers[id].match = former.(*progress).match
		}`,
	Also: &mutants.Edit{Old: `import "cmp"`, New: `import (
	"cmp"
	"sync"
)

var formerPeers sync.Map`},
}
