package torture

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"balsa/kv/history"
)

// checker checks the histories of keys, one after the other, while the clients use
// other keys.
type checker struct {
	model    history.Model
	recorded io.Writer // receives the complete history; may be nil
	keys     chan *key
	stopped  chan struct{}
	// searching is the context of all searches. skipRest ends it: the remaining searches then
	// have no result.
	searching context.Context
	skipRest  context.CancelFunc

	mu     sync.Mutex
	report Report // without the counts of the requests
	// ofWorkload omits the old keys and the keys that are written once. Otherwise their successes could hide a workload in
	// which every operation failed.
	ofWorkload history.Coverage
}

const (
	// maxPendingKeys is how many keys may wait for the checker. If there are more, the
	// clients wait, which limits the memory.
	maxPendingKeys = 64
	// keyTimeout limits the search for a linearization of one key.
	keyTimeout = 20 * time.Second
	// maxKeptOperations is about how many operations are kept for the timeline if there
	// is no violation.
	maxKeptOperations = 2000
	// maxFindings limits the reported violations, and the reported inconclusive keys.
	maxFindings = 20
)

func startChecker(cfg Config, model history.Model) *checker {
	c := &checker{model: model, recorded: cfg.Record, keys: make(chan *key, maxPendingKeys), stopped: make(chan struct{})}
	c.searching, c.skipRest = context.WithCancel(context.Background())
	c.report = Report{Workload: cfg.Workload, Verdict: history.Verdict{Result: history.Linearizable}}
	c.store(history.Write, history.History{Model: model})
	go func() {
		defer close(c.stopped)
		for k := range c.keys {
			c.checkKey(k)
		}
	}()
	return c
}

// store appends to the recording, and stops recording after the first error.
func (c *checker) store(write func(io.Writer, history.History) error, h history.History) {
	if c.recorded == nil {
		return
	}
	if err := write(c.recorded, h); err != nil {
		c.recorded = nil
		c.mu.Lock()
		defer c.mu.Unlock()
		c.report.Inconclusive = append(c.report.Inconclusive, fmt.Sprintf("the recording is incomplete: %v", err))
	}
}

// checkKey records and checks one key's history.
func (c *checker) checkKey(k *key) {
	h := k.recorder.History()
	h.Model = c.model
	k.wrong = append(impossibleConflicts(h.Operations), k.wrong...)
	c.store(history.Append, h)
	c.mu.Lock()
	c.report.count(k, h)
	c.mu.Unlock()
	if k.old != nil {
		c.checkOldKey(k.old, h.Operations[0])
		return
	}
	verdict := history.Check(c.searching, h, keyTimeout)
	var violations []string // the report has only the first ones, so those that explain most come first
	inconclusive := k.unchecked
	switch {
	case k.last.Outcome != history.OK:
		inconclusive = append(inconclusive, fmt.Sprintf("the final value of %q could not be read in time", k.name))
	case k.workload.check != nil:
		for _, wrong := range k.workload.check(h.Operations, k.last.Value) {
			violations = append(violations, fmt.Sprintf("key %q: %s", k.name, wrong))
		}
		violations = violations[:min(len(violations), maxFindings/2)] // leaves room for the verdict and k.wrong
	}
	switch verdict.Result {
	case history.NotLinearizable:
		violations = slices.Insert(violations, 0, verdict.String())
	case history.Undecided:
		inconclusive = append(inconclusive, verdict.String())
	}
	if k.misordered != "" && verdict.Result != history.NotLinearizable {
		violations = append(violations, k.misordered)
	}
	violations = append(violations, k.wrong...)
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.workload.name != once.name {
		c.ofWorkload.Add(h)
	} else if len(violations)+len(inconclusive) == 0 {
		h.Operations = nil // too few for a timeline
	}
	c.report.add(h.Operations, verdict, violations, inconclusive)
}

// impossibleConflicts returns the violations of writes that had no condition, but ended in a conflict. No history
// can contain such a response, so their outcome becomes unknown.
func impossibleConflicts(operations []history.Operation) (violations []string) {
	for i := range operations {
		op := &operations[i]
		if op.Output.Outcome == history.Conflict && (op.Input.Kind == history.Put || op.Input.Kind == history.Delete) {
			violations = append(violations, fmt.Sprintf("%v has no condition, but node %d reported a conflict", op.Input, op.Node))
			op.Output, op.Return = history.Output{Outcome: history.Unknown}, 0
		}
	}
	return violations
}

func (c *checker) partialReport() Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	report := c.report
	report.History = history.History{}
	return report
}

// stop waits for the remaining checks and returns the report. It checks the history in
// the report once more, together with the events of the cluster, because the timeline
// shows both.
func (c *checker) stop(events []history.Event) Report {
	close(c.keys)
	<-c.stopped
	c.store(history.Append, history.History{Model: c.model, Events: events})
	report := c.report
	report.History.Model = c.model
	report.History.Events = eventsDuring(report.History.Operations, events)
	if again := history.Check(c.searching, report.History, keyTimeout); again.Result == report.Verdict.Result {
		again.Checked = report.Checked
		report.Verdict = again
	}
	return report
}

// eventsDuring returns the events that overlap the operations in time.
func eventsDuring(operations []history.Operation, events []history.Event) []history.Event {
	var from, to int64 = math.MaxInt64, 0
	for _, op := range operations {
		from, to = min(from, op.Call), max(to, op.Call, op.Return)
	}
	return slices.DeleteFunc(events, func(e history.Event) bool { return e.End < from || e.Start > to })
}
