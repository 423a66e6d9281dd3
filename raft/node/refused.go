package node

import (
	"errors"
	"time"

	"balsa/raft"
)

// refusedMessages counts the messages that the guard has refused since the last log line.
type refusedMessages struct {
	count  int
	logged time.Time
}

// refusalLogInterval is the time between two log lines about refused messages. A process that
// sends one by mistake often sends thousands.
const refusalLogInterval = time.Minute

// mayStep reports whether a message can go to the core now. The guard may refuse it, or it may have to wait for
// a comparison: see compare.go.
func (l *loop) mayStep(m raft.Message) bool {
	return l.diverged == nil && !l.refuses(m, l.guard.Check(m)) && !l.holdForComparison(m)
}

// refuses handles the guard's result for a message, and reports whether it is an error.
func (l *loop) refuses(m raft.Message, err error) bool {
	if diverged, ok := errors.AsType[*raft.DivergedError](err); ok {
		l.diverged = diverged
	} else if errors.Is(err, raft.ErrImpossibleMessage) {
		l.logRefused(m, err)
	}
	return err != nil
}

func (l *loop) logRefused(m raft.Message, reason error) {
	r, now := &l.refused, time.Now()
	r.count++
	if !r.logged.IsZero() && now.Sub(r.logged) < refusalLogInterval {
		return
	}
	l.node.cfg.Logger.Warn("raft: ignoring messages that no server of this cluster can have sent. Find the process that sends them and stop it; "+
		"if it is a member, an old copy of a data directory is probably in use: see \"Diverged logs\" in docs/run/recovery.md",
		"sender", m.From, "reason", reason, "count", r.count)
	*r = refusedMessages{logged: now}
}
