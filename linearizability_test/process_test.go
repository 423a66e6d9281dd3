package linearizability_test

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
)

// process is one node. It remembers whether the test wants it to run, so that an exit that no
// nemesis has caused fails the test.
type process struct {
	*testcluster.Node
	t       *testing.T
	secrets credentials

	proxyAddress string // API address for clients, if it differs from API
	badAddress   string // faulty proxy for the clients that use all nodes, or "": see withBadClientLinks
	health       string // address for health checks, or ""
	// client sends requests only to this node.
	client *client.Client
	disk   *disk // nil if it does not have its own
	// afterStart, unless it is nil, is called each time when the process has been started.
	afterStart func()

	started, paused bool
	// supervised makes died restart the process, as systemd would. restarts counts how often it has.
	supervised bool
	restarts   int
}

func (p *process) start() {
	p.t.Helper()
	p.Start()
	p.noteStart()
}

// noteStart records that the process has been started, and gives it a client.
func (p *process) noteStart() {
	p.t.Helper()
	p.started = true
	if p.afterStart != nil {
		p.afterStart()
	}
	if p.client == nil {
		p.client = p.newClient()
	}
}

// newClient returns a client that sends requests only to this node.
func (p *process) newClient() *client.Client {
	p.t.Helper()
	c, err := client.New(client.Config{Addresses: []string{p.address()}, TLS: p.secrets.client, Token: p.secrets.token})
	if err != nil {
		p.t.Fatal(err)
	}
	return c
}

// address returns the API address for clients.
func (p *process) address() string { return cmp.Or(p.proxyAddress, p.API) }

// kill ends the process with SIGKILL and waits until it has exited. It does nothing if the
// process is not running.
func (p *process) kill() {
	p.t.Helper()
	if p.started {
		p.Kill()
		p.started, p.paused = false, false
	}
}

// terminate stops the process with SIGTERM and waits until it has exited. The test fails if
// the exit code is not 0.
func (p *process) terminate() {
	p.t.Helper()
	p.Terminate()
	p.started = false
}

// waitExit waits until the process exits, and returns its exit code.
func (p *process) waitExit() int {
	p.t.Helper()
	p.started = false
	return p.Wait()
}

// died returns an error if the process has exited unexpectedly.
func (p *process) died() error {
	if !p.started || p.Running() {
		return nil
	}
	if p.supervised {
		p.restarts++
		p.start()
		return nil
	}
	return fmt.Errorf("n%d has exited unexpectedly with code %d:\n%s", p.ID, p.waitExit(), p.Output().Tail(40))
}

func (p *process) status(ctx context.Context) (wire.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return p.client.Status(ctx)
}

var wonElection = regexp.MustCompile(`raft: is leader term=\d+`)

// electionsWon returns how often this node has become leader, according to its log.
func (p *process) electionsWon() int {
	return len(wonElection.FindAllString(p.Output().String(), -1))
}
