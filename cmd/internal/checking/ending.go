package checking

import "time"

const (
	// enoughOperations is how many must succeed before a run without --duration ends.
	enoughOperations = 2000
	// maxOvertime is how long it may go on for that.
	maxOvertime = 90 * time.Second
)

// ending decides whether a run goes on after its --duration.
type ending struct {
	awaitsFaults bool
	operations   int // that should succeed

	overtimeBegan time.Time
	lacksWork     bool // the overtime was not enough
}

// ending returns the end of a run. faultsFit means that --duration has room for each fault. The
// run then waits for all of them, because a store that elects slowly makes them last longer.
func (t *Torture) ending(faultsFit bool) ending {
	e := ending{awaitsFaults: faultsFit && len(t.Config.Nodes) > 0}
	if t.isDefault("duration") {
		e.operations = enoughOperations
		if rate := t.Config.MaxPerSecond; rate > 0 && rate < enoughOperations {
			e.operations = min(e.operations, rate*int(t.Duration.Seconds())/2) // the user wants few
		}
	}
	return e
}

func (e *ending) isReached(now time.Time, faultsLeft, succeeded int) bool {
	if e.awaitsFaults && faultsLeft > 0 {
		return false
	}
	if succeeded >= e.operations || succeeded == 0 { // more time does not help a store that is down
		return true
	}
	if e.overtimeBegan.IsZero() {
		e.overtimeBegan = now
	}
	e.lacksWork = now.Sub(e.overtimeBegan) >= maxOvertime
	return e.lacksWork
}
