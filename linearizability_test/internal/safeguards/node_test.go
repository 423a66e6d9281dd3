//go:build unix

package safeguards

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/testcluster"
)

// fixture is one fault with one program.
type fixture struct {
	*testing.T
	program *program
	// paths are the programs of the nodes with the IDs 1, 2, and 3 or higher.
	paths [3]string
}

// node is a node of either program. A change of its settings takes effect at the next start.
type node struct {
	*testcluster.Process // the latest run
	f                    fixture

	id                     int
	dir, http, rpc, gossip string
	seeds, flags           []string
}

// newNodes returns the nodes of a new cluster, which are not started.
func (f fixture) newNodes(count int) (nodes []*node) {
	dir := f.TempDir()
	for id := 1; id <= count; id++ {
		n := &node{f: f, id: id, dir: filepath.Join(dir, fmt.Sprint("n", id))}
		n.move()
		for _, other := range nodes {
			n.seeds = append(n.seeds, other.gossip)
		}
		nodes = append(nodes, n)
	}
	if count > 1 {
		nodes[0].seeds = []string{nodes[0].gossip} // without any seed, it would create a cluster alone
	}
	return nodes
}

// cluster starts a cluster, and waits until all its nodes have the key "first".
func (f fixture) cluster(count int) []*node { return startAll(f.newNodes(count)) }

func startAll(nodes []*node) []*node {
	var ids []string
	for _, n := range nodes {
		n.start()
		ids = append(ids, strconv.Itoa(n.id))
	}
	first := nodes[0]
	first.eventually("creates the cluster", func() error { return first.f.program.init(first, strings.Join(ids, ",")) })
	first.write("first")
	for _, n := range nodes {
		n.want("first")
	}
	return nodes
}

// move gives the node new addresses.
func (n *node) move() {
	a := testcluster.FreeAddresses(n.f, 3)
	n.http, n.rpc, n.gossip = a[0], a[1], a[2]
}

func (n *node) start() {
	path := n.f.paths[min(n.id, 3)-1]
	n.Process = testcluster.Start(n.f.T, exec.Command(path, append(n.f.program.args(n), n.flags...)...))
}

// stop asks the node to end, and waits for that.
func (n *node) stop() {
	n.f.Helper()
	n.Signal(syscall.SIGTERM)
	n.Wait()
}

func (n *node) running() bool {
	select {
	case <-n.Exited():
		return false
	default:
		return true
	}
}

// requestTimeout is far more than an election takes, and less than the timeouts of the nodes.
const requestTimeout = 15 * time.Second

// rejection is a response that reports no success.
type rejection struct{ body string }

func (r rejection) Error() string { return r.body }

func (n *node) request(ctx context.Context, method, path, body string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.http+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = rejection{string(text)}
	}
	return string(text), err
}

// tryWrite sends one write.
func (n *node) tryWrite(ctx context.Context, key string) error {
	method, path := n.f.program.write(key)
	_, err := n.request(ctx, method, path, "1")
	return err
}

// write repeats a write until it is acknowledged.
func (n *node) write(key string) {
	n.f.Helper()
	n.eventually("accepts a write", func() error { return n.tryWrite(n.f.Context(), key) })
}

// wantRejection repeats a write until the node rejects it with the text.
func (n *node) wantRejection(text string) {
	n.f.Helper()
	n.eventually("rejects a write with "+strconv.Quote(text), func() error {
		ctx, cancel := context.WithTimeout(n.f.Context(), time.Second)
		defer cancel()
		if err := n.tryWrite(ctx, "rejected"); err == nil || !strings.Contains(err.Error(), text) {
			return fmt.Errorf("the error is %v", err)
		}
		return nil
	})
}

func (n *node) tryRead(ctx context.Context, key string) (string, error) {
	return n.request(ctx, http.MethodGet, n.f.program.read(key), "")
}

// want waits until the node serves a linearizable read, which must find the key.
func (n *node) want(key string) {
	n.f.Helper()
	var response string
	n.eventually("reads "+key, func() (err error) {
		response, err = n.tryRead(n.f.Context(), key)
		return err
	})
	if !regexp.MustCompile(n.f.program.hasOne).MatchString(response) {
		n.f.Fatalf("node %d reads %s as %q", n.id, key, response)
	}
}

func (n *node) hasLogged(text string) bool { return strings.Contains(n.Output().String(), text) }

func (n *node) wantLog(text string) {
	n.f.Helper()
	n.Output().Await(n.f, text)
}

// wantExit waits until the node has ended with an error that contains the text.
func (n *node) wantExit(text string) {
	n.f.Helper()
	if code := n.Wait(); code <= 0 || !n.hasLogged(text) {
		n.f.Fatalf("node %d has ended with code %d, want an error with %q", n.id, code, text)
	}
}

func (n *node) eventually(what string, try func() error) {
	n.f.Helper()
	testcluster.Eventually(n.f, fmt.Sprintf("node %d %s", n.id, what), func(context.Context) error { return try() })
}

func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
