package timeline

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"balsa/kv/history"
	"balsa/kv/history/internal/filetime"
)

// band shows the whole recording: leaders, faults, and how many requests succeeded.
type band struct {
	Start, End int64
	Lanes      []lane
	Rate       string // the points of a polygon, 100 units wide and high
	Marks      []mark // the operations of the contradiction
}

type lane struct {
	Name  string
	Items []item
}

// item is an event.
type item struct {
	Text, Label string
	Class       string
	bar
}

type mark struct {
	Class string
	Left  float64
}

func newBand(h history.History, c history.Contradiction, all axis) band {
	b := band{Start: all.start(), End: all.end(), Rate: rate(h.Operations, all)}
	for _, s := range c.Steps() {
		b.Marks = append(b.Marks, mark{Left: all.at(s.Call())})
	}
	if len(c.Operations) > 0 {
		b.Marks = append(b.Marks, mark{Class: "wrong", Left: all.at(c.Last.Call)})
	}
	var leaders, faults []history.Event
	for _, e := range h.Events {
		switch {
		case e.End < all.start() || e.Start > all.end():
		case termClass(e) != "":
			leaders = append(leaders, e)
		default:
			faults = append(faults, e)
		}
	}
	b.addLanes("leader", leaders, all, filetime.Of(h))
	b.addLanes("faults", faults, all, filetime.Of(h))
	return b
}

// addLanes adds events in as few lanes as possible. Only the first lane has a name.
func (b *band) addLanes(name string, events []history.Event, all axis, clock *filetime.Notation) {
	slices.SortStableFunc(events, func(x, y history.Event) int { return cmp.Compare(x.Start, y.Start) })
	var lanes []lane
	var busy []int64 // the end of the last event in each lane
	for _, e := range events {
		i := slices.IndexFunc(busy, func(end int64) bool { return end <= e.Start })
		if i < 0 {
			i = len(lanes)
			lanes, busy = append(lanes, lane{Name: name}), append(busy, 0)
			name = ""
		}
		busy[i] = e.End
		label := e.Source + " " + e.Text
		if termClass(e) != "" {
			label = e.Text
		}
		lanes[i].Items = append(lanes[i].Items, item{
			Text: e.Source + ": " + e.Text + ", " + period(clock, e.Start, e.End), Label: label, Class: termClass(e), bar: all.bar(e.Start, e.End),
		})
	}
	b.Lanes = append(b.Lanes, lanes...)
}

var termPattern = regexp.MustCompile(`\bterm (\d+)`)

// termClass returns the class of diagram.css for the term that an event names, or an empty
// string: colour is the term, as in all diagrams of balsa.
func termClass(e history.Event) string {
	found := termPattern.FindStringSubmatch(e.Text)
	if found == nil {
		return ""
	}
	term, err := strconv.ParseUint(found[1], 10, 64)
	if err != nil || term < 2 {
		return "t0"
	}
	return fmt.Sprintf("t%d", 1+(term-2)%5)
}

// ratePoints is the number of periods for which successful requests are counted.
const ratePoints = 200

// rate draws the successful requests over time, relative to the maximum. A gap means that the
// store did not work.
func rate(operations []history.Operation, all axis) string {
	var counts [ratePoints]int
	for _, op := range operations {
		if op.Output.Outcome == history.OK || op.Output.Outcome == history.Conflict {
			counts[min(ratePoints-1, int(all.at(op.Return)/100*ratePoints))]++
		}
	}
	highest := max(1, slices.Max(counts[:]))
	points := []string{"0,100"}
	for i, n := range counts {
		height := 100 - 100*float64(n)/float64(highest)
		points = append(points, fmt.Sprintf("%.1f,%.1f %.1f,%.1f", float64(i)*100/ratePoints, height, float64(i+1)*100/ratePoints, height))
	}
	return strings.Join(append(points, "100,100"), " ")
}
