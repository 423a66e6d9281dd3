package divergence

import (
	"testing"

	"balsa/raft"
)

func TestFirstConflict(t *testing.T) {
	own := []run{{1, 1, 1}, {2, 2, 10}, {4, 11, 20}}
	for _, test := range []struct {
		name      string
		other     []run
		committed raft.Index
		want      raft.Index
	}{
		{"unknown", nil, 90, 0},
		{"longer", []run{{2, 2, 10}, {4, 11, 30}, {5, 31, 90}}, 90, 0},
		{"next term directly afterwards", []run{{5, 21, 90}}, 90, 0},
		{"shorter", []run{{2, 2, 8}}, 8, 0},
		{"known only after a gap", []run{{4, 1e15, 1e15}}, 1e15, 0},
		{"differs only in uncommitted entries", []run{{2, 2, 10}, {3, 11, 30}}, 10, 0},
		{"next term begins too early", []run{{4, 11, 19}, {5, 20, 90}}, 90, 20},
		{"earlier term lasts too long", []run{{2, 2, 11}}, 90, 11},
		{"lower term after a gap", []run{{3, 90, 90}}, 90, 20},
	} {
		if got, found := firstConflict(own, upTo(test.other, test.committed)); got != test.want || found != (test.want != 0) {
			t.Errorf("%s: entry %d, %v; want %d", test.name, got, found, test.want)
		}
	}
}
