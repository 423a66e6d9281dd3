package modelcheck

import "balsa/raft"

// Dead messages. If a message in flight can never change anything, whenever it arrives,
// then the state is equivalent to the one without the message. So the explorer drops such
// messages. This reduction saves more than all others together.
//
// A message is dropped only if two conditions hold. First, one of the rules below must
// explain why it is useless now and will remain so. Second, a trial must confirm it: the
// real server receives the message, and must neither change nor send anything except dead
// messages. So a rule that is true for Raft cannot hide a core with a bug. For example, a
// core that counts votes of an earlier term changes in the trial, and the message stays.
// The trial alone is not enough either: a leader ignores a vote request, but may grant it
// after it has stepped down.
//
// There is one exception to "never". A server that crashes forgets what it learned from a
// message (commitIndex, the current leader), and could learn it again from a duplicate.
// Such duplicates are dropped; the server can learn the same from other messages.

// isDead reports whether a message in flight in the next state is dead.
func (x *step) isDead(m messageRef) bool {
	message := &x.c.messages.things[m]
	to, from := int(message.To)-1, int(message.From)-1
	if x.touched>>to&1 == 0 && x.touched>>from&1 == 0 {
		return false // it was not dead before, and neither server has changed
	}
	return x.c.isDead(m, x.next.servers[to], x.next.servers[from])
}

func (c *checker) isDead(m messageRef, to, from serverRef) bool {
	if !c.isUseless(m, to) {
		return false // the usual case, and cheap
	}
	key := deadKey{m, to, from}
	dead, known := c.dead[key]
	if !known {
		dead = c.hadNoEffect(m, to, from)
		c.dead[key] = dead
	}
	return dead
}

// isUseless applies the rules. They rely only on the receiver's durable state, because a
// crash can undo the rest.
func (c *checker) isUseless(m messageRef, to serverRef) bool {
	message, v := &c.messages.things[m], &c.views[to]
	if message.Term < v.durable {
		// Terms never decrease. But a snapshot remains useful in any term.
		_, snapshot := message.Body.(*raft.InstallSnapshot)
		return !snapshot
	}
	if message.Term > v.durable || message.Term < v.term {
		return isUselessPreVote(&message.Message, v)
	}
	leads := v.role == raft.Leader
	switch body := message.Body.(type) {
	case *raft.RequestVote:
		// A server votes only once in a term.
		return !body.PreVote && v.vote != raft.None && v.vote != message.From
	case *raft.RequestVoteReply:
		// The vote is counted, or the election is over; the next one has another term.
		return !body.PreVote
	case *raft.AppendEntries:
		// If the trial results in a success reply and no change, the entries are already
		// in the log. They stay there as long as the leader is the same.
		return !leads
	case *raft.AppendEntriesReply:
		// Entries that match still match as long as the leader is the same. A server that is
		// no longer leader cannot lead in this term again.
		return !leads || body.Success && body.MatchIndex <= v.match[message.From-1] ||
			!body.Success && body.RejectedPrev <= v.match[message.From-1]
	case *raft.ReadIndex:
		return !leads
	case *raft.ReadIndexReply:
		return true // reads are requested before they are answered
	case *raft.InstallSnapshot:
		return body.Snapshot.Last.Index <= v.commit
	}
	return false
}

// isUselessPreVote: a granted PreVote has the term of the possible election.
func isUselessPreVote(m *raft.Message, v *view) bool {
	body, ok := m.Body.(*raft.RequestVoteReply)
	return ok && body.PreVote && body.Granted && m.Term <= v.durable
}

// hadNoEffect reports whether a server that receives the message neither changes nor
// sends anything except dead messages. A rejection of entries counts as an effect,
// because it can make the leader send others.
func (c *checker) hadNoEffect(m messageRef, to, from serverRef) bool {
	o := c.run(to, choice{kind: actionDeliver, server: uint8(c.views[to].id) - 1, argument: uint32(m)})
	if !o.possible || o.after != to || len(o.facts) > 0 || o.violation != nil {
		return false
	}
	_, entries := c.messages.things[m].Body.(*raft.AppendEntries)
	for _, answer := range o.sent {
		a := &c.messages.things[answer]
		if entries {
			if reply, ok := a.Body.(*raft.AppendEntriesReply); !ok || !reply.Success {
				return false
			}
		}
		if a.To != c.views[from].id || !c.isDead(answer, from, to) {
			return false
		}
	}
	return true
}
