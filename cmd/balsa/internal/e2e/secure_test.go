//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"balsa/api/access"
	"balsa/api/client"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

// secureCluster is a cluster whose nodes have certificates and a token file.
type secureCluster struct {
	t          *testing.T
	host       string // of all API addresses
	dir        string // of the CA
	tokenFile  string
	token      string
	nodes      []*node
	clientsDir string // contains only ca.crt
}

func startSecureCluster(t *testing.T) *secureCluster {
	t.Helper()
	c := startSecureNodes(t)
	_, err := c.client().Init(t.Context(), 1, 2, 3)
	noErrors(t, err)
	return c
}

// startSecureNodes starts three nodes that wait for init.
func startSecureNodes(t *testing.T) *secureCluster {
	t.Helper()
	dir := t.TempDir()
	c := &secureCluster{t: t, host: testcluster.Loopback(), dir: filepath.Join(dir, "certs"), tokenFile: filepath.Join(dir, "tokens"), clientsDir: filepath.Join(dir, "clients")}
	c.balsa("cert", "ca", "--certs-dir", c.dir)
	var err error
	if c.token, err = access.AddToken(c.tokenFile, "tester", access.Admin); err != nil {
		t.Fatal(err)
	}
	c.nodes = newFounders(t, 3, "--token-file", c.tokenFile)
	for _, n := range c.nodes {
		c.balsa("cert", "node", fmt.Sprint(n.id), c.host, "--certs-dir", c.dir)
		n.api = c.host + ":0"
		n.args = append(n.args, "--certs-dir", c.certsOf(n.id))
		n.restart(t)
	}
	c.copy(filepath.Join(c.dir, "ca.crt"), c.clientsDir)
	return c
}

// certsOf returns the --certs-dir of a node.
func (c *secureCluster) certsOf(id int) string { return filepath.Join(c.dir, fmt.Sprint("node", id)) }

func (c *secureCluster) balsa(args ...string) (out string) {
	c.t.Helper()
	out, code := runBalsa(c.t, args...)
	if code != exitOK {
		c.t.Fatalf("balsa %v ended with %d: %s", args, code, out)
	}
	return out
}

// copy copies a file to a directory.
func (c *secureCluster) copy(path, dir string) {
	c.t.Helper()
	content, err := os.ReadFile(path)
	if err == nil {
		err = errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, filepath.Base(path)), content, 0o600))
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *secureCluster) client() *client.Client {
	c.t.Helper()
	directory, err := certs.OpenClient(c.clientsDir)
	if err != nil {
		c.t.Fatal(err)
	}
	var addresses []string
	for _, n := range c.nodes {
		addresses = append(addresses, n.api)
	}
	opened, err := client.New(client.Config{Addresses: addresses, Timeout: testTimeout, TLS: directory.Client(), Token: c.token})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(opened.Close)
	return opened
}

// reload sends SIGHUP to a node and waits for a line in its log.
func (c *secureCluster) reload(n *node, line string) {
	c.t.Helper()
	before := len(n.out.String())
	n.signal(syscall.SIGHUP)
	waitForLog(c.t, n, before, line)
}

func TestSecureCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	c := startSecureCluster(t)
	put(t, c.client(), "hello", "world")

	t.Run("rejects a node of another CA, and both explain why", func(t *testing.T) {
		other := filepath.Join(t.TempDir(), "certs")
		c.copy(filepath.Join(c.dir, "gossip.key"), other)
		c.balsa("cert", "ca", "--certs-dir", other)
		c.balsa("cert", "node", "4", "--certs-dir", other)
		n := startNode(t, 4, filepath.Join(t.TempDir(), "n4"), "--seed-gossip-addrs", c.nodes[0].gossip, "--certs-dir", filepath.Join(other, "node4"))
		waitForLog(t, n, 0, "comes from another CA: create it with the CA of this cluster")
		testcluster.Eventually(t, "a member logs it, too", func(context.Context) error {
			for _, member := range c.nodes {
				if strings.Contains(member.out.String(), "the other side rejects the certificate of this one") {
					return nil
				}
			}
			return errors.New("none has")
		})
		n.signal(syscall.SIGTERM)
		n.exitCode()
	})

	t.Run("keeps valid certificates and tokens if new ones are invalid", func(t *testing.T) {
		for path, want := range map[string]string{
			filepath.Join(c.certsOf(1), "node.key"): "cannot read the certificates again; the old ones stay in use",
			c.tokenFile:                             "cannot read the tokens again; the old ones stay in use",
		} {
			valid := path + ".valid"
			if err := os.Rename(path, valid); err != nil {
				t.Fatal(err)
			}
			c.reload(c.nodes[0], want)
			put(t, c.client(), "hello", "world")
			if err := os.Rename(valid, path); err != nil {
				t.Fatal(err)
			}
		}
	})

	t.Run("reads new gossip keys without a signal", func(t *testing.T) {
		path := filepath.Join(c.certsOf(1), "gossip.key")
		old := readFileOf(t, path)
		write := func(text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for _, step := range [][2]string{
			{"no key", "cannot read the gossip keys again; the old ones stay in use"},
			{string(old) + "MTIzNDU2Nzg5MDEyMzQ1Ng==\n", `"read the gossip keys again`},
		} {
			before := len(c.nodes[0].out.String())
			write(step[0])
			waitForLog(t, c.nodes[0], before, step[1])
		}
		write(string(old))
	})

	t.Run("reports followers that reject each other", c.dropOldCATooEarly)
	t.Run("replaces its CA without losing a write", c.replaceCA)
}

// dropOldCATooEarly replaces the CA, but node 2 stops trusting the old one while node 1 still uses it.
func (c *secureCluster) dropOldCATooEarly(t *testing.T) {
	const loaded = "read the certificates again"
	newDir, bothDir := filepath.Join(t.TempDir(), "certs"), t.TempDir()
	newCA, bothCAs := filepath.Join(newDir, "ca.crt"), filepath.Join(bothDir, "ca.crt")
	c.copy(filepath.Join(c.dir, "gossip.key"), newDir)
	c.balsa("cert", "ca", "--certs-dir", newDir)
	oldCA := filepath.Join(c.dir, "ca.crt")
	noErrors(t, os.WriteFile(bothCAs, append(readFileOf(t, newCA), readFileOf(t, oldCA)...), 0o600))
	c.copy(bothCAs, c.clientsDir)
	for _, n := range c.nodes {
		c.copy(bothCAs, c.certsOf(n.id))
		c.reload(n, loaded)
	}
	renew := func(n *node) {
		c.balsa("cert", "node", fmt.Sprint(n.id), c.host, "--certs-dir", newDir)
		for _, file := range []string{"node.key", "node.crt"} {
			c.copy(filepath.Join(newDir, fmt.Sprint("node", n.id), file), c.certsOf(n.id))
		}
		c.reload(n, loaded)
	}
	askNode3 := func(args ...string) (string, int) {
		return runBalsa(t, append(args, "--endpoints", c.nodes[2].api, "--ca-file", bothCAs, "--token", c.token)...)
	}
	renew(c.nodes[1])
	renew(c.nodes[2])
	askNode3("transfer", "3") // the rest must hold with any leader, but only this one is connected to both others
	c.copy(newCA, c.certsOf(2))
	c.reload(c.nodes[1], loaded)
	testcluster.Eventually(t, "balsa status names the certificates", func(context.Context) error {
		out, code := askNode3("status", "--wait", "1ms")
		if code != exitUnavailable || !strings.Contains(out, "Check the certificates of node") {
			return fmt.Errorf("exit code %d: %s", code, out)
		}
		return nil
	})

	renew(c.nodes[0])
	if out, code := askNode3("status", "--wait", "1m"); code != exitOK {
		t.Errorf("exit code %d although all nodes have new certificates: %s", code, out)
	}
	c.copy(newCA, c.dir)
}

