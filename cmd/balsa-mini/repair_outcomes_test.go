package main

import (
	"fmt"
	"net/http"

	"balsa/raft"
)

// These checks end a request in each way in which it can fail. Some repeat the failure more often than
// the highest limit on waiting writes, to see whether a failed write still counts.

// fewWrites can wait together, whichever limit the reader has chosen. That limit may also count reads,
// and may count a write twice if n1 forwards it to itself.
const fewWrites = lowestLimit / 2

func (p *peer) failAsFollower() {
	p.mustRefuse("n1 had no leader", func() {})
	if status := <-p.startRead(1, "/api/consistent_read/started"); status != http.StatusServiceUnavailable {
		p.explain("n1 had no leader, so a consistent read must get a 503, but it got a %d.", status)
	}
	down := p.n2
	down.Address = p.rpc[3]
	p.mustRefuse("n1's leader was down", func() { p.announce(down) })
	// n1 forwards to itself here, because only the reader's code knows what a refusal looks like.
	p.mustRefuse("n1 forwarded writes to a server that no longer leads", func() { p.announce(p.n1) })
	p.loseReplies()
	p.readWhileBehind()
}

// announce makes n1 follow n2 in a new term, and look for n2 at leader.
func (p *peer) announce(leader identity) raft.Term {
	term := p.view(1).Term + 1
	p.sendAs(2, leader, term, &raft.AppendEntries{})
	p.waitFor("n1 to adopt a term", func() bool { return p.view(1).Term == term })
	return term
}

func (p *peer) mustRefuse(story string, prepare func()) {
	for sent := 0; sent <= highestLimit; sent += fewWrites {
		p.patiently(func(int) string {
			prepare()
			b := p.startBurst(1, fewWrites)
			p.clients.Wait()
			complaint := fmt.Sprintf("%s, so each write must get a 503, but the statuses were %v.\n", story, b.statuses())
			switch {
			case len(b.with(http.StatusServiceUnavailable)) == b.size:
				return ""
			case len(b.with(http.StatusTooManyRequests)) > 0 && sent > 0:
				return complaint + stopCounting
			}
			return complaint + "Pass the errors of Propose and forward on to every client."
		})
	}
}

func (p *peer) loseReplies() {
	const story = "n1 forwarded a write without an Idempotency-Key, and the connection broke before the leader had replied.\n"
	for i := range highestLimit + 1 {
		if i%fewWrites == 0 { // before n1 misses the heartbeats
			p.announce(p.n2)
		}
		before := locked(p, &p.forwarded)
		status := p.write(1, "forwarded", "yes")
		switch calls := locked(p, &p.forwarded); {
		case calls > i+1:
			p.explain(story + "n1 forwarded it again, so it could be executed twice.")
		case status == http.StatusTooManyRequests && i > 0:
			p.explain(story+"After %d such writes, the next one got a 429.\n"+stopCounting, i)
		case calls > before && status != http.StatusGatewayTimeout && before == i: // otherwise the call may be an earlier write's
			p.explain(story+"The client got a %d, but the only honest answer is 504.", status)
		}
	}
}

func (p *peer) readWhileBehind() {
	term := p.announce(p.n2)
	read := p.startRead(1, "/api/consistent_read/started")
	p.waitFor("n1 to ask for a read index", func() bool { return latest[*raft.ReadIndex](p, term) != nil || len(read) > 0 })
	if request := latest[*raft.ReadIndex](p, term); request != nil {
		p.send(term, &raft.ReadIndexReply{ID: request.ID, Index: raft.Index(p.view(1).LastIndex + 1)})
	}
	p.pause(1, 5)
	if len(read) > 0 && <-read == http.StatusOK {
		p.explain("A follower answered a consistent read before it had applied the log up to its read index, so the value may be stale.")
	}
}

func (p *peer) failAsLeader() {
	p.copyCommand()
	p.commitTogether()
	p.loseMajority()
	for sent := 0; sent <= highestLimit; sent += fewWrites {
		p.replaceEntries()
	}
	p.shortenLog()
	p.overtakeWithSnapshot()
}

// copyCommand takes a command from n1's messages, because the reader may have changed the encoding.
func (p *peer) copyCommand() {
	p.elect()
	p.waitFor("n1 to replicate a write", func() bool {
		p.write(1, "copied", "yes")
		request := latest(p, 0, func(request *raft.AppendEntries) bool {
			return len(request.Entries) > 0 && request.Entries[0].Kind == raft.EntryCommand
		})
		if request != nil {
			p.command = request.Entries[0].Data
		}
		return request != nil
	})
}

// elect waits until n1 leads, and has applied its whole log.
func (p *peer) elect() {
	p.become(following)
	p.send(p.view(1).Term, &raft.TimeoutNow{})
	p.catchUp(1)
	p.waitFor("n1 to apply its log", func() bool { v := p.view(1); return v.AppliedIndex == v.LastIndex })
}

// stall makes n1 a leader that can commit nothing more, and returns its last entry.
func (p *peer) stall() raft.EntryID {
	var v view
	p.waitFor("n1 to lead", func() bool {
		p.elect()
		p.become(stalled)
		v = p.view(1)
		return v.Role == "leader"
	})
	return raft.EntryID{Term: v.Term, Index: raft.Index(v.LastIndex)}
}

