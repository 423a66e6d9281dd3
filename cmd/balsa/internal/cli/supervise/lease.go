package supervise

import (
	"context"
	"time"
)

// Lease is the time for which a job may run. It can become longer.
type Lease interface {
	// Deadlines returns when the job is asked to end, and when it is killed, unless the lease is
	// renewed before.
	Deadlines() (stop, kill time.Time)
	// Context ends when the lease may be over, which can be before the deadlines.
	Context() context.Context
}

// CutShortError means that a job was stopped or not started, because its lease was about to end.
type CutShortError struct {
	// Code is the exit code of the job. It is 0 for one that has handled the signal, or has not run.
	Code ExitCode
}

func (e *CutShortError) Error() string { return "the command was cut short" }

// isOver reports whether a lease may be over. In a process that was suspended, the clock tells that
// before the context does.
func isOver(l Lease) bool {
	if l == nil {
		return false
	}
	_, kill := l.Deadlines()
	return l.Context().Err() != nil || !time.Now().Before(kill)
}

// checkInterval returns how often to look for a renewal.
func checkInterval(stop, kill time.Time) time.Duration { return kill.Sub(stop) / 8 }

// awaitRenewal waits while a job would be stopped as soon as it starts. It returns false if the lease
// ends before ctx.
func awaitRenewal(ctx context.Context, l Lease) bool {
	for !isOver(l) {
		stop, kill := l.Deadlines()
		if time.Now().Before(stop) {
			return true
		}
		select {
		case <-ctx.Done():
			return true
		case <-l.Context().Done():
		case <-time.After(min(checkInterval(stop, kill), time.Second)):
		}
	}
	return false
}

// enforce stops a job at the deadlines of its lease. It returns when the job has ended, and reports
// whether the job was cut short.
func (s *Supervisor) enforce(j *job, l Lease, ended <-chan struct{}) (cut bool) {
	var guarded time.Time
	for !isOver(l) {
		stop, kill := l.Deadlines()
		if !kill.Equal(guarded) {
			j.setDeadline(kill)
			guarded = kill
		}
		if !cut && !time.Now().Before(stop) {
			j.terminate()
			s.noticef("the lock could not be renewed in time; stopping the command before another process can get the lock")
			cut = true
		}
		next := stop
		if cut {
			next = kill
		}
		select {
		case <-ended:
			return cut || isOver(l) || !time.Now().Before(guarded)
		case <-l.Context().Done():
		case <-time.After(min(time.Until(next), checkInterval(stop, kill))):
		}
		if !time.Now().Before(guarded) {
			break // a renewal has come too late for the guard
		}
	}
	j.kill()
	s.noticef("the lock is lost; killing the command")
	<-ended
	return true
}
