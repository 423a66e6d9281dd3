//go:build unix

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

func TestTwoApplicationsShareCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	c := startSecureCluster(t)
	words := strings.Fields(c.balsa("token", "shop", "write", "--prefix", "shop/", "--read-prefix", "prices/", "--token-file", c.tokenFile))
	c.balsa("token", "blog", "write", "--prefix", "blog/", "--certificate", "--token-file", c.tokenFile)
	limitedCertificate, err := certs.CreateLimitedClient(c.dir, "blog")
	noErrors(t, err)
	for _, n := range c.nodes {
		c.reload(n, "read the tokens again")
	}
	// Each application uses another node, so at least one does not use the leader.
	shop := []string{"--endpoints", c.nodes[0].api, "--certs-dir", c.clientsDir, "--token", words[len(words)-1]}
	blog := []string{"--endpoints", c.nodes[1].api, "--certs-dir", limitedCertificate}
	as := func(client []string, command string, job ...string) []string {
		return slices.Concat(strings.Fields(command), client, job)
	}
	prints := func(args []string, want string) {
		t.Helper()
		testcluster.Eventually(t, args[0]+" prints "+want, func(context.Context) error {
			if out, code := runBalsa(t, args...); code != exitOK || !strings.Contains(out, want) {
				return errors.New(out)
			}
			return nil
		})
	}
	refused := func(args []string, want string) {
		t.Helper()
		if out, code := runBalsa(t, args...); code == exitOK || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d and %q, want an error with %q", args[0], code, out, want)
		}
	}
	prints(as(shop, "put shop/a 1"), "ok")
	prints(as(blog, "put blog/a 1"), "ok")
	refused(as(blog, "get shop/a"), `it has "blog/"`)
	refused(as(shop, "put prices/a 1"), "may not write")
	refused(as(shop, "lock blog/lock", "--", "true"), `"blog/lock"`)
	refused(as(shop, "backup "+filepath.Join(t.TempDir(), "backup")), "limited to prefixes")

	leader := start(t, as(shop, "elect shop/leader first", "--", "sh", "-c", "echo leading; exec sleep 1000")...)
	leader.out.Await(t, "leading")
	waiter := start(t, as(shop, "lock shop/leader", "--", "true")...)
	prints(as(shop, "list .balsa/waiters/shop%2F"), "shop%2Fleader/")
	leader.signal(syscall.SIGTERM)
	if code := waiter.exitCode(); code != exitOK {
		t.Errorf("the waiter has ended with code %d: %s", code, waiter.Output())
	}

	start(t, as(blog, "register blog/web --address 10.0.0.5:80")...).out.Await(t, "registered blog/services/web/10.0.0.5:80")
	for _, name := range []string{"blog/", "blog/web"} {
		prints(as(blog, "services --output json "+name), `{"service":"blog/web","instance":"10.0.0.5:80"`)
	}

	// A node with an outdated token file would take this certificate for that of an unlimited client.
	noErrors(t, os.Remove(filepath.Join(limitedCertificate, "client.crt")))
	if out := c.balsa("cert", "client", "blog", "--certs-dir", c.dir); strings.Contains(out, "write certificate") || !strings.Contains(out, "--limited") {
		t.Errorf("a renewal must mention --limited, and suggest no line that lifts the limit:\n%s", out)
	}
	if out := c.balsa("cert", "client", "news", "--certs-dir", c.dir); !strings.Contains(out, "news write certificate") {
		t.Errorf("a new client needs its line for the token file:\n%s", out)
	}
	refused(as(blog, "get blog/a"), "balsa cert client blog --limited")
}
