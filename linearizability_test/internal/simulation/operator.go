package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"balsa/raft"
	"balsa/raft/logstore"
)

// transfer asks the leader to hand over to a random server, or to one of its choice.
func (w *world) transfer() {
	all := w.all()
	to := all[w.below(len(all))].id
	if w.below(2) == 0 {
		to = raft.None
	}
	if leader := w.leader(); leader != nil {
		w.askForTransfer(leader, to)
	}
}

// askForTransfer does not wait for the result.
func (w *world) askForTransfer(leader *process, to raft.NodeID) {
	w.background.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		err := leader.node.TransferLeadership(ctx, to)
		if leader.stopped.Load() {
			return
		}
		w.logf("n%d was asked to transfer leadership to %v: %v", leader.id, to, err)
		if err == nil {
			w.seen.transfers.Add(1)
		}
	})
}

// membersChange asks the leader for a membership change, unless one is in progress.
func (w *world) membersChange() {
	leader := w.leader()
	if leader == nil || !w.changing.CompareAndSwap(false, true) {
		return
	}
	basis, current := leader.node.Configuration()
	change, added := w.chooseChange(current)
	if added != nil {
		w.launch(added)
	}
	change.BaseIndex = basis
	w.background.Go(func() {
		defer w.changing.Store(false)
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		err := leader.node.ChangeMembers(ctx, change)
		if leader.stopped.Load() {
			return
		}
		w.logf("n%d was asked for the change set %v, remove %v: %v", leader.id, change.Set, change.Remove, err)
		switch {
		case err == nil:
			w.seen.changes.Add(1)
			for _, id := range change.Remove {
				w.server(id).retire()
			}
		case added != nil && errors.Is(err, raft.ErrNoLeader):
			added.retire()
		}
	})
}

// chooseChange chooses a valid change. If it adds a server, it prepares and returns it.
func (w *world) chooseChange(current raft.Configuration) (raft.Change, *server) {
	voters, learners := current.Voters(), current.Learners()
	switch n := w.below(4); {
	case len(learners) > 0 && n < 2: // promote
		m, _ := current.Member(learners[w.below(len(learners))])
		m.Voter = true
		return raft.Change{Set: []raft.Member{m}}, nil
	case len(current.Members) < w.plan.voters+w.plan.spares && n < 3: // add
		s := w.newServer()
		instance := s.prepare(func(log *logstore.Store) error { return log.Join(testCluster) })
		return raft.Change{Set: []raft.Member{{ID: s.id, Instance: instance, Address: fmt.Sprintf("n%d", s.id)}}}, s
	case len(voters) > w.plan.fewestVoters+1 && n == 3: // demote
		m, _ := current.Member(voters[w.below(len(voters))])
		m.Voter = false
		return raft.Change{Set: []raft.Member{m}}, nil
	case len(voters) > w.plan.fewestVoters:
		members := slices.Concat(voters, learners)
		return raft.Change{Remove: []raft.NodeID{members[w.below(len(members))]}}, nil
	default: // only change an address
		m := current.Members[0]
		m.Address += "'"
		return raft.Change{Set: []raft.Member{m}}, nil
	}
}
