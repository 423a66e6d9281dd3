package main

import (
	"fmt"
	"io"
	"slices"
)

// writeTables writes a table in Markdown for each pair, with the medians of all rounds.
func writeTables(w io.Writer, all []comparison) {
	var labels []string // in the current table; rows can share a load
	for i, c := range all {
		if i == 0 || c.pair != all[i-1].pair {
			fmt.Fprintf(w, "\n### %s\n\n| workload | %s | %s | times better (range) |\n|---|---|---|---|\n", c.pair.title, c.pair.ours.name, c.pair.theirs.name)
			labels = nil
		}
		for _, f := range c.shownFigures() {
			if label := c.label(f); !slices.Contains(labels, label) {
				labels = append(labels, label)
				fmt.Fprintf(w, "| %s | %s |\n", label, c.cells(f))
			}
		}
	}
}

// shownFigures returns those of the row, and the others in which balsa is behind a rival.
func (c comparison) shownFigures() []*figure {
	figures := slices.Clone(c.figures)
	for _, f := range []*figure{p99, memory} {
		if c.pair.rival && c.has(f) && median(c.advantages(f)) < 1 {
			figures = appendNew(figures, f)
		}
	}
	return figures
}

func (c comparison) cells(f *figure) string {
	switch {
	case len(c.ours) == 0 && len(c.theirs) == 0:
		return "| | failed"
	case len(c.theirs) == 0: // left out by -systems
		return number(f.of(c.ours)) + f.unit + " | |"
	case len(c.ours) == 0:
		return "| " + number(f.of(c.theirs)) + f.unit + " |"
	}
	ratios := c.advantages(f)
	text := fmt.Sprintf("%s%s | %s%s | **%.2f**", number(f.of(c.ours)), f.unit, number(f.of(c.theirs)), f.unit, median(ratios))
	if len(ratios) > 1 {
		text += fmt.Sprintf(" (%.2f to %.2f)", slices.Min(ratios), slices.Max(ratios))
	}
	return text
}
