//go:build unix

package e2e

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
)

func TestRegisterCommand(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	first := start(t, "register", "web", "--address", "10.0.0.5:8080", "--endpoints", n.api, "--", "sh", "-c", "trap 'exit 7' TERM; echo ready; while :; do sleep 0.01; done")
	first.printed(t, "ready")
	second := start(t, "register", "web", "--address", "[::1]:80", "--instance", "b", "--ttl", "2s", "--endpoints", n.api)
	second.printed(t, "registered")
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
	eventually(t, "an instance that still runs is registered again", func(context.Context) error {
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

func TestServiceIsRegisteredInClusterThatReplacesFirst(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	service := start(t, "register", "web", "--address", "a:1", "--ttl", "2s", "--endpoints", n.api)
	service.printed(t, "registered")
	n.kill()
	n.dir = t.TempDir()
	n.restart(t)
	service.printed(t, "is registered again")
	if out, errs, _ := n.balsa(t, "", "services"); !strings.Contains(out, "a:1") {
		t.Errorf("the new cluster lists %q, %q", out, errs)
	}
}

func TestServiceIsUnlistedBeforeItStops(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	// The child prints "ready", because one that starts after the signal would miss it.
	service := start(t, "register", "web", "--address", "a:1", "--endpoints", n.api, "--", "sh", "-c", "trap 'exec balsa get services/web/a:1' TERM; (echo ready; exec sleep 1000) & wait")
	service.printed(t, "ready")
	service.signal(syscall.SIGTERM)
	if code := service.exitCode(); code != exitNotFound {
		t.Errorf("the service has found its key after SIGTERM: exit code %d, output %q", code, service.out)
	}
}
