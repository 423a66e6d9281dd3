package main

import (
	"encoding/xml"
	"math"
	"strings"
	"testing"
	"time"
)

// example has a row in which balsa is half as good as etcd in all figures, one in which it is twice as
// good, and one that has failed.
func example() (options, []comparison) {
	scaled := func(scales ...int) (rounds []result) {
		for _, n := range scales {
			rounds = append(rounds, result{perSecond: 8000 / float64(n), p99: time.Duration(n) * time.Millisecond, memory: n << 20})
		}
		return rounds
	}
	speed := []*figure{throughput}
	return options{rounds: 3}, []comparison{
		{row: row{1, againstEtcd, smallWrites, speed}, ours: scaled(4, 8, 2), theirs: scaled(2, 2, 2)},
		{row: row{2, againstEtcd, reads, speed}, us: subject{variant: " (<old>)"}, ours: scaled(1), theirs: scaled(2)},
		{row: row{3, againstDragonboat, largeWrites, speed}},
	}
}

func TestEachRivalHasTableThatShowsAllLosses(t *testing.T) {
	_, all := example()
	var got strings.Builder
	writeTables(&got, all)
	const want = `
### The store and etcd

| workload | balsa's store | etcd | times better (range) |
|---|---|---|---|
| 64 clients write 128 bytes | 2,000/s | 4,000/s | **0.50** (0.25 to 1.00) |
| 64 clients write 128 bytes: p99 | 4.00 ms | 2.00 ms | **0.50** (0.25 to 1.00) |
| 64 clients write 128 bytes: memory | 4.00 MiB | 2.00 MiB | **0.50** (0.25 to 1.00) |
| 64 clients read (<old>) | 8,000/s | 4,000/s | **2.00** |

### The library and dragonboat

| workload | balsa's library | dragonboat | times better (range) |
|---|---|---|---|
| 64 clients write 4 KiB | | | failed |
`
	if got.String() != want {
		t.Errorf("the tables are\n%s", &got)
	}
}

func TestTableShowsSingleSystem(t *testing.T) {
	_, all := example()
	all[0].ours, all[1].theirs = nil, nil
	var got strings.Builder
	writeTables(&got, all[:2])
	if want := "| 64 clients write 128 bytes | | 4,000/s | |\n| 64 clients read (<old>) | 8,000/s | | |\n"; !strings.HasSuffix(got.String(), want) {
		t.Errorf("the table is\n%s", &got)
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
	for _, want := range []string{"The store and etcd.", "speed 0.50, p99 latency 0.50, peak memory 0.50", "(<old>): speed 2.00", "failed"} {
		if !strings.Contains(chart.Description, want) {
			t.Errorf("the description lacks %q: %s", want, chart.Description)
		}
	}
	bars := 0
	for _, box := range chart.Boxes {
		if box.Y < chartTop || box.Class != "ahead" && box.Class != "behind" {
			continue
		}
		x, class := centre(bars%3)-offset(2), "behind"
		if bars >= 3 {
			x, class = centre(bars%3), "ahead"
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
