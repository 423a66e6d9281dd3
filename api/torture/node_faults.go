package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// The values of [Config.Faults].
const (
	killOne   = "kill"
	killAll   = "kill-all"
	pauseOne  = "pause"
	pauseAll  = "pause-all"
	isolation = "partition"
	cutLink   = "cut-link"
	oneWay    = "one-way"
	slowLink  = "slow-link"
	allFaults = "all"
	noFaults  = "none"
)

// checkFaults returns an error if [Config.Faults] is invalid.
func checkFaults(cfg Config) error {
	known := []string{killOne, killAll, pauseOne, pauseAll, isolation, cutLink, oneWay, slowLink, powerLoss, allFaults}
	if len(cfg.Faults) > 0 && len(cfg.Nodes) == 0 {
		return errors.New("torture: --faults needs --node")
	}
	for _, kind := range cfg.Faults {
		if !slices.Contains(known, kind) && (kind != noFaults || len(cfg.Faults) > 1) {
			return fmt.Errorf("torture: invalid fault %q: want some of %s, or only %s", kind, strings.Join(known, ", "), noFaults)
		}
	}
	return nil
}

// chooseKinds returns the kinds of faults to inject. It fails if one that is named is not possible.
func (r *Run) chooseKinds() ([]string, error) {
	c, named := r.cluster, r.cfg.Faults
	all := slices.Contains(named, allFaults)
	kinds := slices.Clone(named)
	if all || len(named) == 0 {
		kinds = append(kinds, killOne, pauseOne)
		if len(c.members) > 1 {
			kinds = append(kinds, killAll, pauseAll)
		}
		if c.network.proxies > 0 {
			kinds = append(kinds, isolation)
		}
	}
	if all && c.withoutDisks != nil {
		r.leaveOut("--faults all leaves out "+powerLoss, c.withoutDisks)
	} else if all {
		kinds = append(kinds, powerLoss)
	}
	partial := []string{cutLink, oneWay, slowLink}
	isNamed := func(kind string) bool { return slices.Contains(named, kind) }
	var obstacle error
	switch {
	case c.network.proxies == 0:
		partial = slices.Insert(partial, 0, isolation)
		obstacle = errors.New("a partition needs proxies: let the nodes reach each other at {proxy1}, {proxy2} and so on")
	case len(c.members) == 1:
		obstacle = errors.New("a partial partition needs several nodes")
	}
	switch {
	case obstacle != nil && slices.ContainsFunc(partial, isNamed):
		return nil, fmt.Errorf("torture: %w", obstacle)
	case obstacle != nil && all:
		r.leaveOut("--faults all leaves out "+strings.Join(partial, ", "), obstacle)
	case obstacle != nil && len(named) == 0 && len(c.members) > 1:
		r.leaveOut("the default faults leave out "+isolation, obstacle)
	case all:
		kinds = append(kinds, partial...)
	}
	return kinds, nil
}

// leaveOut tells the user, at once and in the summary, that some faults are not possible.
func (r *Run) leaveOut(text string, reason error) {
	r.cfg.Logger.Warn(text, "reason", reason)
	r.leftOut = append(r.leftOut, reservation{text, reason.Error()})
}

// nodeFaults returns one round of faults for the nodes of the cluster.
func (r *Run) nodeFaults() ([]*nemesis, error) {
	c := r.cluster
	kinds, err := r.chooseKinds()
	if err != nil {
		return nil, err
	}
	rng := rand.New(rand.NewPCG(r.cfg.Seed, uint64(r.cfg.Clients))) // the clients use the lower numbers
	all := func() []*member { return c.members }
	anyOne := func() []*member { return []*member{c.members[rng.IntN(len(c.members))]} }
	var round []*nemesis
	addFault := func(kind, name string, inject func() error) {
		if slices.Contains(kinds, kind) {
			round = append(round, &nemesis{kind: kind, name: name, label: kind, inject: inject})
		}
	}
	add := func(kind, name string, inject func([]*member) error, victims func() []*member) {
		addFault(kind, name, func() error {
			members := victims()
			if len(members) < len(c.members) {
				r.fault.name += fmt.Sprint(" of node ", members[0].id)
			}
			return inject(members)
		})
	}
	add(killAll, killAll, r.kill, all)
	add(killOne, killOne, r.kill, anyOne)
	for i, m := range c.members {
		inject := func() error { return r.isolateLeader(i) }
		if i == len(c.members)-1 {
			inject = r.isolateFollower
		}
		addFault(isolation, fmt.Sprintf("%s %d of %d", isolation, i+1, len(c.members)), inject)
		if !slices.Contains(kinds, isolation) { // then a pause must hit the leader
			add(pauseOne, fmt.Sprintf("%s of node %d", pauseOne, m.id), r.pause, func() []*member { return []*member{m} })
		}
	}
	addFault(cutLink, cutLink, func() error { return r.disturbLink(rng, "link cut", 0) })
	addFault(oneWay, oneWay+" from a node", func() error { return r.cutOneWay(rng, false) })
	addFault(oneWay, oneWay+" to a node", func() error { return r.cutOneWay(rng, true) })
	addFault(slowLink, slowLink, func() error { return r.disturbLink(rng, "slow link", slowLinkDelay) })
	if slices.Contains(kinds, isolation) {
		add(pauseOne, pauseOne, r.pause, anyOne)
	}
	add(pauseAll, pauseAll, r.pause, all)
	// By now the store has old data, and probably snapshots.
	add(killAll, "the second "+killAll, r.kill, all)
	add(powerLoss, powerLoss, r.cutPower, all)
	return round, nil
}