// openWrites starts writes on a stalled leader, waits until they are in its log, and returns the log's last index.
func (p *peer) openWrites(n int) (*burst, raft.Index) {
	before := p.view(1).LastIndex
	b := p.startBurst(1, n)
	p.waitFor("n1 to append the writes", func() bool { return p.view(1).LastIndex >= before+n || b.hasEnded() })
	if len(b.with(http.StatusTooManyRequests)) > 0 {
		p.explain("Earlier writes have timed out, or were replaced by another leader. Now one of only %d writes got a 429.\n"+stopCounting, n)
	}
	return b, raft.Index(p.view(1).LastIndex)
}

func (p *peer) commitTogether() {
	p.stall()
	b, _ := p.openWrites(8)
	p.elect()
	p.clients.Wait()
	p.compareWithStore(1, b, "One reply from a follower committed several writes.")
}

// loseMajority lets some writes time out. The next leader commits them, along with others that are still waiting.
func (p *peer) loseMajority() {
	last := p.stall()
	read := p.startRead(1, "/api/consistent_read/started")
	timedOut, _ := p.openWrites(4)
	p.clients.Wait()
	if status := <-read; status != http.StatusServiceUnavailable {
		p.explain("No follower confirmed that n1 still leads, so a consistent read must get a 503, but it got a %d.", status)
	}
	for key, a := range timedOut.ended() {
		if stored := p.stored(1, key); a.status == http.StatusOK || a.status == noResponse || stored.status == http.StatusOK {
			p.checkRunning()
			p.explain("No follower acknowledged the write of %s, so it must get a 504, and a read of its key a 404. They got %d and %d.\n"+
				"Apply and acknowledge an entry only when it is committed.", key, a.status, stored.status)
		}
	}

	var waiting *burst
	waiting, last.Index = p.openWrites(4)
	p.takeOver(last, 1)
	p.clients.Wait()
	p.compareWithStore(1, timedOut, "Some writes timed out, and were committed later.")
	p.compareWithStore(1, waiting, "n1 was deposed while writes were waiting. The next leader committed them, and then crashed.")
	p.retryFailed(timedOut)
}

func (p *peer) replaceEntries() {
	last := p.stall()
	b, _ := p.openWrites(fewWrites)
	p.takeOver(last, b.size)
	p.clients.Wait()
	p.compareWithStore(1, b, "n1 was deposed while writes were waiting, and the next leader replaced their entries. Only the terms tell the entries apart.")
	p.retryFailed(b)
}

func (p *peer) shortenLog() {
	last := p.stall()
	p.openWrites(4)
	p.takeOver(last, 1)
	if got, want := p.restart().LastIndex, int(last.Index)+1; got != want {
		p.explain("A new leader replaced the end of n1's log, which then ended at index %d. After a power failure, it ends at %d.\n"+
			"Save all of a Write, including TruncateFrom.", want, got)
	}
}

// takeOver deposes n1, and commits n entries of a new term after prev. They are commands, so they have
// results that n1 could give to the wrong clients.
func (p *peer) takeOver(prev raft.EntryID, n int) {
	p.become(silent)
	term := p.announce(p.n2)
	request := &raft.AppendEntries{Prev: prev, LeaderCommit: prev.Index + raft.Index(n)}
	for i := prev.Index + 1; i <= request.LeaderCommit; i++ {
		request.Entries = append(request.Entries, raft.NewEntry(raft.EntryID{Term: term, Index: i}, raft.EntryCommand, p.command))
	}
	p.send(term, request)
	p.waitFor("n1 to apply a new leader's entries", func() bool { return p.view(1).AppliedIndex >= int(request.LeaderCommit) })
}

// retryFailed retries those writes of a burst that have a session.
func (p *peer) retryFailed(b *burst) {
	p.elect()
	for key, headers := range b.headers {
		first := p.stored(1, key)
		p.patiently(func(int) string {
			p.catchUp(1)
			a := p.post(1, key, valueFor(key), headers...)
			if a.status == http.StatusOK && a.Revision == p.stored(1, key).Revision && a.Revision != 0 &&
				(first.status == http.StatusNotFound || a.Revision == first.Revision) {
				return ""
			}
			return fmt.Sprintf("The retry of a failed write got a %d with revision %d. Its key had the revision %d before, and has %d now.\n"+
				"After a 503 or a 504, a retry must succeed, and take effect once. Record a request only when its entry is applied.",
				a.status, a.Revision, first.Revision, p.stored(1, key).Revision)
		})
	}
}

// overtakeWithSnapshot must come last. The peer cannot know what the reader's snapshots contain, so it
// sends an empty one, at which n1 may stop.
func (p *peer) overtakeWithSnapshot() {
	last := p.stall()
	b, end := p.openWrites(1)
	p.become(silent)
	term := p.announce(p.n2)
	p.send(term, &raft.InstallSnapshot{Snapshot: raft.Snapshot{
		Last:          raft.EntryID{Term: term, Index: end + 1},
		Configuration: raft.IndexedConfiguration{Index: end + 1, Configuration: threeMembers},
	}})
	p.clients.Wait()
	if end > last.Index && len(b.with(http.StatusGatewayTimeout, noResponse)) == 0 {
		p.explain("A snapshot replaced n1's log while a write was waiting, so n1 cannot tell whether that write was committed.\n"+
			"The client got a %d, but the only honest answer is 504.", b.statuses()[0])
	}
}
