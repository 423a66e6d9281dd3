//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

func TestLockCommand(t *testing.T) {
	level.CI(t)
	n := aloneNode(t)
	t.Setenv("BALSA_ENDPOINTS", n.api) // flags after -- belong to the command
	script := `balsa put report done --if-held && balsa get locks/a > /dev/null && echo "$BALSA_LOCK"; exit 9`
	out, errs, code := n.balsa(t, "", "lock", "locks/a", "--", "sh", "-c", script)
	if revisions.ReplaceAllString(out, "N") != "ok, revision N\nlocks/a@N\n" || errs != "" || code != 9 {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, out, errs)
	}
	if out, errs, code := n.balsa(t, "", "get", "locks/a"); code != exitNotFound {
		t.Errorf("the lock is still there: exit code %d, %q, %q", code, out, errs)
	}

	// The key and the token are right, but they come from another cluster.
	script = `test -n "$BALSA_LOCK_CLUSTER" && BALSA_LOCK_CLUSTER=replaced balsa put report late --if-held`
	if _, errs, code := n.balsa(t, "", "lock", "locks/a", "--", "sh", "-c", script); code != exitConflict || !strings.Contains(errs, "not to replaced") {
		t.Errorf("a write under the lock of another cluster: exit code %d, stderr %q", code, errs)
	}
	if out, errs, code := n.balsa(t, "", "watch", "", "--after", "1", "--cluster-id", "replaced"); out != "" || code != exitError || !strings.Contains(errs, "not to replaced") {
		t.Errorf("a watch of another cluster: exit code %d, stdout %q, stderr %q", code, out, errs)
	}

	n.write(t, "", "put", "plain", "v")
	if out, errs, code := n.balsa(t, "", "lock", "plain", "--", "echo", "started"); out != "" || code != exitConflict || !strings.Contains(errs, "balsa del plain") {
		t.Errorf("a key that is not a lock: exit code %d, stdout %q, stderr %q; want a conflict and the remedy", code, out, errs)
	}

	leader := start(t, "elect", "leaders/web", "10.0.0.5:8080")
	leader.out.Await(t, "elected, revision")
	if out, _, _ := n.balsa(t, "", "get", "leaders/web"); out != "10.0.0.5:8080" {
		t.Errorf("the leader is %q", out)
	}
	for _, wait := range []string{"0s", "10ms"} {
		out, errs, code := n.balsa(t, "", "lock", "leaders/web", "--wait", wait, "--", "echo", "started")
		if out != "" || code != exitConflict || !strings.Contains(errs, "leaders/web") {
			t.Errorf("--wait %s: exit code %d, stdout %q, stderr %q; want a conflict", wait, code, out, errs)
		}
	}
	// The request for the lock's queue fails just before --wait expires.
	late := inFrontOf(t, n, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodDelete { // of the session
			time.Sleep(300 * time.Millisecond)
		}
		return r.URL.Query().Has("limit")
	})
	if _, errs, code := late.balsa(t, "", "lock", "leaders/web", "--wait", "300ms", "--endpoints", late.api, "--", "true"); code != exitConflict {
		t.Errorf("--wait expires after a failed request: exit code %d, stderr %q; want a conflict", code, errs)
	}
	waiting := start(t, "lock", "leaders/web", "--", "echo", "started")
	waiting.out.Await(t, "10.0.0.5:8080; waiting")
	waiting.signal(syscall.SIGTERM)
	if code := waiting.exitCode(); code != 128+15 || strings.Contains(waiting.out.String(), "started") {
		t.Errorf("SIGTERM while waiting: exit code %d, output %q", code, waiting.out)
	}
	n.write(t, "", "del", "leaders/web")
	if code := leader.exitCode(); code != exitConflict {
		t.Errorf("exit code %d of a leader whose key was deleted", code)
	}
}

