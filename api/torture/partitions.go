package torture

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"balsa/api/load"
)

const (
	// minStall is the shortest time without writes that suggests that the leader is cut off.
	minStall = 100 * time.Millisecond
	// longStall is a time without writes that a busy machine rarely causes.
	longStall = time.Second
	// slowLinkDelay is the delay in each direction of a slow link.
	slowLinkDelay = 200 * time.Millisecond
)

// survey describes the store directly before a fault of the network.
type survey struct {
	sent map[direction]int // bytes
	// nodes begins with the most probable leader.
	nodes []*member
	// hasCenter is set if that node sends much more than any other. A leader does, because it
	// replicates each write to all.
	hasCenter bool
	// stall is a time without writes that is unusual for this store.
	stall      time.Duration
	soleWriter string
}

// takeSurvey observes the traffic for a moment. If that suggests no leader, the nodes begin with
// the one at index first.
func (r *Run) takeSurvey(first int) (survey, error) {
	d, err := r.cluster.disturb(func(direction) bool { return false }, 0)
	if err != nil {
		return survey{}, err
	}
	p := r.writes.begin()
	defer p.end()
	r.waitUntil(p.hasWrite, p, r.faultTime()/8)
	s := survey{stall: max(minStall, 4*time.Since(p.began))}
	load.Pause(r.working, min(r.faultTime()/4, 250*time.Millisecond))
	s.sent, _ = d.end()
	if p.writes().otherNode == 0 {
		s.soleWriter = r.writes.soleWriter()
	}

	byNode := map[int]int{}
	for d, size := range s.sent {
		if d.to != 0 && d.to != d.from {
			byNode[d.from] += size
		}
	}
	members := r.cluster.members
	s.nodes = slices.SortedStableFunc(slices.Values(members), func(a, b *member) int { return cmp.Compare(byNode[b.id], byNode[a.id]) })
	if s.hasCenter = len(members) > 1 && 2*byNode[s.nodes[0].id] > 3*byNode[s.nodes[1].id]; !s.hasCenter {
		s.nodes = slices.Concat(members[first:], members[:first])
	}
	return s, nil
}

// stallOf returns how long the writes must stall without a node to show that it leads. A busy
// machine also stalls them, so a node that does not look like a leader needs more evidence.
func (s survey) stallOf(m *member) time.Duration {
	if s.hasCenter && m == s.nodes[0] {
		return s.stall
	}
	return max(s.stall, 3*minStall)
}

// mayLead reports whether no other node has sent and received much more. A leader takes part in
// nearly all traffic.
func (s survey) mayLead(m *member) bool {
	traffic := func(id int) (total int) {
		for d, size := range s.sent {
			if d.from == id || d.to == id {
				total += size
			}
		}
		return total
	}
	return !slices.ContainsFunc(s.nodes, func(other *member) bool { return 2*traffic(other.id) > 3*traffic(m.id) })
}

// isolateLeader isolates the first node without which the writes stall, until another one has taken
// over. To try a follower takes only as long as a write, which is too short to start an election.
// It would not do to isolate each node in turn: the leader often changes when a node returns.
func (r *Run) isolateLeader(first int) error {
	s, err := r.takeSurvey(first)
	if err != nil {
		return err
	}
	for _, m := range s.nodes {
		kept, err := r.isolate(m, func(p *period) bool {
			if r.waitUntil(p.hasWrite, p, s.stallOf(m)) {
				return false
			}
			if s.soleWriter != "" && r.waitUntil(p.hasWrite, p, longStall) && p.writes().firstNode == s.soleWriter {
				return false // the same node as before, which was only slow
			}
			r.awaitFailover(s, m, p)
			return true
		})
		if kept || err != nil {
			return err
		}
	}
	_, err = r.isolate(s.nodes[0], func(p *period) bool {
		if s.hasCenter {
			r.awaitSecondPrimary(s, p)
		} else {
			r.linger()
		}
		return true
	})
	return err
}

// isolateFollower isolates a node without which the writes go on.
func (r *Run) isolateFollower() error {
	s, err := r.takeSurvey(0)
	if err != nil {
		return err
	}
	slices.Reverse(s.nodes)
	for _, m := range s.nodes {
		kept, err := r.isolate(m, func(p *period) bool {
			if len(s.nodes) > 1 && !r.waitUntil(p.hasWrite, p, s.stallOf(m)) {
				return false
			}
			r.linger()
			return true
		})
		if kept || err != nil {
			return err
		}
	}
	_, err = r.isolate(s.nodes[0], func(p *period) bool { // the store needs all its nodes
		r.awaitFailover(s, s.nodes[0], p)
		return true
	})
	return err
}

// awaitFailover keeps a node isolated, without which the writes stall, until one succeeds.
func (r *Run) awaitFailover(s survey, m *member, p *period) {
	switch ok, timedOut := r.holdUntil(p.hasWrite, p, isolation); {
	case ok && s.soleWriter != "" && p.writes().firstNode == s.soleWriter:
		r.awaitSecondPrimary(s, p) // the old primary has stopped waiting for its replicas
	case ok:
		seen := p.writes()
		r.fault.resumed, r.fault.isFailover = seen.first, s.soleWriter != "" && seen.firstNode != ""
		r.fault.keptLeader = !s.mayLead(m)
	case timedOut:
		r.reportNoFailover(m, p)
	}
}

