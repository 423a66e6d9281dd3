package simreport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"balsa/cmd/internal/english"
	"balsa/raft/sim"
)

// huntReport summarizes a hunt.
type huntReport struct {
	FirstSeed uint64  `json:"first_seed"`
	Seeds     int     `json:"seeds"`
	Seconds   float64 `json:"seconds"`
	PerSecond float64 `json:"seeds_per_second"`
}

func (h *huntReport) String() string {
	return fmt.Sprintf("%s, starting with %d, in %.0f s (%.1f per second)", english.Count(h.Seeds, "seed"), h.FirstSeed, h.Seconds, h.PerSecond)
}

// hunt is a search for a seed whose run violates a guarantee.
type hunt struct {
	settings *Simulation
	duration time.Duration
	began    time.Time

	mu        sync.Mutex
	next      uint64 // seed
	done      int    // seeds
	total     sim.Statistics
	failed    *sim.Options   // the first run that violated a rule
	violation *sim.Violation // of that run
	failure   error          // a run could not be simulated
}

// RunHunt runs the given number of seeds at a time until the duration is over, ctx ends, or a run
// violates a guarantee.
func (s *Simulation) RunHunt(ctx context.Context, duration time.Duration, jobs int) error {
	hunting, stop := context.WithTimeout(ctx, duration)
	defer stop()
	h := &hunt{settings: s, duration: duration, began: time.Now(), next: s.Options.Seed}
	var workers sync.WaitGroup
	for range jobs {
		workers.Go(func() { h.work(hunting, stop) })
	}
	shown := make(chan struct{})
	go func() {
		defer close(shown)
		if s.Progress != nil && !s.JSON {
			s.Progress(hunting, h.progress)
		}
	}()
	workers.Wait()
	stop()
	<-shown
	if h.failure != nil {
		return h.failure
	}
	return h.report(ctx)
}

// work runs one seed after another, at least one, until ctx ends. It finishes the current
// run, because a run is short.
func (h *hunt) work(ctx context.Context, stop context.CancelFunc) {
	for first := true; first || ctx.Err() == nil; first = false {
		o := h.settings.Options
		h.mu.Lock()
		o.Seed = h.next
		h.next++
		h.mu.Unlock()
		result, err := sim.Run(o)
		h.mu.Lock()
		h.done++
		h.total.Add(result.Statistics)
		switch violation, violated := errors.AsType[*sim.Violation](err); {
		case err == nil:
		case violated && h.failed == nil:
			h.failed, h.violation = &o, violation
			stop()
		case !violated:
			h.failure = err
			stop()
		}
		h.mu.Unlock()
	}
}

// report prints the summary. It records and shrinks a run that violated a guarantee.
func (h *hunt) report(ctx context.Context) error {
	s, seconds := h.settings, time.Since(h.began).Seconds()
	summary := &huntReport{FirstSeed: s.Options.Seed, Seeds: h.done, Seconds: seconds, PerSecond: float64(h.done) / seconds}
	if h.failed == nil {
		return s.print(simReport{Outcome: outcomeClean, Hunt: summary, statistics: h.total})
	}
	if !s.JSON {
		fmt.Fprintf(s.Errs, "seed %d violates a rule; searching for the actions that cause it\n", h.failed.Seed)
	}
	simple := sim.Simplify(*h.failed, h.violation, stopped(ctx, shrinkTime))
	scenario, result, err := sim.Record(simple)
	s.Shrink = true
	if s.Record == "" {
		s.Record = fmt.Sprintf("balsa-sim-%d.txt", h.failed.Seed)
	}
	report := simReport{Seed: &simple.Seed, Replay: simple.Repeat(), Hunt: summary, statistics: h.total}
	if simple.Repeat() != h.failed.Repeat() {
		report.Found = h.failed.Repeat()
	}
	return s.finish(ctx, report, result, scenario, err)
}

func (h *hunt) progress() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	elapsed := time.Since(h.began)
	left := max(0, h.duration-elapsed).Round(time.Second)
	return fmt.Sprintf("seeds: %d, %.1f per second; crashes: %d, leaders: %d, no violation; %s left",
		h.done, float64(h.done)/elapsed.Seconds(), h.total.Crashes, h.total.Leaders, left)
}
