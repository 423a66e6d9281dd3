package main

import (
	"slices"
	"strconv"
	"time"
)

// figure is something that a result says.
type figure struct {
	name  string // "" for the speed of a load
	unit  string
	rate  bool // more is better
	value func(result) float64
}

var (
	throughput = &figure{unit: "/s", rate: true, value: func(r result) float64 { return r.perSecond }}
	latency    = &figure{unit: " ms", value: func(r result) float64 { return r.median.Seconds() * 1e3 }}
	seconds    = &figure{unit: " s", value: func(r result) float64 { return r.median.Seconds() }}
	roundTrips = &figure{unit: " round trips", value: func(r result) float64 { return r.roundTrips }}
	p99        = &figure{name: "p99", unit: " ms", value: func(r result) float64 { return r.p99.Seconds() * 1e3 }}
	slowest    = &figure{name: "slowest write", unit: " ms", value: func(r result) float64 { return r.slowest.Seconds() * 1e3 }}
	memory     = &figure{name: "memory", unit: " MiB", value: func(r result) float64 { return float64(r.memory) / (1 << 20) }}
	written    = &figure{name: "disk writes per key", unit: " bytes", value: func(r result) float64 { return float64(r.written) }}
	leaderCPU  = &figure{name: "CPU of the leader", unit: " µs", value: func(r result) float64 { return r.leaderCPU.Seconds() * 1e6 }}
	atRest     = &figure{name: "CPU", unit: " % of a core", value: func(r result) float64 { return r.atRest * 100 }}
)

// of returns the median of the rounds.
func (f *figure) of(rounds []result) float64 {
	var values []float64
	for _, r := range rounds {
		values = append(values, f.value(r))
	}
	return median(values)
}

// advantages returns how many times better balsa was in each round.
func (c comparison) advantages(f *figure) (ratios []float64) {
	for round := range c.ours {
		ratio := f.value(c.ours[round]) / f.value(c.theirs[round])
		if !f.rate {
			ratio = 1 / ratio
		}
		ratios = append(ratios, ratio)
	}
	return ratios
}

// has reports whether the load has a figure. Nodes at rest have no latency, for example.
func (c comparison) has(f *figure) bool {
	return len(c.ours) > 0 && len(c.theirs) > 0 && f.of(c.theirs) > 0
}

// label describes a figure of the comparison in words.
func (c comparison) label(f *figure) string {
	label := c.load.name
	if f.name != "" {
		label += ": " + f.name
	}
	return label + c.us.variant
}

// number formats a figure with about three digits, or all before the point.
func number(value float64) string {
	decimals := 0
	if value < 10 {
		decimals = 2
	} else if value < 100 {
		decimals = 1
	}
	text := strconv.FormatFloat(value, 'f', decimals, 64)
	for i := len(text) - 3; decimals == 0 && i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// median sorts the values and returns the one in the middle, or the mean of the two.
func median[T float64 | time.Duration](values []T) T {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
