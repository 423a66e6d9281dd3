package history

import (
	"errors"
	"maps"
	"slices"
	"strconv"
)

// process is a client of a Jepsen test. An :info means that it has crashed. Jepsen then starts a
// successor in the same thread, whose number is higher by the number of threads.
type process struct {
	began, crashed int64 // in the history's time; crashed is 0 while it lives
	// after is the highest time of a client before its last call.
	after int64
	// connects is set for a successor until a request has not failed. Jepsen gives such a call its
	// time, then tries to connect, and writes the line only afterwards.
	connects bool
}

// second is in the unit of Jepsen's times.
const second = 1e9

// follow notes a call or a return of a process. It returns an error if the times show that the
// lines are not in the order of the events. In Jepsen's own files, a thread may write the line of a
// call well after it has read the clock. But it does so before it sends the request, so the response
// is later than all earlier lines.
func (j *jepsen) follow(e jepsenEntry, op *Operation, time int64) error {
	p, hasTime := j.processes[op.Client], e.time.notation != noTime
	if p == nil {
		p = &process{began: j.now}
		j.processes[op.Client] = p
		if i := slices.IndexFunc(j.crashed, func(n int) bool { return n < op.Client }); i >= 0 {
			p.connects, j.crashed = true, slices.Delete(j.crashed, i, i+1)
		}
		if hasTime && !p.connects && time < j.latest-second {
			op.Call = time // another log may begin here, and an earlier call accuses no correct store
		}
	}
	if imprecision := min(second/1000, j.duration()/1000); hasTime && time < p.after-imprecision {
		return errors.New("the :time goes back, so the lines are not in the order in which they happened; if they are several logs with one clock, sort them by :time")
	}
	if e.kind == ":invoke" {
		if p.after = j.latest; hasTime && time < j.lastResponse && !p.connects {
			j.late, j.delay = j.late+1, max(j.delay, j.lastResponse-time)
		}
		if p.crashed != 0 { // not Jepsen: the client has kept its number
			p.crashed, j.crashed = 0, slices.DeleteFunc(j.crashed, func(n int) bool { return n == op.Client })
		}
	} else {
		j.lastResponse, p.connects = max(j.lastResponse, time), p.connects && e.kind == ":fail"
	}
	if e.kind == ":info" && op.ClientName == "" {
		p.crashed, j.crashed = j.now, append(j.crashed, op.Client)
	}
	j.latest = max(j.latest, time)
	return nil
}

func (j *jepsen) duration() int64 {
	return j.clock.convert(j.clock.last) - j.clock.convert(j.clock.first)
}

// checkOverlaps returns an error if the times show that requests overlap, but the lines do not. A
// program has then written both lines of each request after its response, and their order would
// accuse a correct store. In Jepsen's own files, late calls are rare, and only a little late.
func (j *jepsen) checkOverlaps() error {
	const several = 10
	if j.late > j.overlapping && (j.late >= several || j.delay > min(second/100, j.duration()/10)) {
		return errors.New("the times show that requests overlap, but the order of the lines does not; write the line of a call before the request is sent, or sort the lines by their times")
	}
	return nil
}

// passOnLocks makes each successor the same client as the first process of its thread, so that it
// may release a lock from before a crash. Its own number remains as its name.
func (j *jepsen) passOnLocks() {
	threads := j.threads()
	for i := range j.history.Operations {
		if op := &j.history.Operations[i]; threads > 0 && op.Client >= threads {
			op.Client, op.ClientName = op.Client%threads, strconv.Itoa(op.Client)
		}
	}
}

// threads returns the lowest number of threads that explains all higher processes as successors,
// or 0. The file does not contain that number.
func (j *jepsen) threads() int {
	numbers := slices.Sorted(maps.Keys(j.processes))
	last := numbers[len(numbers)-1]
	for _, predecessor := range slices.Backward(numbers[:len(numbers)-1]) {
		threads := last - predecessor
		isUnexplained := func(n int) bool {
			p := j.processes[n-threads]
			return n >= threads && (p == nil || p.crashed == 0 || p.crashed > j.processes[n].began)
		}
		if !isUnexplained(last) && !slices.ContainsFunc(numbers, isUnexplained) {
			return threads
		}
	}
	return 0
}
