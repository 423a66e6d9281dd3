package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"balsa/kv"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
	"balsa/raft"
)

// testTimeout is the virtual time after the end of all faults within which the cluster
// must serve all requests again and agree.
const testTimeout = 30 * time.Second

// run performs a whole run: it bootstraps a cluster, starts clients, injects faults,
// ends them all, and checks that the cluster has recovered.
func (w *world) run(faults func(*world)) {
	w.bootstrap()
	w.raiseVersion()
	for id := range w.plan.clients {
		w.clients.Go(w.newClient(id).run)
	}
	for id := range 2 {
		w.clients.Go(w.newCounter(id).run)
	}
	for id := range w.plan.expiringKeys {
		w.clients.Go(func() { w.letKeysExpire(id) })
	}
	w.startWatches()
	faults(w)
	w.logf("all faults end")
	w.heal()
	time.Sleep(w.plan.aftermath) // let the clients continue for a while
	close(w.clientsStop)
	w.clients.Wait()
	if !w.failed.Load() {
		w.finish()
	}
	if err := w.api.CheckLists(); err != nil {
		w.violation("%v", err)
	}
	close(w.over)
	w.background.Wait()
	w.count()
}

// raiseVersion waits until the cluster has a leader, and lets it raise the state version:
// transactions and expiring keys need that.
func (w *world) raiseVersion() {
	for end := time.Now().Add(testTimeout); !w.failed.Load(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			w.fail("the new cluster accepts no write within %v of virtual time", testTimeout)
		}
		leader := w.leader()
		if leader == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		index, _ := leader.node.Configuration()
		err := leader.store.RaiseVersion(ctx, kv.NewestVersion, index)
		cancel()
		if err == nil && !leader.stopped.Load() {
			return
		}
	}
}

// heal ends all faults.
func (w *world) heal() {
	w.healing.Store(true)
	close(w.healed)
	w.net.heal()
	w.load.quiet.Store(false)
	for _, p := range w.running() {
		p.disk.repair()
		p.slow.Store(0)
		p.stalledUntil.Store(0)
	}
}

// finish checks that the cluster works, and that no acknowledged write is lost.
func (w *world) finish() {
	members := w.waitForAgreement("after the faults")
	if members == nil {
		return
	}
	for _, p := range members {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		value := fmt.Sprintf("last/%d", p.id)
		if result, err := p.store.Write(ctx, kv.Write{Key: []byte(value), Value: []byte(value)}); err != nil {
			w.fail("n%d rejects a write after the end of the faults: %v", p.id, err)
		} else {
			w.checker.acknowledge(value, value, result.Revision)
		}
		cancel()
	}
	if members = w.waitForAgreement("after the last writes"); members == nil {
		return
	}
	reader := w.newClient(w.plan.clients)
	for _, p := range members {
		p.checkState()
		w.checker.checkAcknowledged(p)
		if reader.listShared(context.Background(), p) == nil {
			w.fail("n%d rejects a list after the end of the faults", p.id)
		}
		for _, key := range append(w.api.Keys(), "absent") {
			if !w.send(p, routes.For(history.Get)[0], history.Input{Kind: history.Get, Key: key}) {
				w.fail("n%d rejects a read after the end of the faults", p.id)
				return
			}
		}
	}
}

// waitForAgreement waits until all members run, follow the same leader and have applied
// the same entry. It checks that their states are equal, and returns the members.
func (w *world) waitForAgreement(when string) []*process {
	var members []*process
	var message string
	for end := time.Now().Add(testTimeout); ; time.Sleep(20 * time.Millisecond) {
		if members, message = w.agreement(); message == "" {
			break
		}
		if time.Now().After(end) || w.failed.Load() {
			w.fail("%s, and after %v: %s", when, testTimeout, message)
			return nil
		}
	}
	w.compareStates(when, members)
	return members
}

// agreement returns the members if they agree, or a message that explains why not.
func (w *world) agreement() ([]*process, string) {
	if w.changing.Load() {
		return nil, "a membership change is in progress"
	}
	leader := w.leader()
	if leader == nil {
		return nil, "there is no leader"
	}
	status, err := leader.node.Status(context.Background())
	if err != nil || status.Role != raft.Leader {
		return nil, fmt.Sprintf("n%d is no longer the leader: %v", leader.id, err)
	}
	if status.ConfigurationIndex > status.CommitIndex || status.Configuration.Joint() {
		return nil, "a configuration is not committed"
	}
	var members []*process
	for _, m := range status.Configuration.Members {
		p := w.server(m.ID).process()
		if p == nil || p.stopped.Load() {
			return nil, fmt.Sprintf("n%d is not running", m.ID)
		}
		s, err := p.node.Status(context.Background())
		if err != nil || s.Leader != leader.id {
			return nil, fmt.Sprintf("n%d follows n%d: %v", m.ID, s.Leader, err)
		}
		if s.LastApplied != status.LastIndex || s.LastIndex != status.LastIndex {
			return nil, fmt.Sprintf("n%d has applied entry %d and its log ends at %d, but the leader's ends at %d",
				m.ID, s.LastApplied, s.LastIndex, status.LastIndex)
		}
		members = append(members, p)
	}
	slices.SortFunc(members, func(a, b *process) int { return int(a.id) - int(b.id) })
	return members, ""
}

// count adds the counters that are known only at the end.
func (w *world) count() {
	w.seen.runs.Add(1)
	w.seen.leaderChanges.Add(int64(w.checker.changes()))
	w.seen.operations.Add(int64(len(w.recorder.History().Operations)))
	w.seen.copies.Add(w.checker.copies())
	w.checker.mu.Lock()
	defer w.checker.mu.Unlock()
	w.seen.entries.Add(int64(len(w.checker.entries)))
	w.seen.acknowledged.Add(int64(len(w.checker.acknowledged)))
	w.seen.leaks.Add(int64(len(w.leaked)))
}

// forget releases large objects. The goroutines of a failed log never end, and would
// otherwise keep everything that they reference.
func (w *world) forget() {
	for _, p := range w.leaked {
		p.state, p.node, p.store, p.api, p.diskAfter = nil, nil, nil, nil, nil
		p.diskFailure.Store(nil)
		_ = p.disk.mem.RemoveAll("data")
	}
	w.api = nil
	w.checker, w.net, w.recorder, w.transactions, w.servers, w.leaked = nil, nil, nil, nil, nil, nil
}
