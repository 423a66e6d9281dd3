package overview

import "testing"

func TestVersionObstacles(t *testing.T) {
	unraised := func() *fakeCluster { return upgrade().reporting(1, func(r *Report) { r.StateVersion = 1 }) }
	const old, down = "Node 1 runs an older version of balsa: upgrade it", "is down or unreachable: start or remove it"
	for _, c := range []struct {
		cluster *fakeCluster
		want    string
	}{
		{threeVoters(), ""},
		{unraised(), ""},
		{upgrade(), old},
		{unraised().fail(1, minute, Refused), "Node 1 " + down},
		{unraised().fail(1, minute, Silent), "Node 1 " + down},
		{unraised().silent(1, minute), "Node 1 does not answer the leader: check its network"},
		{upgrade().fail(3, minute, Refused), "Node 3 " + down + ". " + old},
	} {
		if got := VersionObstacles(c.cluster.input(2)); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
