package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
)

// DriverReport is the result of [CheckDriver].
type DriverReport struct {
	// Unsupported contains the operations that the store does not have.
	Unsupported map[history.Kind]bool
	// Verdict is the result for the responses. As there are no faults and no concurrent
	// requests, it should be Linearizable.
	Verdict history.Verdict
}

// model returns the model of a store that supports these operations.
func (r DriverReport) model() history.Model {
	if r.Unsupported[history.Put] {
		return history.Counters
	}
	return history.Values
}

// driverRequest is a request of the first or the second client.
type driverRequest struct {
	client int
	history.Input
}

// counterRequests are for a store without put.
var counterRequests = []driverRequest{
	{0, history.Input{Kind: history.Get}},
	{0, history.Input{Kind: history.Add, Value: "1"}},
	{1, history.Input{Kind: history.Get}},
	{1, history.Input{Kind: history.Add, Value: "1"}},
	{0, history.Input{Kind: history.Get}},
}

// driverRequests use every other kind of operation, with every outcome.
var driverRequests = []driverRequest{
	{0, history.Input{Kind: history.Get}},
	{0, history.Input{Kind: history.Put, Value: "1"}},
	{1, history.Input{Kind: history.Get}},
	{0, history.Input{Kind: history.Create, Value: "2"}},
	{0, history.Input{Kind: history.CompareAndSet, From: "x", Value: "3"}},
	{1, history.Input{Kind: history.CompareAndSet, From: "1", Value: "4"}},
	{0, history.Input{Kind: history.Get}},
	{0, history.Input{Kind: history.CompareAndDelete, From: "x"}},
	{0, history.Input{Kind: history.CompareAndDelete, From: "4"}},
	{1, history.Input{Kind: history.Get}},
	{0, history.Input{Kind: history.Create, Value: "5"}},
	{1, history.Input{Kind: history.Get}},
	{0, history.Input{Kind: history.Delete}},
	{1, history.Input{Kind: history.Get}},
	{0, history.Input{Kind: history.Delete}},
	// Values of the workloads contain spaces and a number sign.
	{0, history.Input{Kind: history.Put, Value: "6 #7"}},
	{1, history.Input{Kind: history.Get}},
	{0, history.Input{Kind: history.Delete}},
}

// CheckDriver sends a few requests to two processes of a driver, one after the other. It
// writes the requests and answers to trace, and the messages of the driver to errs. It repeats a
// request that is answered as failed or unknown, so that the driver can fail over. An error means
// that the driver cannot be used.
func CheckDriver(ctx context.Context, command string, timeout time.Duration, trace, errs io.Writer) (DriverReport, error) {
	return checkDriver(ctx, driver{command: command, trace: trace, errs: errs}, Config{Timeout: timeout, RecoveryTimeout: defaultPatience})
}

// CheckDriver is like the function [CheckDriver], for the Driver of a configuration. If there are
// Nodes, it starts them first, waits until they work, and ends them afterwards.
func (cfg Config) CheckDriver(ctx context.Context, trace, errs io.Writer) (DriverReport, error) {
	r, err := newRun(cfg)
	if err != nil {
		return DriverReport{}, err
	}
	defer r.close()
	ctx, cancel := r.cluster.whileHealthy(ctx)
	defer cancel()
	if err := r.setUp(ctx); err != nil {
		return DriverReport{}, cmp.Or(r.cluster.failure(), err)
	}
	if r.cluster != nil {
		_, _ = r.awaitDriver(ctx) // the next check shows an error with its request
	}
	d := r.newDriver(0)
	d.trace, d.errs = trace, errs
	report, err := checkDriver(ctx, *d, r.cfg)
	return report, cmp.Or(r.cluster.failure(), err)
}

func checkDriver(ctx context.Context, d driver, cfg Config) (DriverReport, error) {
	report := DriverReport{Unsupported: map[history.Kind]bool{}}
	err := report.send(ctx, d, driverRequests, cfg)
	if report.Unsupported[history.Put] {
		d.counts, report.Unsupported[history.Delete] = true, true
		if err = report.send(ctx, d, counterRequests, cfg); errors.Is(err, errUnsupported) {
			err = fmt.Errorf("torture: a driver must support put, or add for a store of counters: %w", errors.Unwrap(err))
		}
	}
	return report, err
}

// send sends requests to two copies of d, and checks the answers.
func (report *DriverReport) send(ctx context.Context, d driver, requests []driverRequest, cfg Config) error {
	recorder := history.NewRecorder()
	key := history.Text(fmt.Sprintf("torture-%08x-check", rand.Uint32()))
	clients := [2]driver{d, d}
	for i := range clients {
		clients[i].client = i
		defer clients[i].close()
	}
	for _, request := range requests {
		request.Key = key
		if report.Unsupported[request.Kind] {
			continue
		}
		out, err := clients[request.client].doWithRetries(ctx, request.Input, recorder, cfg)
		if errors.Is(err, errUnsupported) {
			report.Unsupported[request.Kind] = true
		}
		isRequired := request.Kind == history.Get || request.Kind == history.Put || request.Kind == history.Add
		if out.Outcome != history.OK && out.Outcome != history.Conflict && (isRequired || !report.Unsupported[request.Kind]) {
			clients[request.client].close() // waits for the driver's stderr, which the error quotes
			return fmt.Errorf("torture: the request %s failed: %w", request.Input, err)
		}
	}
	h := recorder.History()
	h.Model = report.model()
	report.Verdict = history.Check(ctx, h, cfg.Timeout)
	return nil
}

const (
	// maxTries lets a driver try each node of a large cluster.
	maxTries = 20
	tryPause = 20 * time.Millisecond
)

// doWithRetries retries a request on the same driver process until a node executes it, because a new process would start
// at the same follower again. But some drivers look for the leader only when they start, so the retries stop after a
// third of the recovery timeout, which leaves the rest for new processes.
func (d *driver) doWithRetries(ctx context.Context, in history.Input, recorder *history.Recorder, cfg Config) (history.Output, error) {
	var firstAnswer time.Time
	for try := 1; ; try++ {
		pending := recorder.Begin(d.client, 0, in)
		out, err := d.do(ctx, in, cfg.Timeout)
		pending.AnsweredBy(d.answeredBy)
		pending.End(out)
		firstAnswer = cmp.Or(firstAnswer, time.Now())
		isFinal := err == nil || out.Outcome == history.Conflict || isPermanent(err)
		if isFinal || d.process == nil || try == maxTries || time.Since(firstAnswer) > cfg.RecoveryTimeout/3 {
			return out, err
		}
		load.Pause(ctx, tryPause)
	}
}
