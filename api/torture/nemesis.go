package torture

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
)

// PauseCommand returns a command for [Config.Nemesis] that pauses a process. The ID may
// also be a shell expression, such as $(cat server.pid).
func PauseCommand(id string) string {
	return fmt.Sprintf(`id=%s; kill -STOP $id && echo "process $id paused" && read -r _; kill -CONT $id`, id)
}

// KillCommand returns a command for [Config.Nemesis] that kills a process. Something else
// must start it again, and the ID must then be an expression that finds the new process.
func KillCommand(id string) string {
	return fmt.Sprintf(`id=%s; kill -KILL $id && echo "process $id killed"`, id)
}

// nemesisTimeout is how long a nemesis may take to end its fault.
const nemesisTimeout = 30 * time.Second

// nemesis is one of the requested faults.
type nemesis struct {
	name   string
	kind   string // of Config.Faults; empty for a command
	label  string // its name in the summary
	inject func() error

	// Run.mu guards these.
	tried    bool
	injected int
	failure  error // of the last attempt
}

func (r *Run) chooseNemeses() (err error) {
	if r.cluster != nil {
		r.nemeses, err = r.nodeFaults()
	}
	for i, command := range r.cfg.Nemesis {
		r.nemeses = append(r.nemeses, &nemesis{name: command, label: fmt.Sprint("nemesis ", i+1), inject: func() error { return r.injectFault(command) }})
	}
	return err
}

// injectFaults runs one nemesis after the other until the clients stop working. Half of
// the time passes without a fault, so that the store can recover.
func (r *Run) injectFaults() {
	began := time.Now()
	if load.Pause(r.working, r.cfg.FaultInterval/2); r.cluster != nil {
		r.awaitAllNodes(r.working, began.Add(r.cfg.RecoveryTimeout))
	}
	for i := 0; r.working.Err() == nil; i = (i + 1) % len(r.nemeses) {
		n := r.nemeses[i]
		r.fault = &attempt{kind: n.kind, name: n.label, writes: r.writes.begin()}
		r.runNemesis(n)
		r.fault.ended, r.fault.clients = cmp.Or(r.fault.ended, time.Now()), r.expectAnswers()
		r.fault.writes.endAtNextWrite()
		r.FaultEnded()
		r.awaitEndOfFault() // a nemesis that kills a process ends at once
		if load.Pause(r.working, r.cfg.FaultInterval/2); r.awaitRecovery(n) {
			r.recordEffect(r.fault)
			r.fault = nil
		}
	}
}

// runNemesis injects a fault and counts it. A nemesis that fails at first is probably wrong, and
// ends the run. One that fails later is skipped: the process that it killed may not be back yet.
func (r *Run) runNemesis(n *nemesis) {
	err := n.inject()
	switch {
	case err == nil:
	case errors.Is(err, errNothingCut) && r.working.Err() != nil:
		return // the end of the run has left it no time
	case errors.Is(err, errNothingCut):
		// The other faults may still find a violation.
	case n.injected > 0:
		r.recorder.Annotate("nemesis", fmt.Sprintf("skipped a fault: %v", err))
	default:
		r.abort(fmt.Errorf("the nemesis failed: %w (%s)", err, n.name))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	n.tried, n.failure = true, err
	if err == nil {
		r.fault.injected = true
		n.injected++
		r.faults.Injected++
	} else if n.injected > 0 {
		r.faults.Skipped++
	}
}

// FaultsLeft returns the number of requested faults that still wait for their first turn. The run
// cannot pass before it is 0. It is also 0 once the run is [Run.Done], for example because a node
// has died. [Run.Stop] then reports the reason.
func (r *Run) FaultsLeft() (left int) {
	if r.working.Err() != nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range r.nemeses {
		if !n.tried {
			left++
		}
	}
	return left
}

// missingFaults describes the requested faults that were never injected.
func (r *Run) missingFaults() (missing []string) {
	var late []string
	for _, n := range r.nemeses {
		if !n.tried {
			late = append(late, n.name)
		} else if n.injected == 0 {
			missing = append(missing, r.explain(n.failure))
		}
	}
	if len(late) > 0 {
		missing = append(missing, "the run ended before these faults; use a longer --duration:\n  "+strings.Join(late, "\n  "))
	}
	return missing
}

func (r *Run) countNodeFaults() map[string]int {
	counts := map[string]int{}
	for _, n := range r.nemeses {
		if n.kind != "" && n.injected > 0 {
			counts[n.kind] += n.injected
		}
	}
	return counts
}

// injectFault runs a nemesis for half of the interval, or until it ends by itself.
func (r *Run) injectFault(command string) error {
	p, err := newProcess(command, io.Discard)
	if err != nil {
		return err
	}
	events := &eventWriter{recorder: r.recorder, end: func() {}}
	p.Stdout = events
	if err := p.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		err := p.wait()
		events.end()
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case <-r.working.Done():
	case <-time.After(r.cfg.FaultInterval / 2):
	}
	killer := time.AfterFunc(nemesisTimeout, p.kill)
	defer killer.Stop()
	p.in.Close()
	return <-ended
}

// eventWriter records each line as an event that lasts until the next line.
type eventWriter struct {
	recorder *history.Recorder
	end      func() // ends the last event
	rest     []byte // of an incomplete line
}

func (w *eventWriter) Write(b []byte) (int, error) {
	w.rest = append(w.rest, b...)
	for {
		line, rest, complete := bytes.Cut(w.rest, []byte("\n"))
		if !complete {
			return len(b), nil
		}
		w.end()
		w.end = w.recorder.Annotate("nemesis", string(line))
		w.rest = rest
	}
}
