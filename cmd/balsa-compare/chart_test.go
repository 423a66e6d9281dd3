package main

import (
	"encoding/xml"
	"math"
	"strings"
	"testing"
	"time"
)

// example has a row in which strict is half as good as the other system in all figures and lazy twice
// as good, and a row that has failed.
func example() (options, []comparison) {
	scaled := func(n int) []result {
		return []result{{perSecond: 4000 / float64(n), p99: time.Duration(n) * time.Millisecond, memory: n << 20}}
	}
	o := options{rounds: 1, variants: variants([]string{"balsa"}, []string{"strict", "lazy"}, nil)}
	return o, []comparison{
		{row: row{w1, "<other>", throughput}, number: 1, ours: [][]result{scaled(4), scaled(1)}, theirs: scaled(2)},
		{row: row{w2, "etcd", throughput}, number: 2, ours: [][]result{nil, nil}},
	}
}

func TestTableShowsBothModes(t *testing.T) {
	o, all := example()
	var got strings.Builder
	writeTable(&got, o.variants, all)
	for _, want := range []string{
		"| 1000, 4000, 2000/s | **0.50** 0.5–0.5, **2.00** 2.0–2.0 | 4.00, 1.00, 2.00 (2.00, 0.50) | 4.00, 1.00, 2.00 (2.00, 0.50) |",
		"| etcd | failed |",
	} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, &got)
		}
	}
}

func TestChartShowsLossesLikeWins(t *testing.T) {
	var chart struct {
		Description string `xml:"desc"`
		Boxes       []struct {
			X     float64 `xml:"x,attr"`
			Y     float64 `xml:"y,attr"`
			Width float64 `xml:"width,attr"`
			Class string  `xml:"class,attr"`
		} `xml:"rect"`
	}
	if err := xml.Unmarshal(drawChart(example()), &chart); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"against <other>", "In speed: strict 0.50, lazy 2.00", "In peak memory: strict 0.50, lazy 2.00", "failed"} {
		if !strings.Contains(chart.Description, want) {
			t.Errorf("the description lacks %q: %s", want, chart.Description)
		}
	}
	bars := 0
	for _, box := range chart.Boxes {
		if box.Y < chartTop || box.Class != "ahead" && box.Class != "behind" {
			continue
		}
		x, class := centre(bars/2)-offset(2), "behind"
		if bars%2 == 1 {
			x, class = centre(bars/2), "ahead"
		}
		if box.Class != class || math.Abs(box.X-x) > 0.1 || math.Abs(box.Width-offset(2)) > 0.1 {
			t.Errorf("bar %d is %+v, want %s at %.1f", bars, box, class, x)
		}
		bars++
	}
	if bars != 6 {
		t.Errorf("there are %d bars, want 6", bars)
	}
}
