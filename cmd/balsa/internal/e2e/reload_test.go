//go:build unix

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"balsa/api/access"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// waitForStatus repeats balsa status --wait until it has the exit code, and its output contains the text.
func (c *secureCluster) waitForStatus(wantCode int, text string) {
	c.t.Helper()
	testcluster.Eventually(c.t, "the status contains "+text, func(context.Context) error {
		out, code := runBalsa(c.t, "status", "--wait", "1ms",
			"--endpoints", c.nodes[0].api, "--certs-dir", c.clientsDir, "--token", c.token)
		if code != wantCode || !strings.Contains(out, text) {
			return errors.New(out)
		}
		return nil
	})
}

func TestStatusReportsFilesThatWereNotReloaded(t *testing.T) {
	level.CI(t)
	t.Parallel()
	c := startSecureCluster(t)
	put(t, c.client(), "hello", "world")
	tokens, err := os.ReadFile(c.tokenFile)
	key := filepath.Join(c.certsOf(2), "node.key")

	noErrors(t, err, os.WriteFile(c.tokenFile, append([]byte("bob wirte certificate\n"), tokens...), 0o600))
	c.waitForStatus(exitUnavailable, "Node 3 ignores a part of its token file: "+c.tokenFile+", line 1")

	noErrors(t, os.Remove(c.tokenFile))
	c.waitForStatus(exitUnavailable, "Node 3 cannot reload its tokens, and still uses the old ones: open "+c.tokenFile)

	noErrors(t, os.WriteFile(c.tokenFile, tokens, 0o600), os.Chmod(key, 0o644))
	c.waitForStatus(exitUnavailable, "Correct the files of node 2.")

	noErrors(t, os.Chmod(key, 0o600))
	c.waitForStatus(exitOK, "Writes work")
}

func TestStatusNamesNodeThatMissedRevocation(t *testing.T) {
	level.CI(t)
	t.Parallel()
	c := startSecureCluster(t)
	current, err := os.ReadFile(c.tokenFile)
	own := filepath.Join(t.TempDir(), "tokens")
	noErrors(t, err, os.WriteFile(own, append([]byte("revoked write certificate\n"), current...), 0o600))
	missed := c.nodes[1]
	missed.kill()
	missed.args = append(missed.args, "--token-file", own)
	missed.restart(t)
	c.waitForStatus(exitUnavailable, "the clients of node 2 differ")
	noErrors(t, os.WriteFile(own, append([]byte("# another comment\n"), current...), 0o600))
	c.waitForStatus(exitOK, "Writes work")
}

// Otherwise anyone who can read the configuration of Prometheus could download a backup.
func TestGuidesGivePrometheusLimitedToken(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, page := range []string{"production.md", "kubernetes.md"} {
		text, err := os.ReadFile(filepath.Join("../../../../docs/run", page))
		noErrors(t, err)
		command := regexp.MustCompile(`balsa (token prometheus .*) --token-file tokens`).FindSubmatch(text)
		if command == nil {
			t.Fatalf("%s creates no token for Prometheus", page)
		}
		c := &secureCluster{t: t, tokenFile: filepath.Join(t.TempDir(), "tokens")}
		words := strings.Fields(c.balsa(append(strings.Fields(string(command[1])), "--token-file", c.tokenFile)...))
		file, err := access.Open(c.tokenFile)
		noErrors(t, err)
		if client, _ := file.ByToken(words[len(words)-1]); !client.MetricsOnly() {
			t.Errorf("%s: the token belongs to %+v", page, client)
		}
	}
}

func TestCertificateWithoutTheNodesAddressIsLogged(t *testing.T) {
	level.CI(t)
	t.Parallel()
	const warning, host = "because its certificate lacks them", "db1.example.com"
	dir := t.TempDir()
	c := &secureCluster{t: t, dir: dir}
	c.balsa("cert", "ca", "--certs-dir", dir)
	c.balsa("cert", "node", "1", host, "--certs-dir", dir)
	n := startNode(t, 1, t.TempDir(), "--certs-dir", c.certsOf(1), "--advertise-api-addr", host+":8080")
	renew := func(hosts ...string) {
		before := len(n.out.String())
		noErrors(t, os.Remove(filepath.Join(c.certsOf(1), "node.crt")))
		c.balsa(append([]string{"cert", "node", "1", "--certs-dir", dir}, hosts...)...)
		waitForLog(t, n, before, `"read the certificates again`)
	}

	if renew(host, "10.0.0.1"); strings.Contains(n.out.String(), warning) {
		t.Errorf("a warning although nothing is missing: %s", n.out)
	}
	renew()
	n.out.Await(t, `"hosts":"db1.example.com, 10.0.0.1"`)

	n.kill()
	n.api = anyPort // it was the advertised address
	n.restart(t)
	n.out.Await(t, warning)
}
