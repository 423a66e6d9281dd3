package e2e

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

var revisions = regexp.MustCompile("[0-9]+")

// A watch through all nodes must print every change once, although one node after the other is
// killed, among them the one that serves the watch.
func TestWatchSurvivesNodeFailures(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	c := clientOf(t, nodes...)
	put(t, c, "app/0", "before")
	endpoints := strings.Join([]string{nodes[0].api, nodes[1].api, nodes[2].api}, ",")
	watch := start(t, "watch", "app/", "--endpoints", endpoints, "--after", "1")
	want := []string{"app/0 before"}
	check := func() {
		t.Helper()
		testcluster.Eventually(t, "the watch has printed all changes", func(context.Context) error {
			var got []string
			for line := range strings.Lines(watch.out.String()) {
				if _, change, ok := strings.Cut(line, " put "); ok {
					got = append(got, strings.TrimSpace(change))
				}
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				return fmt.Errorf("it has printed %q, want %q", got, want)
			}
			return nil
		})
	}
	check()
	for i, n := range nodes {
		n.kill()
		for range 5 {
			key := fmt.Sprintf("app/%d", len(want))
			put(t, c, key, "x")
			put(t, c, "other/"+key, "x")
			want = append(want, key+" x")
		}
		check()
		nodes[i].restart(t)
		n.ready(t)
	}
	watch.signal(syscall.SIGINT)
	if code := watch.exitCode(); code != exitOK {
		t.Errorf("exit code %d after an interrupt, want 0", code)
	}
}

func TestWatchRunsCommandForEachRevision(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	first := n.write(t, "", "put", "app/a", "one")
	n.write(t, "", "put", "app/b", "two words")
	last := n.write(t, "", "del", "app/a")
	for _, s := range []struct {
		args []string
		code int
		out  string
	}{
		{[]string{"--", "cat"}, exitOK, `{"revision":N,"changes":[{"key":"app/a","value":"one"}]}
{"revision":N,"changes":[{"key":"app/b","value":"two words"}]}
{"revision":N,"changes":[{"key":"app/a","deleted":true}]}
`},
		{[]string{"--output", "json"}, exitOK, `{"revision":N,"changes":[{"key":"app/a","value":"one"}]}
{"revision":N,"changes":[{"key":"app/b","value":"two words"}]}
{"revision":N,"changes":[{"key":"app/a","deleted":true}]}
`},
		{nil, exitOK, "N put app/a one\nN put app/b \"two words\"\nN delete app/a\n"},
		{[]string{"--", "false"}, exitError, "balsa: false failed for revision N: exit status N; to repeat it, use --after N\n"},
	} {
		watch := start(t, append([]string{"watch", "app/", "--after", "1", "--endpoints", n.api}, s.args...)...)
		testcluster.Eventually(t, "the watch prints all changes", func(context.Context) error {
			if got := revisions.ReplaceAllString(watch.out.String(), "N"); got != s.out {
				return fmt.Errorf("it has printed %q, want %q", got, s.out)
			}
			return nil
		})
		if s.code == exitOK {
			watch.signal(syscall.SIGTERM)
		} else if want := "revision " + first; !strings.Contains(watch.out.String(), want) {
			t.Errorf("%q does not name %s", watch.out, want)
		}
		if code := watch.exitCode(); code != s.code {
			t.Errorf("%v: exit code %d, want %d", s.args, code, s.code)
		}
	}
	n.signal(syscall.SIGTERM)
	n.exitCode()
	n.restart(t)
	n.ready(t)
	if out, errs, code := n.balsa(t, "", "watch", "app/", "--after", first); code != exitError || !strings.Contains(errs, "read the keys again") {
		t.Errorf("after a restart: exit code %d, stdout %q, stderr %q; want an error, because the changes up to %s are gone", code, out, errs, last)
	}
}
