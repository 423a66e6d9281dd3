package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"runtime"
	"strings"
)

// The layout of the chart, in pixels. It has a line for each row, and a panel for each figure.
const (
	margin, labelWidth    = 16.0, 274.0
	panelWidth, panelGap  = 190.0, 14.0
	chartWidth            = 2*margin + labelWidth + 3*panelWidth + 2*panelGap
	chartTop, barHeight   = 118.0, 11.0
	rowGap, chartFootnote = 7.0, 44.0
	// A bar ends at this ratio or its inverse, which leaves room for the number.
	widestRatio, widestBar = 8.0, panelWidth/2 - 26
)

// chartStyle has a background of its own, so that the text is readable even if the page and the
// browser have different colour schemes. The first variant has the darker bar.
const chartStyle = `<style>
svg { --paper: #ffffff; --ink: #1f2328; --faint: #59636e; --stripe: #f3f5f7; --grid: #d1d9e0; --ahead: #0b62c4; --behind: #c24e00 }
@media (prefers-color-scheme: dark) {
  svg { --paper: #0d1117; --ink: #e6edf3; --faint: #9da7b3; --stripe: #171d26; --grid: #343c47; --ahead: #58a6ff; --behind: #ff9248 }
}
text { font: 13px system-ui, sans-serif; fill: var(--ink) }
.title { font-size: 17px; font-weight: 600 } .heading { font-weight: 600 } .faint { fill: var(--faint) } .small { font-size: 11px }
.middle { text-anchor: middle } .end { text-anchor: end }
.paper { fill: var(--paper) } .stripe { fill: var(--stripe) } .grid { fill: var(--grid) } .ink { fill: var(--ink) }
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

// bar is a box that is paler for each further variant of balsa.
func (c *canvas) bar(x, y, width float64, class string, variant int) {
	fmt.Fprintf(c, `<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" class="%s" opacity="%.2f"/>`+"\n",
		x, y, width, barHeight-1, class, 1/float64(1+variant))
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
	rowHeight := float64(len(o.variants))*barHeight + rowGap
	bottom := chartTop + float64(len(all))*rowHeight
	var c canvas
	c.box(0, 0, chartWidth, bottom+chartFootnote, "paper")
	c.text(margin, 28, "title", title)
	c.drawLegend(o.variants)
	for i := 0; i < len(all); i += 2 {
		c.box(margin/2, chartTop+float64(i)*rowHeight, chartWidth-margin, rowHeight, "stripe")
	}
	c.drawAxes(bottom)
	var description []string
	for i, row := range all {
		description = append(description, c.drawRow(o.variants, row, chartTop+float64(i)*rowHeight, rowHeight))
	}
	c.text(margin, bottom+18, "small faint", "W1: writes of 128 bytes. W2: writes of 4 KiB. R1: linearizable reads. /64: concurrent clients. Without HTTP: through the Go clients.")
	note := fmt.Sprintf("Three nodes and all clients share %d cores. Medians of %d rounds; the fill has one. The ceiling does only HTTP, JSON and fsync.", runtime.NumCPU(), o.rounds)
	if o.shrink > 1 {
		note = o.shrinkNote()
	}
	c.text(margin, bottom+33, "small faint", note)
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%.0f" height="%.0f" viewBox="0 0 %.0[1]f %.0[2]f" role="img" aria-labelledby="title description">
<title id="title">%[3]s</title>
<desc id="description">%s</desc>
%s%s</svg>
`, chartWidth, bottom+chartFootnote, title, html.EscapeString(strings.Join(description, "\n")), chartStyle, &c)
}

func (c *canvas) drawLegend(variants []subject) {
	x := margin
	entry := func(class string, variant int, text string) {
		c.bar(x, 44, 18, class, variant)
		c.text(x+24, 53, "faint", text)
		x += 44 + 6.8*float64(len(text))
	}
	entry("ahead", 0, "balsa is ahead")
	entry("behind", 0, "balsa is behind")
	c.text(x+24, 53, "faint", "--log-loss-detection:")
	x += 170
	for i, v := range variants {
		entry("ink", i, v.name)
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
func (c *canvas) drawRow(variants []subject, row comparison, top, height float64) string {
	name := row.load.name
	if row.speed.name != "" {
		name += ": " + row.speed.name
	}
	c.text(margin, top+height/2+4.5, "", name)
	c.text(margin+labelWidth-6, top+height/2+4.5, "faint end", row.other)
	words := fmt.Sprintf("%s against %s.", name, row.other)
	for panel, f := range []figure{row.speed, p99, memory} {
		if !row.has(f) {
			continue
		}
		var ratios []string
		for i, v := range variants {
			ratio, y := median(row.advantages(f, i)), top+rowGap/2+float64(i)*barHeight
			x, length := centre(panel), offset(ratio)
			if ratio >= 1 {
				c.bar(x, y, length, "ahead", i)
				c.text(x+length+3, y+9, "small", number(ratio))
			} else {
				c.bar(x+length, y, -length, "behind", i)
				c.text(x+length-3, y+9, "small end", number(ratio))
			}
			ratios = append(ratios, v.name+" "+number(ratio))
		}
		words += fmt.Sprintf(" In %s: %s.", panels[panel], strings.Join(ratios, ", "))
	}
	if len(row.theirs) == 0 {
		c.text(centre(0)+6, top+height/2+4.5, "behind", "failed")
		words += " The measurement failed."
	}
	return words
}