// annotate records an event of some nodes, in the history and in their logs.
func (r *Run) annotate(members []*member, text string) (end func()) {
	var ends []func()
	for _, m := range members {
		m.note(text)
		ends = append(ends, r.recorder.Annotate(fmt.Sprint("node ", m.id), text))
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

func (r *Run) kill(members []*member) error {
	if len(members) == len(r.cluster.members) {
		r.killAfterWrites()
		return nil
	}
	defer r.annotate(members, "killed")()
	r.cluster.kill(members)
	r.lookForSurvivors(members, "killed", func(*period) { r.holdUntilWrite() }) // the node falls behind the others
	r.cluster.start(members)
	return nil
}

// killsInRow is the number of kills in one fault that hits all nodes.
const killsInRow = 4

// killAfterWrites kills and restarts all nodes several times. A store that acknowledges a write too
// early loses it only within milliseconds. So the client that receives an acknowledgement kills the
// nodes, and no later write hides the loss.
func (r *Run) killAfterWrites() {
	var first sync.Once
	r.restartAfterWrites(false, func(time.Time) {
		defer r.annotate(r.cluster.members, "killed")()
		r.cluster.kill(r.cluster.members)
		first.Do(func() { r.stayDown("killed") })
		r.cluster.start(r.cluster.members)
	})
}

// restartAfterWrites calls restartAll several times. If lastIsAlone is set, no other request is in
// progress the last time.
func (r *Run) restartAfterWrites(lastIsAlone bool, restartAll func(since time.Time)) {
	restart := func(since time.Time) {
		restartAll(since)
		r.fault.ended = time.Now()
	}
	if !r.afterWrite(r.faultTime(), false, restart) {
		restart(time.Now())
	}
	timeToStart := r.cfg.FaultInterval + r.cfg.RecoveryTimeout // as in awaitRecovery
	for kills := 1; kills < killsInRow && r.afterWrite(timeToStart, lastIsAlone && kills == killsInRow-1, restart); kills++ {
	}
}

// afterWrite lets a client write a new key, and call do directly after the response. It returns
// false if that does not happen in time. A deletion comes before, because a store may also lose
// only those of its recent changes. do receives the time just before that deletion.
func (r *Run) afterWrite(timeout time.Duration, isAlone bool, do func(since time.Time)) (done bool) {
	ctx, cancel := context.WithTimeout(r.working, timeout)
	defer cancel()
	var first sync.Once
	r.deleteNewKey(func(since time.Time) {
		r.addWrite(isAlone, func(*worker, *key) {
			first.Do(func() {
				do(since)
				done = true
				cancel()
			})
		})
	})
	<-ctx.Done()
	first.Do(func() {}) // waits for the client, or keeps it from calling do later
	return done
}

func (r *Run) pause(members []*member) error {
	defer r.annotate(members, "paused")()
	groups := r.cluster.track(members)
	signalGroups(groups, sigStop)
	defer signalGroups(groups, sigContinue)
	r.awaitPause(groups)
	r.lookForSurvivors(members, "paused", func(*period) {
		if len(members) < len(r.cluster.members) {
			r.holdUntilWrite()
		} else {
			r.awaitEndOfFault()
		}
	})
	return nil
}
