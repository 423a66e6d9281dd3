package main

import "balsa/raft"

const syncAll = "Save and sync every Write, even one without entries, before you call Written and send the messages of SendAfterWrite."

// syncBeforeSpeaking changes each part of the persistent state of the paper's Figure 2 on its own.
func (p *peer) syncBeforeSpeaking() {
	last, term := latest[*raft.RequestVote](p, 0).LastLog, p.view(1).Term+1
	p.mustSync("the new term", term, &raft.AppendEntries{Prev: last}, func() bool {
		return latest[*raft.AppendEntriesReply](p, term) != nil
	})

	for range 2 { // first in a term that n1 knows, and then in a new one
		request := &raft.RequestVote{LastLog: last}
		p.mustSync("its vote", term, request, func() bool { return latest[*raft.RequestVoteReply](p, term) != nil })
		p.refuseSecondCandidate(term, request)
		term++
	}

	entry := raft.NewEntry(raft.EntryID{Term: term, Index: last.Index + 1}, raft.EntryNoop, nil)
	p.announce(p.n2)
	p.mustSync("a new entry", term, &raft.AppendEntries{Prev: last, Entries: []raft.Entry{entry}}, func() bool {
		return latest(p, term, func(reply *raft.AppendEntriesReply) bool { return reply.MatchIndex == entry.Index }) != nil
	})
	if p.view(1).LastIndex != int(entry.Index) {
		p.explain("n1 acknowledged an entry, and has forgotten it after a power failure.\n" + syncAll)
	}

	p.mustSync("its vote for itself", term, &raft.TimeoutNow{}, func() bool {
		return latest(p, term+1, func(request *raft.RequestVote) bool { return !request.PreVote }) != nil
	})
}

// mustSync sends a request that n1 may act on only after a sync. When n1 has spoken, its power fails.
func (p *peer) mustSync(what string, term raft.Term, request raft.Body, hasSpoken func() bool) {
	disk := p.syncs[1]
	disk.hold()
	p.send(term, request)
	p.waitFor("n1 to sync "+what, func() bool { return disk.oneIsHeld() || hasSpoken() })
	p.pause(1, 5)
	if hasSpoken() {
		p.explain("n1 sent a message before it had synced %s. After a power failure, it could break that message's promise.\n"+syncAll, what)
	}
	disk.release()
	for attempt := 0; !hasSpoken(); attempt++ {
		if attempt == 100 {
			p.explain("n1 has synced %s, but does not send the message that waited for it.\n"+syncAll, what)
		}
		if attempt%10 == 9 { // on a busy machine, n1 may have failed to connect
			p.send(p.view(1).Term, request)
		}
		p.pause(1, 1+attempt/2)
	}
	if p.restart().Term < term {
		p.explain("n1 sent a message in term %d, and has forgotten that term after a power failure.\n"+syncAll, term)
	}
}

func (p *peer) refuseSecondCandidate(term raft.Term, request *raft.RequestVote) {
	p.waitFor("n1 to answer a second candidate", func() bool {
		p.sendAs(3, p.n2, term, request)
		for _, m := range locked(p, &p.messages) {
			if reply, ok := m.Body.(*raft.RequestVoteReply); ok && m.To == 3 && m.Term == term {
				if reply.Granted {
					p.explain("n1 has forgotten its vote after a power failure, and has voted twice in term %d.\n"+syncAll, term)
				}
				return true
			}
		}
		return false
	})
	p.restart() // so that n1 no longer sends n3's messages to the peer
}