// The next holder must not run before the command of the killed one has ended.
func TestOverwrittenLockIsPassedOn(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	elect := func() *process { return start(t, "elect", "leader", "v", "--wait", "1m", "--endpoints", n.api) }
	leader := elect()
	leader.out.Await(t, "elected")
	for _, write := range [][]string{{"put", "leader", "X"}, {"txn", "--put", "leader=X"}, {"import", "-"}} {
		standby := elect()
		standby.out.Await(t, "waiting")
		if _, errs, code := n.balsa(t, `{"key":"leader","value":"X"}`, write...); code != exitOK {
			t.Fatal(errs)
		}
		if code := leader.exitCode(); code != exitConflict {
			t.Errorf("after %s, the leader has exited with %d: %s", write[0], code, leader.out)
		}
		standby.out.Await(t, "elected")
		leader = standby
	}
}

func TestLockOfKilledHolderIsPassedOn(t *testing.T) {
	level.Alone(t)
	n := aloneNode(t)
	args := []string{"lock", "a", "--ttl", "2s", "--endpoints", n.api, "--", "sh", "-c"}
	holder := start(t, append(args, "echo pid $$; sleep 1000 & wait")...)
	holder.out.Await(t, "\n")
	next := start(t, append(args, "kill -0 "+strings.TrimPrefix(strings.TrimSpace(holder.out.String()), "pid ")+" || echo alone")...)
	next.out.Await(t, "waiting")
	holder.kill()
	if next.exitCode(); !strings.Contains(next.out.String(), "alone") {
		t.Errorf("the next holder printed %q", next.out)
	}
}

func TestLockCommandWaitsInNewSession(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	c := clientOf(t, n)
	holder := start(t, "elect", "a", "first", "--endpoints", n.api)
	holder.out.Await(t, "elected")
	waiting := start(t, "lock", "a", "--ttl", "2s", "--endpoints", n.api, "--", "echo", "started")
	waiting.out.Await(t, "waiting")
	// A session has the revision at which it was opened. That of the holder is the older one.
	latest, err := c.Put(t.Context(), []byte("k"), nil)
	if err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "the session of the waiting command has ended", func(ctx context.Context) error {
		for id := latest; id > 0; id-- {
			var session struct{ TTL string }
			url := fmt.Sprintf("http://%s/api/sessions/%d", n.api, id)
			if code, _ := getJSON(ctx, url, &session); code != http.StatusOK || session.TTL != "2s" {
				continue
			}
			request, err := http.NewRequestWithContext(ctx, http.MethodDelete, url, nil)
			if err != nil {
				return err
			}
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			return response.Body.Close()
		}
		return errors.New("it was not found")
	})
	waiting.out.Await(t, "waiting for the cluster")
	holder.signal(syscall.SIGINT)
	if code := waiting.exitCode(); code != exitOK || !strings.Contains(waiting.out.String(), "started") {
		t.Errorf("exit code %d, output %q", code, waiting.out)
	}
	if code := holder.exitCode(); code != exitOK {
		t.Errorf("exit code %d of the first holder", code)
	}
}

func TestJobThatIsCutShortDoesNotSucceed(t *testing.T) {
	level.Alone(t)
	n := aloneNode(t)
	if out, code := runBalsa(t, "lock", "a", "--endpoints", n.api, "--", "balsa", "del", "a"); code == exitOK {
		t.Errorf("exit code 0 for a job that has lost its lock at its end: %s", out)
	}
	holder := start(t, "lock", "a", "--ttl", "3s", "--endpoints", n.api, "--", "sh", "-c", "trap 'exit 0' TERM; (echo ready; exec sleep 1000) & wait")
	holder.out.Await(t, "ready")
	n.kill()
	if code := holder.exitCode(); code != exitConflict || !strings.Contains(holder.out.String(), "cut short") || !strings.Contains(holder.out.String(), n.api) {
		t.Errorf("exit code %d, output %q; want a conflict and its cause", code, holder.out)
	}
}