// reportNoFailover leaves the run without a result.
func (r *Run) reportNoFailover(m *member, p *period) {
	held := time.Since(p.began).Round(100 * time.Millisecond)
	problem := networkProblem{fmt.Errorf("isolating node %d stopped all writes, and no other node took over within %v", m.id, held), `:
  if the store needs longer, raise --failover-timeout
  if all clients use this node, let the driver choose a node by BALSA_CLIENT
  if its requests hang, give them a timeout in the driver
  if the store has no failover, or too few nodes for one, leave partition out of --faults`}
	if missing := r.describeMissing(r.workers, r.cluster.members); missing != "" {
		problem.advice = fmt.Sprintf("; a node may have been down already, because %s; if it needs longer to start, raise --recovery-timeout", missing)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noFailovers = append(r.noFailovers, problem)
}

// awaitSecondPrimary is for a store that replicates asynchronously. Its primary acknowledges writes
// although it is isolated, so a failover shows only when the driver names another node, or when
// the writes stop and resume. Its clients have no reason to look for the new primary, so one
// driver after the other is restarted.
func (r *Run) awaitSecondPrimary(s survey, p *period) {
	var changed time.Duration
	restarts := 0
	_, timedOut := r.holdUntil(func() bool {
		if time.Since(p.began) > r.faultTime()+time.Duration(restarts)*time.Second {
			writers := r.workers[r.readers():]
			writers[restarts%len(writers)].mustReconnect.Store(true)
			restarts++
		}
		seen := p.writes()
		if changed = seen.otherNode; changed == 0 && s.soleWriter == "" && seen.longestGap >= longStall {
			changed = seen.last
		}
		return changed > 0
	}, p, "second primary")
	if s.soleWriter != "" || p.writes().longestGap >= longStall { // otherwise, several nodes accept writes all the time
		r.fault.resumed, r.fault.isFailover = changed, changed > 0 && s.soleWriter != ""
	}
	if held := time.Since(p.began); timedOut && held-p.writes().last > max(longStall, held/2) {
		r.reportNoFailover(s.nodes[0], p)
	}
}

// isolate cuts a node off while hold runs. If that returns false, this was only a short trial.
func (r *Run) isolate(m *member, hold func(*period) bool) (kept bool, err error) {
	members, alone := []*member{m}, len(r.cluster.members) == 1
	// A node still reaches its own proxy, unless there is nothing else to cut.
	d, err := r.cluster.disturb(func(d direction) bool { return (d.from == m.id) != (d.to == m.id) || alone }, 0)
	if err != nil {
		return false, err
	}
	p := r.writes.begin()
	defer p.end()
	end, leader := r.annotate(members, "cut off"), r.leaderID()
	if kept = hold(p); kept {
		r.fault.name = fmt.Sprintf("%s of node %d", isolation, m.id)
		r.fault.isFailover = r.fault.isFailover || r.fault.resumed > 0 && leader != 0 && r.leaderID() != leader
		r.lookForLeak(members)
	}
	sent, cut := d.end()
	end()
	if kept && !othersTalked(sent, m) {
		r.fault.keptLeader = true
	}
	out := len(slices.DeleteFunc(slices.Clone(cut), func(d direction) bool { return d.to == m.id }))
	r.annotate(members, fmt.Sprintf("reconnected; connections that were cut: %d to it, %d from it", len(cut)-out, out))
	if kept && len(cut) == 0 {
		return true, nothingCut(fmt.Sprint("the partition of node ", m.id))
	}
	return kept, nil
}

// othersTalked reports whether any data has passed between the nodes other than m. Without that,
// they cannot have elected a leader.
func othersTalked(sent map[direction]int, m *member) bool {
	for d, size := range sent {
		if size > 0 && d.from != m.id && d.to != m.id && d.from != d.to {
			return true
		}
	}
	return false
}

// disturbLink cuts or delays the link between the probable leader and a node that it talks to.
func (r *Run) disturbLink(rng *rand.Rand, event string, delay time.Duration) error {
	s, err := r.takeSurvey(rng.IntN(len(r.cluster.members)))
	if err != nil {
		return err
	}
	a, others := s.nodes[0], s.nodes[1:]
	rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	b := others[max(0, slices.IndexFunc(others, func(m *member) bool { return s.sent[direction{a.id, m.id}] > 0 }))]
	between := fmt.Sprintf("between nodes %d and %d", min(a.id, b.id), max(a.id, b.id))
	r.fault.name += " " + between
	return r.holdDisturbance([]*member{a, b}, event+" "+between, delay, func(d direction) bool {
		return d == direction{a.id, b.id} || d == direction{b.id, a.id}
	})
}

// cutOneWay lets the probable leader only send, or only receive.
func (r *Run) cutOneWay(rng *rand.Rand, incoming bool) error {
	s, err := r.takeSurvey(rng.IntN(len(r.cluster.members)))
	if err != nil {
		return err
	}
	m := s.nodes[0]
	way, event, cuts := "from", "sends nothing", func(d direction) bool { return d.from == m.id && d.to != m.id }
	if incoming {
		way, event, cuts = "to", "receives nothing", func(d direction) bool { return d.to == m.id && d.from != m.id }
	}
	r.fault.name += fmt.Sprintf(" %s node %d", way, m.id)
	return r.holdDisturbance([]*member{m}, event, 0, cuts)
}

// holdDisturbance injects a partial partition. Many correct stores accept no writes during one, so
// unlike a partition, it requires no failover.
func (r *Run) holdDisturbance(members []*member, event string, delay time.Duration, affects func(direction) bool) error {
	d, err := r.cluster.disturb(affects, delay)
	if err != nil {
		return err
	}
	defer r.annotate(members, event)()
	r.holdUntilWrite()
	r.lookForLeak(members)
	if _, affected := d.end(); len(affected) == 0 {
		return nothingCut("the fault " + r.fault.name)
	}
	return nil
}
