package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

// writeTable writes the medians of all rounds in Markdown.
func writeTable(w io.Writer, variants []subject, all []comparison) {
	var names []string
	for _, v := range variants {
		names = append(names, v.name)
	}
	fmt.Fprintf(w, "The figures in a cell are for balsa (%s), then for the other system. In brackets: balsa's divided by the other's.\n\n", strings.Join(names, ", "))
	fmt.Fprintln(w, "| | load | other | speed | times as fast, with range | p99, ms | peak memory, MiB | CPU per operation, µs |\n|---|---|---|---|---|---|---|---|")
	for _, c := range all {
		cells := []string{"failed", "", "", "", ""}
		if len(c.theirs) > 0 {
			cells = []string{c.medians(c.speed) + c.speed.unit, c.speedups(), c.withRatios(p99), c.withRatios(memory), c.medians(allCPU)}
		}
		fmt.Fprintf(w, "| %d | %s | %s | %s |\n", c.number, c.load.name, c.other, strings.Join(cells, " | "))
	}
}

// values returns the figure in each round.
func (f figure) values(rounds []result) (values []float64) {
	for _, r := range rounds {
		values = append(values, f.value(r))
	}
	return values
}

// ratios returns a's figure divided by b's in each round.
func (f figure) ratios(a, b []result) (ratios []float64) {
	for round := range a {
		ratios = append(ratios, f.value(a[round])/f.value(b[round]))
	}
	return ratios
}

// advantages returns how many times better a variant of balsa was in each round.
func (c comparison) advantages(f figure, variant int) []float64 {
	if f.rate {
		return f.ratios(c.ours[variant], c.theirs)
	}
	return f.ratios(c.theirs, c.ours[variant])
}

// has reports whether the load has a figure. Nodes at rest have no latency, for example.
func (c comparison) has(f figure) bool {
	return len(c.theirs) > 0 && median(f.values(c.theirs)) > 0
}

func (c comparison) medians(f figure) string {
	if !c.has(f) {
		return ""
	}
	var texts []string
	for _, rounds := range append(slices.Clone(c.ours), c.theirs) {
		texts = append(texts, number(median(f.values(rounds))))
	}
	return strings.Join(texts, ", ")
}

func (c comparison) withRatios(f figure) string {
	if !c.has(f) {
		return ""
	}
	var texts []string
	for _, rounds := range c.ours {
		texts = append(texts, fmt.Sprintf("%.2f", median(f.ratios(rounds, c.theirs))))
	}
	return fmt.Sprintf("%s (%s)", c.medians(f), strings.Join(texts, ", "))
}

func (c comparison) speedups() string {
	var texts []string
	for variant := range c.ours {
		all := c.advantages(c.speed, variant)
		texts = append(texts, fmt.Sprintf("**%.2f** %.1f–%.1f", median(all), slices.Min(all), slices.Max(all)))
	}
	return strings.Join(texts, ", ")
}

// number formats a figure with about three digits, or all before the point.
func number(value float64) string {
	decimals := 0
	if value < 10 {
		decimals = 2
	} else if value < 100 {
		decimals = 1
	}
	return strconv.FormatFloat(value, 'f', decimals, 64)
}

// median sorts the values and returns the one in the middle, or the mean of the two.
func median[T float64 | time.Duration](values []T) T {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
