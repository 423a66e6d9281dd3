package main

import (
	"fmt"
	"html"
	"regexp"
	"strings"

	"balsa/raft"
)

// The size is that of the drawings in docs/book/drawings, whose text is legible on a phone.
const (
	width  = 400
	margin = 12
)

// style has the colours of the drawings. Its selectors are limited to the figure, because the
// book in the browser includes the SVG in its page.
const style = `
    .run text { font: 13px system-ui, sans-serif; fill: currentColor; text-anchor: middle }
    .run .small { font-size: 12px }
    .run .left { text-anchor: start }
    .run .right { text-anchor: end }
    .run .bold { font-weight: 650 }
    .run .tint { fill: currentColor; fill-opacity: .13; stroke: currentColor; stroke-width: 1.3 }
    .run .solid { fill: currentColor; stroke: currentColor }
    .run .line { fill: none; stroke: currentColor; stroke-width: 1.4 }
    .run .thick { stroke-width: 2.4 }
    .run .dash { stroke-dasharray: 4 3; fill: none }
    .run .paper { color: #ffffff } .run .rule { color: #d5d9dd } .run .ink { color: #1c2126 } .run .soft { color: #5d666e } .run .bad { color: #c2271c }
    .run .blue { color: #2f72b8 } .run .amber { color: #a86000 } .run .green, .run .good { color: #0e7466 } .run .plum { color: #83246f }
    @media (prefers-color-scheme: dark) {
      .run .paper { color: #1b1f23 } .run .rule { color: #414950 } .run .ink { color: #e9e6df } .run .soft { color: #a3abb2 } .run .bad { color: #ff7a6b }
      .run .blue { color: #6ea8e6 } .run .amber { color: #e2a03c } .run .green, .run .good { color: #4fc4b0 } .run .plum { color: #f0b4e6 }
    }
`

// colourOf returns the class for a term.
func colourOf(term raft.Term) string {
	if term < 2 {
		return "soft"
	}
	return []string{"blue", "amber", "green", "plum"}[(term-2)%4]
}

// canvas collects SVG elements, from top to bottom.
type canvas struct {
	elements strings.Builder
	// y is the lower edge of what has been drawn.
	y    int
	open bool
}

// begin begins a group for a step of the run. In the browser, the reader reveals the groups one by one.
func (c *canvas) begin(step int) {
	c.end()
	c.add(`<g data-step="%d">`, step)
	c.open = true
}

func (c *canvas) end() {
	if c.open {
		c.add("</g>")
	}
	c.open = false
}

func (c *canvas) add(format string, args ...any) { fmt.Fprintf(&c.elements, "  "+format+"\n", args...) }

func (c *canvas) text(x, baseline int, class, text string) {
	c.add(`<text x="%d" y="%d" class="%s">%s</text>`, x, baseline, class, html.EscapeString(text))
}

func (c *canvas) rect(x, y, w, h int, class string) {
	c.add(`<rect x="%d" y="%d" width="%d" height="%d" rx="3" class="%s"/>`, x, y, w, h, class)
}

func (c *canvas) path(class, format string, args ...any) {
	c.add(`<path d="%s" class="%s"/>`, fmt.Sprintf(format, args...), class)
}

// boxHeight is the height of an entry, and of any other text in a box.
const boxHeight = 22

// box draws a text in a box. fill is tint, solid or "tint dash".
func (c *canvas) box(x, y, w int, colour, fill, text string) {
	c.rect(x, y, w, boxHeight, colour+" "+fill)
	c.text(x+w/2, y+15, choose(fill == "solid", "paper", "ink")+" small", text)
}

// hexagon takes the place of rect, for an entry that holds a configuration.
func (c *canvas) hexagon(x, y, w, h int, class string) {
	const tip = 6
	c.path(class, "M%d %dl%d %dH%dl%d %dl%d %dH%dZ", x, y+h/2, tip, -h/2, x+w-tip, tip, h/2, -tip, h/2, x+tip)
}

// cross draws an ×.
func (c *canvas) cross(x, y int, colour string) {
	c.path(colour+" line thick", "M%d %dl8 8m0 -8l-8 8", x-4, y-4)
}

// word keeps a number on the line of the word before it, as in "term 3".
var word = regexp.MustCompile(`\S+(?: \d\S*)?`)

// paragraph draws a text in as many lines as it needs.
func (c *canvas) paragraph(class, text string) {
	for words := word.FindAllString(text, -1); len(words) > 0; {
		n := len(words)
		for n > 1 && textWidth(strings.Join(words[:n], " "))*13/12 > width-2*margin {
			n--
		}
		c.y += 17
		c.text(margin, c.y, class+" left", strings.Join(words[:n], " "))
		words = words[n:]
	}
	c.y += 4
}

// textWidth estimates the width of small text. The reader's system chooses the font, so the
// estimate is for a wide one, DejaVu Sans.
func textWidth(text string) int {
	tenths := 0
	for _, r := range text {
		switch {
		case strings.ContainsRune(" ijlI.,:'", r):
			tenths += 38
		case strings.ContainsRune(`frt-()"`, r):
			tenths += 49
		case strings.ContainsRune("mwMW=+→", r):
			tenths += 110
		default:
			tenths += 76
		}
	}
	return (tenths + 9) / 10
}

func (c *canvas) svg(title string) string {
	height := c.y + 10
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %d %d" role="img" class="run">
  <title>%s</title>
  <style>%s  </style>
  <rect width="%[3]d" height="%[4]d" rx="8" class="paper" fill="currentColor"/>
%[7]s</svg>
`, width*13/10, height*13/10, width, height, html.EscapeString(title), style, c.elements.String())
}
