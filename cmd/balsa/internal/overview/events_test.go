package overview

import (
	"slices"
	"testing"

	"balsa/api/wire"
)

func TestEventsOutlastFailures(t *testing.T) {
	missing := func(absences ...Absence) func(*Report) { return func(r *Report) { r.Absences = absences } }
	ended := func(id uint64, from, to int64) Absence {
		return Absence{ID: id, Since: now - from*second, Until: now - to*second, Ended: true}
	}
	outage := threeVoters().reporting(3, func(r *Report) {
		r.Past = r.Past[len(r.Past)-1:]
		r.Past[0].Since-- // the winner is the first to know
		r.Past = slices.Insert(r.Past, 0, Period{Since: now - 11*second, Up: true})
	})
	outage.terms = []fakeTerm{{7, 3, now - day, now - 40*second}, {8, 3, now - 10*second, 0}}
	for name, tt := range map[string]struct {
		cluster *fakeCluster
		want    []string // oldest first
	}{
		"two crashes in a row, with two witnesses": {
			threeVoters().reporting(2, missing(ended(1, 20, 18), ended(1, 16, 14))).reporting(3, missing(ended(1, 19, 17))),
			slices.Repeat([]string{"Node 1 stopped responding.", "Node 1 responded again."}, 2),
		},
		"a node is still down": {
			threeVoters().fail(1, minute, Refused).reporting(3, missing(Absence{ID: 1, Since: now - minute, Until: now})),
			[]string{"Node 1 stopped responding."},
		},
		"a node was cut off": {
			threeVoters().reporting(1, missing(ended(2, 20, 10), ended(3, 20, 10))).
				reporting(2, missing(ended(1, 20, 10))).reporting(3, missing(ended(1, 20, 10))),
			[]string{"Node 1 stopped responding.", "Node 1 responded again."},
		},
		"one link was broken": {
			threeVoters().reporting(1, missing(ended(2, 20, 10))).reporting(2, missing(ended(1, 19, 9))),
			[]string{
				"Node 2 stopped responding to node 1.", "Node 1 stopped responding to node 2.",
				"Node 2 responded to node 1 again.", "Node 1 responded to node 2 again.",
			},
		},
		"a node that has just started ends an outage": {
			outage, []string{"Node 3 became the leader of term 8, after 30.0 s without a leader."},
		},
		"an event happened twice, and two nodes report it": {
			threeVoters().reporting(2, func(r *Report) {
				r.Events = []wire.Event{{Time: now - second, Text: "A."}, {Time: now, Text: "A."}}
			}).reporting(1, func(r *Report) { r.Events = []wire.Event{{Time: now, Text: "A."}} }),
			[]string{"A.", "A."},
		},
	} {
		var got []string
		for _, e := range slices.Backward(Build(tt.cluster.input(2)).Events) {
			if e.Time > now-hour {
				got = append(got, e.Text)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, tt.want)
		}
	}
}
