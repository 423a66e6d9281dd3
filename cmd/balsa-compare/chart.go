package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"runtime"
	"slices"
	"strings"
)

// The layout of the chart, in pixels. It has a line for each row, and a panel for each figure.
const (
	margin, labelWidth             = 16.0, 340.0
	panelWidth, panelGap           = 170.0, 14.0
	chartWidth                     = 2*margin + labelWidth + 3*panelWidth + 2*panelGap
	chartTop, chartFootnote        = 104.0, 30.0
	rowHeight, barHeight, baseline = 19.0, 10.0, 14.0
	// A bar ends at this ratio or its inverse, which leaves room for the number.
	widestRatio, widestBar = 8.0, panelWidth/2 - 26
)

// chartStyle has a background of its own, so that the text is readable even if the page and the
// browser have different colour schemes.
const chartStyle = `<style>
svg { --paper: #ffffff; --ink: #1f2328; --faint: #59636e; --stripe: #f3f5f7; --grid: #d1d9e0; --ahead: #0b62c4; --behind: #c24e00 }
@media (prefers-color-scheme: dark) {
  svg { --paper: #0d1117; --ink: #e6edf3; --faint: #9da7b3; --stripe: #171d26; --grid: #343c47; --ahead: #58a6ff; --behind: #ff9248 }
}
text { font: 13px system-ui, sans-serif; fill: var(--ink) }
.title { font-size: 17px; font-weight: 600 } .heading { font-weight: 600 } .faint { fill: var(--faint) } .small { font-size: 11px }
.middle { text-anchor: middle } .end { text-anchor: end }
.paper { fill: var(--paper) } .stripe { fill: var(--stripe) } .grid { fill: var(--grid) }
.ahead { fill: var(--ahead) } .behind { fill: var(--behind) }
</style>
`

// canvas collects the elements of an SVG.
type canvas struct{ bytes.Buffer }

func (c *canvas) text(x, y float64, class, text string) {
	fmt.Fprintf(c, `<text x="%.1f" y="%.1f" class="%s">%s</text>`+"\n", x, y, class, html.EscapeString(text))
}

func (c *canvas) box(x, y, width, height float64, class string) {
	fmt.Fprintf(c, `<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" class="%s"/>`+"\n", x, y, width, height, class)
}

// centre returns where the ratio is 1 in a panel.
func centre(panel int) float64 {
	return margin + labelWidth + float64(panel)*(panelWidth+panelGap) + panelWidth/2
}

// offset returns the distance of a ratio from the centre.
func offset(ratio float64) float64 {
	return widestBar * max(-1, min(1, math.Log(ratio)/math.Log(widestRatio)))
}

var panels = []string{"speed", "p99 latency", "peak memory"}

// drawChart returns an SVG with the medians of the ratios, on logarithmic axes.
func drawChart(o options, all []comparison) []byte {
	const title = "How many times better balsa is than other replicated stores"
	var rows canvas
	var description []string
	bottom := chartTop
	for i, row := range all {
		if i == 0 || row.pair != all[i-1].pair {
			rows.box(margin/2, bottom, chartWidth-margin, rowHeight, "stripe")
			rows.text(margin, bottom+baseline, "heading", row.pair.title)
			description, bottom = append(description, row.pair.title+"."), bottom+rowHeight
		}
		description, bottom = append(description, rows.drawRow(row, bottom)), bottom+rowHeight
	}
	var c canvas
	c.box(0, 0, chartWidth, bottom+chartFootnote, "paper")
	c.text(margin, 28, "title", title)
	c.drawLegend()
	c.drawAxes(bottom)
	note := fmt.Sprintf("Three nodes and all clients share %d cores. Medians of %d rounds; the fill has one.", runtime.NumCPU(), o.rounds)
	if slices.ContainsFunc(all, func(c comparison) bool { return c.load.far }) {
		note += " Across regions, the snapshot has one, and failovers have more."
	}
	if o.shrink > 1 {
		note = o.shrinkNote()
	}
	c.text(margin, bottom+18, "small faint", note)
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%.0f" height="%.0f" viewBox="0 0 %.0[1]f %.0[2]f" role="img" aria-labelledby="title description">
<title id="title">%[3]s</title>
<desc id="description">%s</desc>
%s%s%s</svg>
`, chartWidth, bottom+chartFootnote, title, html.EscapeString(strings.Join(description, "\n")), chartStyle, &c, &rows)
}

func (c *canvas) drawLegend() {
	for i, class := range []string{"ahead", "behind"} {
		x := margin + 140*float64(i)
		c.box(x, 44, 18, barHeight, class)
		c.text(x+24, 53, "faint", "balsa is "+class)
	}
}

func (c *canvas) drawAxes(bottom float64) {
	for panel, name := range panels {
		c.text(centre(panel), chartTop-27, "heading middle", name)
		for i, label := range []string{"⅛", "¼", "½", "1", "2", "4", "8"} {
			x, class := centre(panel)+offset(math.Exp2(float64(i-3))), "grid"
			if label == "1" {
				class = "faint"
			}
			c.text(x, chartTop-7, "faint middle", label)
			c.box(x-0.5, chartTop-2, 1, bottom-chartTop+2, class)
		}
	}
}

// drawRow draws the bars of a row, and returns the same in words.
func (c *canvas) drawRow(row comparison, top float64) string {
	name := row.label(row.figures[0])
	c.text(margin, top+baseline, "", name)
	if len(row.theirs) == 0 {
		c.text(centre(0)+6, top+baseline, "behind", "failed")
		return name + ": the measurement failed."
	}
	var ratios []string
	for panel, f := range []*figure{row.figures[0], p99, memory} {
		if !row.has(f) {
			continue
		}
		ratio, y := median(row.advantages(f)), top+(rowHeight-barHeight)/2
		x, length := centre(panel), offset(ratio)
		if ratio >= 1 {
			c.box(x, y, length, barHeight, "ahead")
			c.text(x+length+3, y+9, "small", number(ratio))
		} else {
			c.box(x+length, y, -length, barHeight, "behind")
			c.text(x+length-3, y+9, "small end", number(ratio))
		}
		ratios = append(ratios, panels[panel]+" "+number(ratio))
	}
	return name + ": " + strings.Join(ratios, ", ") + "."
}
