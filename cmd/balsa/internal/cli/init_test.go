package cli

import (
	"slices"
	"strings"
	"testing"

	"balsa/api/wire"
)

func TestInitPrintsResult(t *testing.T) {
	n := startFake(t, &fakeNode{status: wire.ClusterStatus{NodeID: 1}})
	if out, errs, code := n.run("init", "1", "2", "3"); out != "created cluster c\n" || code != exitOK {
		t.Errorf("exit code %d, %q, %q", code, out, errs)
	}
	if out, errs, code := n.run("init", "1", "--output", "json"); !strings.Contains(out, `"created": true`) {
		t.Errorf("exit code %d, %q, %q", code, out, errs)
	}
	if !slices.Equal(n.asked, []string{"init [1 2 3]", "init [1]"}) {
		t.Errorf("asked %q", n.asked)
	}
}

func TestInitWithoutIDsOnlyLists(t *testing.T) {
	waiting := func(ids ...uint64) (s wire.ClusterStatus) {
		for _, id := range ids {
			s.Members = append(s.Members, wire.Member{ID: id, Status: wire.StatusAlive, Waiting: true})
		}
		return s
	}
	besideMember := waiting(1, 2)
	besideMember.Members[1].Waiting = false
	for _, test := range []struct {
		status       wire.ClusterStatus
		output, want string
		code         int
	}{
		{waiting(1, 2, 3), "text", "\n  balsa init 1 2 3 --endpoints http", exitOK},
		{waiting(1, 2, 3, 4, 5, 6), "text", "\n  balsa init 1 2 3 4 5 --endpoints http", exitOK},
		{waiting(1, 2, 2), "text", "Two nodes have the ID 2", exitOK},
		{besideMember, "text", "Node 2 belongs to a cluster", exitOK},
		{wire.ClusterStatus{ClusterID: "c"}, "text", "cluster c exists already", exitOK},
		{wire.ClusterStatus{ClusterID: "c"}, "json", `"cluster_id": "c"`, exitOK},
		{waiting(1), "json", `"id": 1`, exitOK},
		{waiting(), "text", "is still starting", exitError},
	} {
		test.status.NodeID = 1
		n := startFake(t, &fakeNode{status: test.status})
		out, errs, code := n.run("init", "--output", test.output)
		if !strings.Contains(out+errs, test.want) || code != test.code || len(n.asked) > 0 {
			t.Errorf("want %q: exit code %d, %q, %q, asked %q", test.want, code, out, errs, n.asked)
		}
	}
}
