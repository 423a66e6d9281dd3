//go:build unix

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"balsa/api/access"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// The steps are those of "Replace the CA" in docs/run/production.md.
func TestCommandsSurviveNewCredentials(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := t.TempDir()
	c := &secureCluster{t: t, host: testcluster.Loopback()}
	path := func(name string) string { return filepath.Join(dir, name) }
	read := func(name string) string {
		content, err := os.ReadFile(path(name))
		noErrors(t, err)
		return string(content)
	}
	write := func(name, content string) { noErrors(t, os.WriteFile(path(name), []byte(content), 0o600)) }
	for _, ca := range []string{"old", "new"} {
		c.balsa("cert", "ca", "--certs-dir", path(ca))
		c.balsa("cert", "node", "1", c.host, "--certs-dir", path(ca))
		c.balsa("cert", "client", "alice", "--certs-dir", path(ca))
	}
	c.copy(path("old/ca.crt"), path("web"))
	newToken := func() {
		write("tokens", "alice write certificate\n")
		token, err := access.AddToken(path("tokens"), "web", access.Write)
		noErrors(t, err)
		write("web/token", token+"\r\n")
	}
	newToken()
	n := &node{id: 1, dir: path("n1"), api: c.host + ":0", rpc: anyPort, gossip: anyPort,
		args: []string{"--certs-dir", path("old/node1"), "--token-file", path("tokens")}}
	n.restart(t)
	reload := func() { c.reload(n, "read the tokens again") }
	alice := func(args ...string) []string {
		return append([]string{"--endpoints", n.api, "--timeout", "1m", "--certs-dir", path("old/alice")}, args...)
	}
	web := func(args ...string) []string {
		return append([]string{"--endpoints", n.api, "--timeout", "1m", "--certs-dir", path("web"), "--client-token-file", path("web/token")}, args...)
	}
	c.balsa(alice("put", "k", "first")...)
	leader := start(t, alice("elect", "leader", "a", "--", "sh", "-c", "echo leading; exec sleep 1000")...)
	leader.out.Await(t, "leading")
	next := start(t, web("elect", "leader", "b")...)
	next.out.Await(t, "waiting")
	service := start(t, alice("register", "web", "--address", "a:1", "--ttl", "2s")...)
	service.out.Await(t, "registered")
	watches := []*process{start(t, alice("watch", "k", "--after", "1")...), start(t, web("watch", "k", "--after", "1", "--", "cat")...)}
	for _, watch := range watches {
		watch.out.Await(t, "first")
	}

	both := read("old/ca.crt") + read("new/ca.crt")
	write("old/node1/ca.crt", both)
	reload()
	write("old/alice/ca.crt", both)
	write("web/ca.crt", both)
	for _, name := range []string{"node1/node.crt", "node1/node.key"} {
		write("old/"+name, read("new/"+name))
	}
	reload()
	for _, name := range []string{"alice/ca.crt", "alice/client.crt", "alice/client.key", "node1/ca.crt"} {
		write("old/"+name, read("new/"+name))
	}
	write("web/ca.crt", read("new/ca.crt"))
	newToken()
	reload()

	c.balsa(alice("put", "k", "second")...)
	for _, watch := range watches {
		watch.out.Await(t, "second")
	}
	c.balsa(alice("del", "services/web/a:1")...)
	testcluster.Eventually(t, "the service is registered again", func(context.Context) error {
		if out := c.balsa(alice("services")...); !strings.Contains(out, "a:1") {
			return errors.New(out)
		}
		return nil
	})
	if out := next.out.String(); strings.Count(out, "waiting") != 1 {
		t.Errorf("the waiter has lost its place: %s", out)
	}
	if holder := c.balsa(alice("get", "leader")...); holder != "a" {
		t.Errorf("the leader is %q", holder)
	}
	c.balsa(alice("del", "leader")...)
	if code := leader.exitCode(); code != 128+int(syscall.SIGKILL) {
		t.Errorf("exit code %d of a leader whose key was deleted", code)
	}
	next.out.Await(t, "elected")

	write("tokens", strings.Replace(read("tokens"), "alice write certificate\n", "", 1))
	reload()
	service.out.Await(t, "may not be registered")
}
