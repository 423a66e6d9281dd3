package gossip

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"sync"
)

// Several runs can claim one ID at the same time:
//
//   - A node has restarted. memberlist considers its previous run alive for some more
//     seconds. The newer run counts immediately, wherever it is.
//   - A data directory was copied, and both copies are in use. The run that joined first
//     counts, because the members communicate with it already: see seniority.go.
//   - Nodes with different data directories use the same ID. Both are listed.
//
// The last two are conflicts. To recognize them, each node asks all runs that claim an ID
// whether they exist: see [Gossip.checkClaims].

// reply tells whether a run has answered when several claimed its ID.
type reply uint8

const (
	notAsked reply = iota
	answered
	silent
)

// current returns the runs that represent a node: at most one for each data directory,
// and none if another run with the same ID is in better contact.
func (v *view) current() []*record { return v.currentOf(func(uint64) bool { return true }) }

// currentOf is like current, but skips the work for IDs that are not wanted.
func (v *view) currentOf(wanted func(id uint64) bool) []*record {
	type directory struct {
		id       uint64
		instance UUID
	}
	best := make(map[directory]*record)
	contacts := make(map[uint64]contact) // the best one for each ID
	for _, r := range v.runs {
		if !wanted(r.id) || v.isOtherCluster(r.meta) {
			continue
		}
		if d := (directory{r.id, r.instance}); best[d] == nil || r.replaces(best[d]) {
			best[d] = r
		}
		contacts[r.id] = max(contacts[r.id], r.contact())
	}
	var current []*record
	for _, r := range best {
		if r.contact() == contacts[r.id] {
			current = append(current, r)
		}
	}
	return current
}

// contact orders runs by what this node knows about them.
type contact int

const (
	contactLost contact = iota
	contactSilent
	contactAlive
)

func (r *record) contact() contact {
	switch {
	case !r.alive:
		return contactLost
	case r.reply == silent:
		return contactSilent
	}
	return contactAlive
}

// replaces reports whether r counts instead of another run from the same data
// directory.
func (r *record) replaces(other *record) bool {
	switch {
	case r.contact() != other.contact():
		return r.contact() > other.contact()
	case r.reply == answered && other.reply == answered && r.addr != other.addr:
		return r.joinedBefore(other) // the directory was copied
	}
	return other.isOlder(r)
}

// isOlder compares the restart counters of two runs. If that is not possible, it
// compares when this node noticed them.
func (r *record) isOlder(other *record) bool {
	if r.instance != other.instance || r.generation == other.generation {
		return r.noticedBefore(other)
	}
	return r.generation < other.generation
}

func (r *record) noticedBefore(other *record) bool {
	return cmp.Or(r.since.Compare(other.since), cmp.Compare(r.generation, other.generation), cmp.Compare(r.run, other.run)) < 0
}

// maxClaims is how many runs are asked at a time. More than two only claim the same ID
// if something is wrong.
const maxClaims = 8

// claims returns live runs that claim the ID of another live run.
func (v *view) claims() []*record {
	v.mu.Lock()
	defer v.mu.Unlock()
	byID := make(map[uint64][]*record)
	for _, r := range v.runs {
		if r.alive && !v.isOtherCluster(r.meta) {
			byID[r.id] = append(byID[r.id], new(*r))
		}
	}
	var claims []*record
	for _, runs := range byID {
		if len(runs) > 1 {
			claims = append(claims, runs...)
		}
	}
	return claims[:min(len(claims), maxClaims)]
}

// checkClaims asks all runs that claim the same ID whether they exist. memberlist's
// ping contains the name of the run, so no other process answers it, not even one that
// has the same address now.
func (g *Gossip) checkClaims(ctx context.Context) {
	claims := g.view.claims()
	var all sync.WaitGroup
	for _, r := range claims {
		all.Go(func() {
			r.reply = silent
			if r.run == g.view.run || g.ping(r) {
				r.reply = answered
			}
			if r.reply == answered && r.run != g.view.run && r.instance == g.config.InstanceID {
				g.join(ctx, []string{r.addr}) // to learn its seniority
				g.join(ctx, []string{r.addr}) // and its log, which it describes once it knows this run
			}
		})
	}
	all.Wait()
	g.view.recordReplies(claims)
	if g.view.becomeSenior() {
		g.announce()
	}
}

// ping reports whether a run answers. It takes at most half a second.
func (g *Gossip) ping(r *record) bool {
	addr, err := netip.ParseAddrPort(r.addr)
	if err != nil {
		return false
	}
	_, err = g.list.Ping(r.run, net.UDPAddrFromAddrPort(addr))
	return err == nil
}

// recordReplies records which runs have answered, and the conflicts between them.
func (v *view) recordReplies(claims []*record) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var conflicting []*record
	for _, asked := range claims {
		r := v.runs[asked.run]
		if r == nil || !r.alive {
			continue
		}
		if r.reply != asked.reply {
			r.reply = asked.reply
			v.changed()
		}
		// The conflict makes the later run stop, so it must be certain which one that is.
		if r.reply == answered && (!v.isCopy(r) || r.order != orderUnknown) {
			conflicting = append(conflicting, r)
		}
	}
	for _, older := range conflicting {
		for _, newer := range conflicting {
			// Two runs cannot have the same address. If both have answered, the second answer was a
			// recorded one, which an attacker has sent again.
			if older.id == newer.id && older.addr != newer.addr && older.joinedBefore(newer) {
				v.recordIDConflict(older, newer)
			}
		}
	}
}
