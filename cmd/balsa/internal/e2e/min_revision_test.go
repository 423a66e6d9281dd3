package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

func TestMinRevisionRaisesRevisions(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	put(t, clientOf(t, n), "key", "value")
	file := filepath.Join(t.TempDir(), "x.backup")
	saveCluster(t, file, n)
	n.kill()
	n.dir = filepath.Join(t.TempDir(), "restored")
	restore := []string{"restore", file, "--id", "1", "--data-dir", n.dir, "--min-revision"}
	recovery := []string{"recover", "--" + recoverFlag, "--id", "1", "--data-dir", n.dir, "--min-revision"}

	for _, absurd := range []string{"-1", "1e9", "8000000000000001", "18446744073709551615", "18446744073709551616"} {
		if out, code := runBalsa(t, append(restore, absurd)...); code != exitUsage || !strings.Contains(out, "--min-revision") {
			t.Errorf("--min-revision %s: exit code %d: %s", absurd, code, out)
		}
	}
	for _, c := range []struct {
		args   []string
		above  uint64
		behind bool // the clock is behind the revisions in the data
	}{
		{append(restore, "07000000000000000"), 7e15, false},
		{append(recovery, "8000000000000000"), 8e15, true},
	} {
		if out, code := runBalsa(t, c.args...); code != exitOK || strings.Contains(out, "the clock of this machine") != c.behind {
			t.Fatalf("%v: exit code %d: %s", c.args, code, out)
		}
		n.restart(t)
		revision, err := clientOf(t, n).Put(t.Context(), []byte("new"), nil)
		if err != nil || revision <= c.above || revision >= 1<<53 {
			t.Errorf("%v: revision %d, %v", c.args, revision, err)
		}
		wantValue(t, clientOf(t, n), "key", "value")
		n.kill()
	}
}