// replaceCA follows the section "Replace the CA" of docs/run/production.md while clients write.
func (c *secureCluster) replaceCA(t *testing.T) {
	const loaded = "read the certificates again"
	newDir := filepath.Join(t.TempDir(), "certs")
	c.copy(filepath.Join(c.dir, "gossip.key"), newDir)
	c.balsa("cert", "ca", "--certs-dir", newDir)
	both := append(readFileOf(t, filepath.Join(newDir, "ca.crt")), readFileOf(t, filepath.Join(c.dir, "ca.crt"))...)
	if err := os.WriteFile(filepath.Join(newDir, "ca.crt"), both, 0o600); err != nil {
		t.Fatal(err)
	}
	c.copy(filepath.Join(newDir, "ca.crt"), c.clientsDir)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var written [3]atomic.Int64
	ended := make(chan error)
	for w := range written {
		writer := c.client()
		go func() {
			for ctx.Err() == nil {
				key := fmt.Sprint(w, " ", written[w].Load())
				if _, err := writer.Put(context.WithoutCancel(ctx), []byte(key), []byte(key)); err != nil {
					ended <- fmt.Errorf("put %s: %w", key, err)
					return
				}
				written[w].Add(1)
			}
			ended <- nil
		}()
	}
	underLoad := func(step func(n *node)) {
		for _, n := range c.nodes {
			before := written[0].Load()
			step(n)
			c.reload(n, loaded)
			testcluster.Eventually(t, "clients can write", func(context.Context) error {
				if written[0].Load() <= before {
					return errors.New("no write has completed")
				}
				return nil
			})
		}
	}
	underLoad(func(n *node) { c.copy(filepath.Join(newDir, "ca.crt"), c.certsOf(n.id)) })
	underLoad(func(n *node) {
		c.balsa("cert", "node", fmt.Sprint(n.id), c.host, "--certs-dir", newDir)
		for _, file := range []string{"node.key", "node.crt"} {
			c.copy(filepath.Join(newDir, fmt.Sprint("node", n.id), file), c.certsOf(n.id))
		}
	})
	if err := os.Remove(filepath.Join(newDir, "ca.crt")); err != nil {
		t.Fatal(err)
	}
	c.balsa("cert", "ca", "--certs-dir", newDir)
	underLoad(func(n *node) { c.copy(filepath.Join(newDir, "ca.crt"), c.certsOf(n.id)) })
	stop()
	for range written {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}

	c.nodes[0].kill()
	c.nodes[0].restart(t)
	reader := c.client()
	for w := range written {
		for i := range written[w].Load() {
			key := fmt.Sprint(w, " ", i)
			wantValue(t, reader, key, key)
		}
	}
}

func readFileOf(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestInitNeedsRightAdmin(t *testing.T) {
	level.CI(t)
	t.Parallel()
	c := startSecureNodes(t)
	writer, err := access.AddToken(c.tokenFile, "writer", access.Write)
	noErrors(t, err)
	flags := " --endpoints " + c.nodes[1].api + " --certs-dir " + c.clientsDir
	try := func(token, command string, wantCode int, want string) {
		t.Helper()
		testcluster.Eventually(t, command+" prints "+want, func(context.Context) error { // the node may not have read the token yet
			p := startProgram(t, "env", append([]string{"BALSA_TOKEN=" + token}, strings.Fields(command)...)...)
			if p.exitCode() != wantCode || !strings.Contains(p.out.String(), want) {
				return errors.New(p.out.String())
			}
			return nil
		})
	}
	command := "balsa init 1 2 3" + flags
	try("", command, exitError, "BALSA_TOKEN")
	try(writer, command, exitError, "admin")
	try(writer, "balsa init"+flags, exitOK, "  "+command+"\n")
	try(c.token, command, exitOK, "cluster ")
	put(t, c.client(), "key", "value")
}
