package sim

import (
	"fmt"
	"slices"
	"strings"

	"balsa/raft"
)

// Explore is like [Open], but the run continues after a violation, to show its
// consequences: see [Hand.Violations].
//
// A core that detects a violated invariant panics. Its process then ends as in a crash
// ([ServerView].Stopped has the reason), and can be started again.
func Explore(s Scenario) (*Hand, error) { return open(s, true) }

// liveness is the rule that a cluster recovers after all faults. Only Recover checks it,
// and it then always ends the run.
const liveness = "Liveness"

// incident identifies a violation, so that it is reported once and not after every step.
type incident struct {
	rule string
	// harm tells a broken guarantee from a harmless violation of the same rule, which may precede it.
	harm bool
	subject
}

// subject is what a violation is about: a server, in a term or between two starts, or an
// entry, given by its index or by the hash of the log up to it. The zero value stands for
// the violation's detail.
type subject struct {
	server raft.NodeID
	term   raft.Term
	number uint64
	detail string
}

// process returns the subject of violations that end when the server restarts.
func (n *node) process() subject { return subject{server: n.id, number: uint64(n.incarnation)} }

// Violations returns all violations so far, if the run continues after them. Each is
// reported once, when it is found.
func (h *Hand) Violations() []Violation { return slices.Clone(h.w.violations) }

// continues reports whether the run continues after a violation.
func (w *world) continues() bool { return w.incidents != nil }

// record records a violation, unless it is known.
func (w *world) record(v Violation, about subject) {
	if about == (subject{}) {
		about.detail = v.Detail
	}
	if x := (incident{v.Rule, v.Harm != "", about}); !w.incidents[x] {
		w.incidents[x] = true
		v.At, v.Action = w.now, w.action
		w.violations = append(w.violations, v)
	}
}

// brokenInvariant begins the text with which a core panics.
const brokenInvariant = "raft: broken invariant: "

// stopOnPanic ends a process whose core has panicked because of a violated invariant.
func (n *node) stopOnPanic() {
	if !n.w.continues() {
		return // the panic ends the run
	}
	switch p := recover(); {
	case p == nil:
	case strings.HasPrefix(fmt.Sprint(p), brokenInvariant):
		n.stopItself(strings.TrimPrefix(fmt.Sprint(p), brokenInvariant))
	default:
		panic(p) // a bug in the simulator
	}
}

// stopItself ends a process that cannot continue.
func (n *node) stopItself(why string) {
	n.w.report(Violation{Rule: "Assertion", Detail: fmt.Sprintf("%s stops itself: %s", n.id, why)}, subject{server: n.id, term: n.core.Term()})
	n.tells("stops itself: %s", why)
	n.crash("stops itself")
	n.stopped = why
	if n.w.hand == nil { // during the recovery check, an operator starts it again
		n.w.at(n.w.now+n.w.timeout(), func() {
			if !n.up {
				n.start()
			}
		})
	}
}

// refuse reports a request of a core that its host cannot fulfil. If the run continues,
// the process ends, like that of a real host.
func (n *node) refuse(rule, format string, args ...any) {
	detail := fmt.Sprintf(format, args...)
	n.w.violated(rule, n.id.String()+" "+detail)
	if n.w.continues() {
		n.later(0, func() { n.stopItself(detail) })
	}
}
