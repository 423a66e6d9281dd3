package sim

import (
	"fmt"
	"math/rand/v2"
)

// Time is virtual time. It jumps from one event to the next and is independent of real
// time.
type Time int64

// oneTick is the length of one tick of an accurate clock.
const oneTick Time = 1000

// String returns the time in ticks, with three decimals.
func (t Time) String() string { return fmt.Sprintf("%d.%03d", t/oneTick, t%oneTick) }

func ticks(n int) Time { return Time(n) * oneTick }

// queue holds the scheduled events. Events run in order of time, then of rank, then in
// the order in which they were scheduled, so that a run is repeatable. Actions come
// before everything else that happens at the same time. So an action has the same effect
// whether it is drawn during the run or read from a scenario (see scenario.go).
type queue struct {
	now  Time
	seq  uint64
	heap []event
}

type event struct {
	at   Time
	rank rank
	seq  uint64
	do   func()
}

// rank orders events at the same time.
type rank uint8

const (
	outside rank = iota // actions on the cluster
	inside              // events in the cluster
	atLast              // only when no other event is left at that time
)

func (e event) before(f event) bool {
	switch {
	case e.at != f.at:
		return e.at < f.at
	case e.rank != f.rank:
		return e.rank < f.rank
	}
	return e.seq < f.seq
}

// at schedules an event in the cluster. The time must not be in the past.
func (q *queue) at(t Time, do func()) { q.schedule(event{at: t, rank: inside, do: do}) }

func (q *queue) schedule(e event) {
	if e.at < q.now {
		panic(fmt.Sprintf("sim: event scheduled for %s at %s", e.at, q.now))
	}
	q.seq++
	e.seq = q.seq
	q.heap = append(q.heap, e)
	i := len(q.heap) - 1
	for i > 0 {
		parent := (i - 1) / 2
		if !q.heap[i].before(q.heap[parent]) {
			break
		}
		q.heap[i], q.heap[parent] = q.heap[parent], q.heap[i]
		i = parent
	}
}

// next removes the earliest event, advances the clock to it and returns it. If no event
// is scheduled up to the deadline, it returns false and changes nothing.
func (q *queue) next(deadline Time) (event, bool) {
	if len(q.heap) == 0 || q.heap[0].at > deadline {
		return event{}, false
	}
	first := q.heap[0]
	n := len(q.heap) - 1
	q.heap[0] = q.heap[n]
	q.heap[n] = event{}
	q.heap = q.heap[:n]
	for i := 0; ; {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < n; child++ {
			if q.heap[child].before(q.heap[least]) {
				least = child
			}
		}
		if least == i {
			break
		}
		q.heap[i], q.heap[least] = q.heap[least], q.heap[i]
		i = least
	}
	q.now = first.at
	return first, true
}

// random is one stream of random numbers. Every part of the simulation has its own
// stream, derived from the seed, so that a change in how one part uses its numbers barely
// affects the others.
type random struct{ *rand.Rand }

func newRandom(seed uint64, stream string) random {
	h := uint64(14695981039346656037)
	for _, b := range []byte(stream) {
		h = (h ^ uint64(b)) * 1099511628211
	}
	return random{rand.New(rand.NewPCG(seed, h))}
}

// coin returns true with probability 1/2.
func (r random) coin() bool { return r.IntN(2) == 0 }

// chance returns true with probability p.
func (r random) chance(p float64) bool { return p > 0 && r.Float64() < p }

// between returns a uniformly random time in [lo, hi].
func (r random) between(lo, hi Time) Time {
	if hi <= lo {
		return lo
	}
	return lo + Time(r.Int64N(int64(hi-lo)+1))
}

// around returns a random time whose mean is the given number of ticks.
func (r random) around(meanTicks int) Time { return r.between(1, 2*ticks(meanTicks)) }

// pick returns one of the values.
func pick[T any](r random, values ...T) T { return values[r.IntN(len(values))] }
