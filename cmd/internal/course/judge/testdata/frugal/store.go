package frugal

import (
	"encoding/json"

	"balsa/raft"
	"balsa/raft/course"
)

// store is a correct store that uses as much of its freedom as it can. It waits for commands
// instead of entries, answers retries without the log, never calls Fail, applies one entry per
// call, follows Figure 13 literally, and installs snapshots of earlier terms.
//
// If Eager is set, it applies and compacts in Receive, restores in NewStore, and pads its own log.
type store struct {
	course.Server
	course.StoreHost
	s        *course.State
	m        *course.Machine
	sessions map[uint32]record
	waiting  map[course.Command]uint64
}

type record struct {
	Serial uint32
	Result string
}

func NewStore(s *course.State, host course.StoreHost) course.Store {
	k := &store{StoreHost: host, s: s, m: host.Machine(), sessions: map[uint32]record{}, waiting: map[course.Command]uint64{}}
	k.Server = New(s, k)
	if Eager {
		k.restore()
	}
	return k
}

func (k *store) Request(id uint64, c course.Command) {
	switch last := k.sessions[c.Session]; {
	case c.Serial < last.Serial:
		k.Reply(id, "too late")
	case c.Serial == last.Serial:
		k.Reply(id, last.Result)
	default:
		k.waiting[c] = id
		k.Propose(c.Encode())
	}
}

func (k *store) restore() bool {
	if k.s.Snapshot.Last.Index <= k.m.LastApplied {
		return false
	}
	clear(k.m.Values)
	json.Unmarshal(k.s.Snapshot.Data, &[]any{&k.m.Values, &k.sessions})
	k.m.LastApplied = k.s.Snapshot.Last.Index
	return true
}

func (k *store) Apply() {
	if k.restore() {
		return
	}
	k.m.LastApplied++
	c, ok := course.Decode(k.s.Log[k.m.LastApplied])
	if !ok {
		return
	}
	if c.Serial > k.sessions[c.Session].Serial {
		k.sessions[c.Session] = record{c.Serial, k.m.Values[c.Key]}
		if k.m.Values[c.Key] += c.Suffix; c.Delete {
			k.m.Values[c.Key] = ""
		}
	}
	if id, waits := k.waiting[c]; waits {
		k.Reply(id, k.sessions[c.Session].Result)
	}
}

func (k *store) Compact() {
	for k.m.LastApplied < k.s.CommitIndex {
		k.Apply()
	}
	if k.m.LastApplied > k.s.Snapshot.Last.Index {
		k.s.Snapshot.Last = k.s.Log[k.m.LastApplied].ID()
		k.s.Snapshot.Data, _ = json.Marshal([]any{k.m.Values, k.sessions})
		k.Save()
	}
}

func (k *store) Send(to raft.NodeID, body raft.Body) {
	if b, ok := body.(*raft.AppendEntries); ok && len(b.Entries) > 0 && b.Entries[0].Kind == course.EntryCompacted {
		body = &course.InstallSnapshot{Snapshot: k.s.Snapshot}
	}
	k.StoreHost.Send(to, body)
}

func (k *store) Receive(m raft.Message) {
	k.Server.Receive(m)
	if b, ok := m.Body.(*course.InstallSnapshot); ok {
		k.install(b.Snapshot)
		if m.Term == k.s.CurrentTerm {
			k.s.Role = raft.Follower
			k.ResetElectionTimer()
		}
		k.Send(m.From, &raft.AppendEntriesReply{Success: m.Term == k.s.CurrentTerm, MatchIndex: b.Snapshot.Last.Index})
	}
	if Eager {
		k.Compact()
	}
}

func (k *store) install(snapshot course.Snapshot) {
	s, last := k.s, snapshot.Last
	if last.Index <= s.Snapshot.Last.Index {
		return
	}
	keeps := int(last.Index) < len(s.Log) && s.Log[last.Index].Term == last.Term
	s.Snapshot = snapshot
	k.Save() // first the state, then the log
	if !keeps {
		s.Log = s.Log[:2]
		for Eager && len(s.Log) <= int(last.Index) {
			s.Log = append(s.Log, raft.Entry{Index: raft.Index(len(s.Log)), Term: last.Term})
		}
		k.Save()
	}
}
