package bench

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/HdrHistogram/hdrhistogram-go"

	"balsa/cmd/internal/english"
)

// Report is the result of balsa bench.
type Report struct {
	Target    string  `json:"target"`
	ValueSize int     `json:"value_size"`
	Keys      int     `json:"keys"`
	ReadRatio float64 `json:"read_ratio"`
	Runs      []Run   `json:"runs"`
}

// Run is the result for one value of --connections.
type Run struct {
	Connections  int            `json:"connections"`
	Seconds      float64        `json:"seconds"`
	PerSecond    float64        `json:"operations_per_second"`
	Writes       Latencies      `json:"writes"`
	Reads        Latencies      `json:"reads"`
	Errors       map[string]int `json:"errors"`
	LeaderSyncs  *uint64        `json:"leader_syncs,omitempty"`
	SyncsByWrite *float64       `json:"leader_syncs_per_write,omitempty"`
	Note         string         `json:"note,omitempty"`
}

// Latencies are latencies in milliseconds.
type Latencies struct {
	Count int64   `json:"count"`
	Mean  float64 `json:"mean_ms"`
	P50   float64 `json:"p50_ms"`
	P90   float64 `json:"p90_ms"`
	P99   float64 `json:"p99_ms"`
	P999  float64 `json:"p99_9_ms"`
	Max   float64 `json:"max_ms"`
}

func latencies(h *hdrhistogram.Histogram) Latencies {
	ms := func(microseconds float64) float64 { return microseconds / 1000 }
	at := func(percentile float64) float64 { return ms(float64(h.ValueAtPercentile(percentile))) }
	return Latencies{
		Count: h.TotalCount(), Mean: ms(h.Mean()),
		P50: at(50), P90: at(90), P99: at(99), P999: at(99.9), Max: ms(float64(h.Max())),
	}
}

// Table prints each row immediately. A tabwriter would hold back all rows until the
// last run, which may end minutes later.
type Table struct {
	Out   io.Writer
	begun bool
	err   error
}

const columns = "%11s %6s %9s %9s %9s %9s %9s %9s %8s %9s %11s"

func (t *Table) line(cells ...any) {
	if t.err == nil {
		_, t.err = fmt.Fprintf(t.Out, columns+"\n", cells...)
	}
}

// Add prints a run: one row for its writes and one for its reads, if any.
func (t *Table) Add(run Run) {
	if !t.begun {
		t.begun = true
		t.line("connections", "op", "ops/s", "p50 ms", "p90 ms", "p99 ms", "p99.9 ms", "max ms", "errors", "fsyncs", "fsyncs/write")
	}
	failed := 0
	for _, n := range run.Errors {
		failed += n
	}
	rest := []any{strconv.Itoa(failed), "-", "-"}
	if run.LeaderSyncs != nil {
		rest[1] = strconv.FormatUint(*run.LeaderSyncs, 10)
	}
	if run.SyncsByWrite != nil {
		rest[2] = fmt.Sprintf("%.3f", *run.SyncsByWrite)
	}
	for _, op := range []struct {
		name string
		Latencies
	}{{"write", run.Writes}, {"read", run.Reads}} {
		if op.Count == 0 {
			continue
		}
		cells := []any{strconv.Itoa(run.Connections), op.name, fmt.Sprintf("%.0f", float64(op.Count)/run.Seconds)}
		for _, ms := range []float64{op.P50, op.P90, op.P99, op.P999, op.Max} {
			cells = append(cells, fmt.Sprintf("%.2f", ms))
		}
		t.line(append(cells, rest...)...)
		rest = []any{"", "", ""}
	}
	for _, kind := range slices.Sorted(maps.Keys(run.Errors)) {
		t.note(fmt.Sprintf("%s failed: %s", english.Count(run.Errors[kind], "request"), kind))
	}
	if run.Note != "" {
		t.note(run.Note)
	}
}

// Err returns the first error of Out.
func (t *Table) Err() error { return t.err }

func (t *Table) note(text string) {
	if t.err == nil {
		_, t.err = fmt.Fprintf(t.Out, "%11s %s\n", "", text)
	}
}
