package modelcheck

import (
	"fmt"
	"slices"
	"strings"
)

// result is the result of an exploration.
type result struct {
	// states is the number of distinct states reached. transitions is the number of
	// actions tried that had an effect. depth is the largest distance of a state from the
	// initial one, in actions.
	states, transitions, depth int
	// exhausted reports whether every reachable state was explored.
	exhausted bool
	// servers, messages and histories are the numbers of distinct ones. steps is how
	// often a core was run.
	servers, messages, histories, steps int
	// counterexample is a shortest path to a violation, or nil.
	counterexample *counterexample
}

// counterexample is a sequence of actions from the initial state to a violation.
type counterexample struct {
	actions   []action
	violation violation
}

// explore visits every reachable state in breadth-first order. It ends when all states
// are visited, at the first violation, or when keepGoing returns false. It calls keepGoing every
// few thousand states.
func (c *checker) explore(keepGoing func(result) bool) (result, error) {
	s, err := newSearch(c)
	if err != nil {
		return result{}, err
	}
	return s.run(keepGoing), nil
}

// search is an exploration in progress.
type search struct {
	c       *checker
	visited *fingerprints
	// parents and taken describe how each state was first reached: the number of its
	// parent state, and the index of the choice there.
	parents, taken []uint32
	// level contains the remaining states at the current distance, packed, and next those
	// that are one action further.
	level, next []uint32
	result      result
	step        step
	w           world
	list        []choice
	// seen, if set, is called for each visited state.
	seen func(*world)
}

func newSearch(c *checker) (*search, error) {
	s := &search{c: c, visited: newFingerprints(), step: step{c: c}}
	refs, err := c.bootstrapServers()
	if err != nil {
		return nil, err
	}
	copy(s.w.servers[:], refs)
	s.w.history = c.addHistory(&history{})
	s.visited.add(c.fingerprint(&s.w))
	s.parents, s.taken = append(s.parents, 0), append(s.taken, 0)
	s.next = s.w.pack(s.next, c.scope.servers())
	return s, nil
}

// reportEvery is the number of states between two calls of keepGoing.
const reportEvery = 1 << 14

func (s *search) run(keepGoing func(result) bool) result {
	for number := 0; len(s.next) > 0; s.result.depth++ {
		s.level, s.next = s.next, s.level[:0]
		for rest := s.level; len(rest) > 0; number++ {
			rest = s.w.unpack(rest, s.c.scope.servers())
			if !s.visit(number) {
				return s.summary()
			}
			if number%reportEvery == 0 && keepGoing != nil && !keepGoing(s.summary()) {
				return s.summary()
			}
		}
	}
	s.result.depth--
	s.result.exhausted = true
	return s.summary()
}

// visit tries everything that can happen in a state. It returns false after a violation.
func (s *search) visit(number int) bool {
	if s.seen != nil {
		s.seen(&s.w)
	}
	s.list = s.c.choices(&s.w, s.list)
	for k, o := range s.list {
		if !s.step.take(&s.w, o) {
			continue
		}
		s.result.transitions++
		if s.step.violation != nil {
			s.result.counterexample = &counterexample{actions: s.pathTo(number, k), violation: *s.step.violation}
			return false
		}
		if s.visited.add(s.c.fingerprint(&s.step.next)) {
			s.parents, s.taken = append(s.parents, uint32(number)), append(s.taken, uint32(k))
			s.next = s.step.next.pack(s.next, s.c.scope.servers())
		}
	}
	return true
}

func (s *search) summary() result {
	s.result.states = len(s.parents)
	s.result.servers, s.result.messages = len(s.c.servers.things), len(s.c.messages.things)
	s.result.histories, s.result.steps = len(s.c.histories.things), len(s.c.steps)
	return s.result
}

// pathTo returns the actions that lead to a state, followed by one more choice there.
func (s *search) pathTo(number, last int) []action {
	choices := []uint32{uint32(last)}
	for ; number > 0; number = int(s.parents[number]) {
		choices = append(choices, s.taken[number])
	}
	slices.Reverse(choices)
	again, err := newSearch(s.c)
	if err != nil {
		panic("modelcheck: cannot restart an explored scope: " + err.Error())
	}
	var actions []action
	for _, k := range choices {
		o := s.c.choices(&again.w, nil)[k]
		actions = append(actions, s.c.action(o))
		again.step.take(&again.w, o)
		again.w, again.step.next = again.step.next, again.w
	}
	return actions
}

// fingerprints is a set of hashes: a hash table with open addressing.
type fingerprints struct {
	slots []uint64
	count int
}

func newFingerprints() *fingerprints { return &fingerprints{slots: make([]uint64, 1<<12)} }

// add adds a hash to the set and returns whether it is new.
func (f *fingerprints) add(hash uint64) bool {
	if hash == 0 {
		hash = 1 // zero marks a free slot
	}
	if 3*f.count > 2*len(f.slots) {
		old := f.slots
		f.slots, f.count = make([]uint64, 2*len(old)), 0
		for _, h := range old {
			if h != 0 {
				f.add(h)
			}
		}
	}
	mask := uint64(len(f.slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		switch f.slots[i] {
		case hash:
			return false
		case 0:
			f.slots[i] = hash
			f.count++
			return true
		}
	}
}

func (x *counterexample) String() string {
	if x == nil {
		return "no counterexample"
	}
	var s strings.Builder
	for i, a := range x.actions {
		fmt.Fprintf(&s, "%3d  %s\n", i+1, a)
	}
	return s.String() + "     " + x.violation.String()
}

func (r result) String() string {
	s := fmt.Sprintf("%d states, %d transitions, depth %d (%d servers, %d messages, %d steps of a core)",
		r.states, r.transitions, r.depth, r.servers, r.messages, r.steps)
	if !r.exhausted && r.counterexample == nil {
		s += ", incomplete"
	}
	return s
}
