package sim

import (
	"errors"
	"maps"
	"slices"

	"balsa/raft"
)

// Shrink looks for a shorter scenario that violates the same rule, by delta debugging
// (Zeller and Hildebrandt, 2002): it removes some actions, checks whether the rule is
// still violated, and if so continues from there. This works because any subset of the
// actions is a valid run. It ends when nothing more can be removed, after the given
// number of replays, or when stop returns true, unless stop is nil.
//
// It returns an error if the scenario violates no rule. The returned scenario has its
// Ending set, and shows the harm if the given one does.
func Shrink(s Scenario, replays int, stop func() bool) (Scenario, error) {
	return shrink(s, replays, stop, func(s Scenario) (Result, error) { return Replay(s, nil) })
}

// shrink is like Shrink, with another function that replays a scenario and returns the
// violation.
func shrink(s Scenario, replays int, stop func() bool, replay func(Scenario) (Result, error)) (Scenario, error) {
	result, err := replay(s)
	violation, ok := errors.AsType[*Violation](err)
	if !ok {
		return s, errors.Join(errors.New("sim: cannot shrink a scenario that violates no rule"), err)
	}
	s.Ending = EndingOf(result, err)
	k := &shrinker{best: s, want: violation, at: violation.At, left: replays, stop: stop, replay: replay}
	k.endEarly()
	for before := -1; before != k.size() && !k.done(); {
		before = k.size()
		k.dropKinds()
		k.dropNodes()
		k.dropActions()
		k.plainCore()
		k.roundTimes()
	}
	return k.best, nil
}

// Simplify looks for a random run that has the same violation with fewer kinds of faults,
// fewer nodes and fewer ticks. For each simplification it tries the seed and the next
// few. Such a run shrinks better than one with all kinds of faults. If it finds none, or
// stop returns true first, it returns the options unchanged.
func Simplify(o Options, want *Violation, stop func() bool) Options {
	violates := func(o Options) (Options, bool) {
		for range simplifySeeds {
			if stop() {
				break
			}
			_, err := Run(o)
			if v, ok := errors.AsType[*Violation](err); ok && v.repeats(want) {
				return o, true
			}
			o.Seed++
		}
		return o, false
	}
	if o.Faults != nil {
		return o
	}
	for _, name := range KindNames() {
		without := o
		without.Kinds = maps.Clone(o.Kinds)
		if without.Kinds == nil {
			without.Kinds = map[string]bool{}
		}
		if on, known := without.Kinds[name]; known && !on {
			continue
		}
		without.Kinds[name] = false
		if found, ok := violates(without); ok {
			o = found
		}
	}
	for _, nodes := range []int{1, 2, 3} {
		fewer := o
		if fewer.Nodes = nodes; o.Nodes == 0 || nodes < o.Nodes {
			if found, ok := violates(fewer); ok {
				o = found
				break
			}
		}
	}
	for _, ticks := range []int{150, 400} {
		shorter := o
		if shorter.Ticks = ticks; o.Ticks == 0 || ticks < o.Ticks {
			if found, ok := violates(shorter); ok {
				return found
			}
		}
	}
	return o
}

// simplifySeeds is the number of seeds to try for each simplification.
const simplifySeeds = 12

// shrinker is a search for a short scenario.
type shrinker struct {
	best Scenario
	want *Violation
	// at is the time of the violation.
	at     Time
	left   int
	stop   func() bool
	replay func(Scenario) (Result, error)
}

func (k *shrinker) done() bool { return k.left <= 0 || k.stop != nil && k.stop() }

// size is the measure to minimize: mainly the number of actions.
func (k *shrinker) size() int { return len(k.best.Actions)*maxNodes + k.best.Servers }

// try replays a scenario, and makes it the best one if it violates the rule.
func (k *shrinker) try(s Scenario) bool {
	if k.done() {
		return false
	}
	k.left--
	s.Ending = nil
	result, err := k.replay(s)
	violation, ok := errors.AsType[*Violation](err)
	if !ok || !violation.repeats(k.want) {
		return false
	}
	s.Ending = EndingOf(result, err)
	k.best, k.at = s, violation.At
	return true
}

// with returns the best scenario with other actions.
func (k *shrinker) with(actions []Action) Scenario {
	s := k.best
	s.Actions = actions
	return s
}

// without returns the best scenario without some of its actions.
func (k *shrinker) without(drop func(Action) bool) Scenario {
	return k.with(slices.DeleteFunc(slices.Clone(k.best.Actions), drop))
}

// endEarly removes the actions after the violation, and ends the faults right after it.
func (k *shrinker) endEarly() {
	s := k.without(func(a Action) bool { return a.at > k.at })
	s.Ticks = min(s.Ticks, int(k.at/oneTick)+1)
	k.try(s)
}

