package torture

import (
	"fmt"
	"slices"
	"testing"

	"balsa/api/torture/internal/volatile"
)

func TestManyFilesDoNotHideOthers(t *testing.T) {
	var u unsynced
	for i := range 1000 {
		u.add(volatile.Loss{}, []volatile.Omission{{Kind: volatile.Created, Path: fmt.Sprintf("wal/%08x.log", i)}})
	}
	u.add(volatile.Loss{}, []volatile.Omission{
		{Kind: volatile.Created, Path: "wal"}, {Kind: volatile.Renamed, Path: "vote\n"}, {Kind: volatile.NeverSynced, Path: "vote\n"},
	})
	var got []string
	for _, r := range u.reservations() {
		got = append(got, r.summary)
	}
	want := []string{
		`no directory sync followed the creation of "wal/00000000.log", "wal" and others, or the rename to "vote\n"`,
		`renamed but never synced: "vote\n"`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want\n%q", got, want)
	}
}
