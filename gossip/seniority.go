package gossip

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// If two runs use copies of one data directory, the one that joined the cluster first
// continues, and the other one must stop. The restart counters cannot tell which one that is,
// because each copy counts its own restarts. Clocks cannot either: that of a cloned machine is
// often wrong. So the two runs tell each other for how long they have taken part.
//
// There are two exceptions. If a run returns after it was frozen or cut off, a copy may have taken its
// place, and acknowledged writes. That happens when a pod moves to another machine, and the old machine
// wakes up again. The copy then counts as the one that joined first. So does a run whose log is needed:
// see seniority_log.go.
//
// A run that knows that it is the senior one announces generationSenior, so that the other nodes
// know it, too.

const (
	// generationBase is added to the restart counter, so that a run without a counter does not announce
	// generationSenior. It must not shrink, or an upgraded node would look older than its previous run.
	generationBase = 1 << 40
	// generationSenior is announced by a run that has met a copy, and continues.
	generationSenior = 0
)

// announcedGeneration returns the generation with which a run begins. An invalid counter stays so.
func announcedGeneration(counter uint64) uint64 {
	return max(counter, min(counter+generationBase, maxGeneration))
}

// order tells when a run with the data directory of this node has joined, compared with this run.
type order int8

const (
	joinedEarlier order = iota - 1
	orderUnknown
	joinedLater
)

// seniority is for how long a run has taken part in gossip.
type seniority struct {
	// contact is the time since it first heard of a node with another ID. A copy that has run in
	// isolation for a long time must not win.
	contact time.Duration
	uptime  time.Duration
	// unbroken is the time since its last silence ended. It is 0 during a silence.
	unbroken time.Duration
}

const (
	// maxSilence is the time without a probe that counts as a silence. A run usually sends one and
	// receives one every second.
	maxSilence = 5 * time.Second
	// minLead keeps a copy from winning if the silence of both has ended for the same reason, for
	// example because the other nodes have restarted.
	minLead = 2 * time.Second
	// recentReturn is ample for a run that has returned to meet its successor. An older silence must not
	// count: it would make the run lose against a clone from another network.
	recentReturn = time.Minute
)

func (s seniority) compare(other seniority) int {
	switch {
	case s.hasReplaced(other):
		return +1
	case other.hasReplaced(s):
		return -1
	}
	return cmp.Or(cmp.Compare(s.contact, other.contact), cmp.Compare(s.uptime, other.uptime))
}

// hasReplaced reports whether a run was in contact with other nodes while the other run was recently not.
func (s seniority) hasReplaced(other seniority) bool {
	return other.unbroken < recentReturn && s.unbroken > other.unbroken+minLead
}

func (v *view) seniority() seniority {
	s := seniority{uptime: time.Since(v.runs[v.run].since)}
	if !v.firstContact.IsZero() {
		s.contact = time.Since(v.firstContact)
	}
	if !v.isSilent() {
		s.unbroken = time.Since(v.probedSince)
	}
	return s
}

// isSilent also reads the wall clock, because the monotonic one stops while a machine is suspended.
func (v *view) isSilent() bool {
	return max(time.Since(v.lastProbe), time.Since(v.lastProbe.Round(0))) > maxSilence
}

// recordProbe records that this run has received a probe, or the answer to one.
func (v *view) recordProbe() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.isSilent() {
		v.probedSince = time.Now()
	}
	v.lastProbe = time.Now()
}

// seniorityFormat has the name of a run and its seniority. The text is sent in the list of leaving
// runs. It is not a valid name, so it is never taken for one of them.
// A run that compares logs adds comparesLogs.
const (
	seniorityFormat = "%s %d %d %d"
	comparesLogs    = " log"
)

func (v *view) encodeSeniority() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.seniority()
	text := fmt.Sprintf(seniorityFormat, v.run, s.contact, s.uptime, s.unbroken)
	if v.log != nil {
		text += comparesLogs
	}
	return text
}

// applySeniority is called after each exchange of tables, with the texts that the other node has
// added. Its seniority has grown since it was sent, so two runs both take themselves for the
// later one only if the exception begins or ends at that moment. Then both stop, which is safe.
func (v *view) applySeniority(texts []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, text := range texts {
		var run string
		var s seniority
		_, err := fmt.Sscanf(text, seniorityFormat, &run, &s.contact, &s.uptime, &s.unbroken)
		if err != nil || !v.isCopy(v.runs[run]) {
			continue
		}
		own := v.seniority()
		r := v.runs[run]
		byLog, known := 0, true
		if v.log != nil && strings.HasSuffix(text, comparesLogs) {
			byLog, known = v.compareLogs(r, texts)
		}
		if !known {
			continue
		}
		r.order = joinedLater
		if cmp.Or(byLog, s.compare(own), cmp.Compare(v.own.generation, r.generation), cmp.Compare(run, v.run)) > 0 {
			r.order = joinedEarlier
		}
	}
}

// isCopy reports whether r is another run with the data directory of this node.
func (v *view) isCopy(r *record) bool {
	return r != nil && r.run != v.run && r.id == v.own.id && r.instance == v.own.instance
}

// joinedBefore reports whether r has joined before another run with the same ID. Both are running.
func (r *record) joinedBefore(other *record) bool {
	if r.order != other.order {
		return r.order < other.order
	}
	if senior := r.generation == generationSenior; r.instance == other.instance && senior != (other.generation == generationSenior) {
		return senior
	}
	return r.noticedBefore(other)
}

// becomeSenior changes the generation of this run if it has joined before a copy that is running.
// It reports whether that must be announced.
func (v *view) becomeSenior() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	senior := false
	for _, r := range v.runs {
		if r.reply == answered && r.order == joinedEarlier {
			return false
		}
		senior = senior || r.reply == answered && r.order == joinedLater && r.addr != v.runs[v.run].addr
	}
	if !senior || v.own.generation == generationSenior {
		return false
	}
	v.own.generation = generationSenior
	return true
}