// group identifies similar actions, which may all be irrelevant.
type group struct {
	verb  Verb
	point choicePoint
	kind  messageKind
}

func groupOf(a Action) group { return group{a.Verb, a.point, a.kind} }

// dropKinds removes all overrides, and then all actions of a group, the largest group
// first.
func (k *shrinker) dropKinds() {
	if k.try(k.without(func(a Action) bool { return a.Verb == Next })) {
		k.endEarly()
	}
	count := map[group]int{}
	var groups []group
	for _, a := range k.best.Actions {
		g := groupOf(a)
		if count[g]++; count[g] == 1 {
			groups = append(groups, g)
		}
	}
	slices.SortStableFunc(groups, func(a, b group) int { return count[b] - count[a] })
	for _, g := range groups {
		k.try(k.without(func(a Action) bool { return groupOf(a) == g }))
	}
	k.endEarly()
}

// dropActions removes parts of the actions: first halves, in the end single ones.
func (k *shrinker) dropActions() {
	for size := (len(k.best.Actions) + 1) / 2; size > 0; size /= 2 {
		for from := 0; from < len(k.best.Actions) && !k.done(); {
			actions := k.best.Actions
			rest := slices.Concat(actions[:from], actions[min(from+size, len(actions)):])
			if !k.try(k.with(rest)) {
				from += size
			}
		}
	}
	k.endEarly()
}

// dropNodes removes nodes, with all their actions.
func (k *shrinker) dropNodes() {
	for id := raft.NodeID(k.best.Servers); id > 0 && k.best.Servers > 1; id-- {
		k.try(withoutNode(k.best, id))
	}
}

// withoutNode removes a node from a scenario. The IDs of the following nodes decrease by
// one.
func withoutNode(s Scenario, gone raft.NodeID) Scenario {
	if int(gone) <= s.nodes && s.nodes > 1 {
		s.nodes--
	}
	s.Servers--
	moved := func(id raft.NodeID) raft.NodeID {
		if id > gone {
			return id - 1
		}
		return id
	}
	var actions []Action
	for _, a := range s.Actions {
		if a.node == gone || a.peer == gone {
			continue
		}
		a.node, a.peer = moved(a.node), moved(a.peer)
		links := a.links
		a.links = nil
		for _, l := range links {
			if l.From != gone && l.To != gone {
				a.links = append(a.links, Link{moved(l.From), moved(l.To)})
			}
		}
		if a.change != nil {
			change := memberChange{baseIndex: a.change.baseIndex}
			for _, server := range a.change.set {
				if server.id != gone {
					server.id = moved(server.id)
					change.set = append(change.set, server)
				}
			}
			for _, id := range a.change.remove {
				if id != gone {
					change.remove = append(change.remove, moved(id))
				}
			}
			a.change = &change
		}
		actions = append(actions, a)
	}
	s.Actions = actions
	return s
}

// plainCore resets the limits of the cores to their defaults, and removes unused clients
// and keys.
func (k *shrinker) plainCore() {
	for i := range coreLimits(&k.best.Core) {
		s := k.best
		if limit := coreLimits(&s.Core)[i].value; *limit != 0 {
			*limit = 0
			k.try(s)
		}
	}
	s := k.best
	s.clients, s.keys = 0, 1
	for _, a := range s.Actions {
		s.clients, s.keys = max(s.clients, a.client), max(s.keys, a.key+1)
	}
	if s.clients != k.best.clients || s.keys != k.best.keys {
		k.try(s)
	}
}

// roundTimes rounds times to whole ticks: all of them or, if there are few actions, as
// many as possible.
func (k *shrinker) roundTimes() {
	round := func(t Time) Time { return t / oneTick * oneTick }
	roundAt := func(a *Action) { a.at = round(a.at) }
	roundOther := func(a *Action) {
		a.length = round(a.length)
		if a.Verb == Next && choicePoints[a.point].unit == isTime && Time(a.value) > oneTick {
			a.value = int64(round(Time(a.value)))
		}
	}
	for _, simplify := range []func(*Action){roundAt, roundOther} {
		all := slices.Clone(k.best.Actions)
		for i := range all {
			simplify(&all[i])
		}
		if slices.EqualFunc(all, k.best.Actions, sameTimes) || k.try(k.with(all)) || len(all) > fewActions {
			continue
		}
		for i := range all {
			one := slices.Clone(k.best.Actions)
			simplify(&one[i])
			if i > 0 && one[i].at < one[i-1].at || sameTimes(one[i], k.best.Actions[i]) {
				continue
			}
			k.try(k.with(one))
		}
	}
}

// fewActions is the largest number of actions to round one by one.
const fewActions = 60

func sameTimes(a, b Action) bool { return a.at == b.at && a.length == b.length && a.value == b.value }
