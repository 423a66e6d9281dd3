//go:build unix

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"balsa/api/client"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

func TestRegisterCommand(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	first := start(t, "register", "web", "--address", "10.0.0.5:8080", "--endpoints", n.api, "--", "sh", "-c", "trap 'exit 7' TERM; echo ready; while :; do sleep 0.01; done")
	first.out.Await(t, "ready")
	second := start(t, "register", "web", "--address", "[::1]:80", "--instance", "b", "--ttl", "2s", "--endpoints", n.api)
	second.out.Await(t, "registered")
	out, _, _ := n.balsa(t, "", "services", "web", "--output", "json")
	const want = `{"service":"web","instance":"10.0.0.5:8080","address":"10.0.0.5:8080"}
{"service":"web","instance":"b","address":"[::1]:80"}
`
	if out != want {
		t.Errorf("services printed %s, want %s", out, want)
	}
	if _, errs, code := n.balsa(t, "", "del", "services/web/b"); code != exitOK {
		t.Fatal(errs)
	}
	testcluster.Eventually(t, "an instance that still runs is registered again", func(context.Context) error {
		if out, _, _ := n.balsa(t, "", "services", "web", "--output", "json"); out != want {
			return errors.New(out)
		}
		return nil
	})
	first.signal(syscall.SIGTERM)
	second.signal(syscall.SIGINT)
	if a, b := first.exitCode(), second.exitCode(); a != 7 || b != exitOK {
		t.Errorf("exit codes %d and %d, want 7 and 0", a, b)
	}
	if out, errs, code := n.balsa(t, "", "services"); strings.Count(out, "\n") != 1 || code != exitOK {
		t.Errorf("after the end of both: exit code %d, %q, %q; want only a heading", code, out, errs)
	}
}

func TestEditedRegistrationEndsWithItsProcess(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	const key = "services/web/a:1"
	wantGone := func(ctx context.Context) error {
		if item, err := clientOf(t, n).Get(ctx, []byte(key)); !errors.Is(err, client.ErrNotFound) {
			return fmt.Errorf("the key is %+v, %v", item, err)
		}
		return nil
	}
	killed := start(t, "register", "web", "--address", "a:1", "--ttl", "2s", "--endpoints", n.api)
	killed.out.Await(t, "registered")
	killed.signal(syscall.SIGSTOP) // so that it cannot take the key back
	item, _ := clientOf(t, n).Get(t.Context(), []byte(key))
	n.balsa(t, "", "put", key, "edited", "--if-revision", fmt.Sprint(cmp.Or(item.Revision, 1))) // unless it has expired
	killed.kill()
	testcluster.Eventually(t, "the key of a killed process expires", wantGone)

	const put = "balsa put " + key + " edited"
	for _, edit := range []string{put, put + " --ttl 1h", "balsa del " + key + " && " + put} {
		service := start(t, "register", "web", "--address", "a:1", "--ttl", "2s", "--endpoints", n.api)
		service.out.Await(t, "registered")
		if code := startProgram(t, "env", "BALSA_ENDPOINTS="+n.api, "sh", "-c", edit).exitCode(); code != exitOK {
			t.Fatalf("%s: exit code %d", edit, code)
		}
		testcluster.Eventually(t, "the key is taken back", func(context.Context) error {
			if out, _, _ := n.balsa(t, "", "get", key); out != `{"address":"a:1"}` {
				return errors.New(out)
			}
			return nil
		})
		service.kill()
		testcluster.Eventually(t, "the key expires", wantGone)

		// This job ends before the next check.
		job := start(t, "register", "web", "--address", "a:1", "--ttl", "1h", "--endpoints", n.api,
			"--", "sh", "-c", edit)
		if code := job.exitCode(); code != exitOK {
			t.Fatalf("exit code %d: %s", code, job.out)
		}
		noErrors(t, wantGone(t.Context()))
	}
}

func TestRegistrationLeavesKeyOfItsSuccessor(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	var services [2]*process
	for i, address := range []string{"old:1", "new:1"} {
		services[i] = start(t, "register", "web", "--instance", "a", "--address", address, "--endpoints", n.api)
		services[i].out.Await(t, "registered")
	}
	services[0].signal(syscall.SIGTERM)
	services[0].exitCode()
	wantValue(t, clientOf(t, n), "services/web/a", `{"address":"new:1"}`)
}

func TestServiceIsUnlistedBeforeItStops(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	// The child prints "ready", because one that starts after the signal would miss it.
	service := start(t, "register", "web", "--address", "a:1", "--endpoints", n.api, "--", "sh", "-c", "trap 'exec balsa get services/web/a:1' TERM; (echo ready; exec sleep 1000) & wait")
	service.out.Await(t, "ready")
	service.signal(syscall.SIGTERM)
	if code := service.exitCode(); code != exitNotFound {
		t.Errorf("the service has found its key after SIGTERM: exit code %d, output %q", code, service.out)
	}
}
