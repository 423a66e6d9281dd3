package linearizability_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// oneNodeFaults are the ways in which one node fails. It stays that way until the test ends.
var oneNodeFaults = []struct {
	name    string
	needs   func() string
	prepare func(*cluster)
	inject  func(*cluster, *process)
	// sample is the role in which CI tests the fault.
	sample string
}{
	{name: "killed", inject: func(_ *cluster, p *process) { p.kill() }},
	{name: "paused", sample: "leader", inject: func(_ *cluster, p *process) { p.pause() }},
	{name: "cut off", sample: "follower", prepare: behindProxies, inject: func(c *cluster, p *process) {
		c.split([]*process{p}, c.others(p))
	}},
	{name: "disk full", needs: lacksFUSE, prepare: onOwnDisks, inject: func(c *cluster, p *process) {
		p.tellDisk(diskIsFull)
		testcluster.Until(c.t, "the full disk", func() bool {
			status, _ := p.status(c.t.Context())
			return status.Full != ""
		})
	}},
	{name: "disk stalled", needs: lacksFUSE, prepare: onOwnDisks, inject: func(_ *cluster, p *process) { p.tellDisk(diskStallsSyncs) }},
}

// These times follow from the default lifetime of a session.
const (
	// renewedOnce is when a command has renewed its session. Before that, the time that it has
	// needed to start could hide a renewal that is too late.
	renewedOnce = 4 * time.Second
	// sessionOver is when the cluster has ended a session that is not renewed.
	sessionOver = 14 * time.Second
)

// With the default lifetime and timeouts, the failure of one node of three costs no lock, election,
// registration or watch. The node is the first endpoint of all commands, and of the programs in
// docs/languages.
func TestCommandsOutliveOneNode(t *testing.T) {
	level.Alone(t)
	if _, err := exec.LookPath("sleep"); err != nil {
		t.Skip("this needs sleep")
	}
	languages := otherLanguages(t)
	for _, fault := range oneNodeFaults {
		for _, role := range []string{"leader", "follower"} {
			t.Run(role+" "+fault.name, func(t *testing.T) {
				aloneAtNightUnless(t, role == fault.sample)
				if fault.needs != nil && fault.needs() != "" {
					t.Skip("this needs " + fault.needs())
				}
				c := prepareCluster(t, 3)
				if fault.prepare != nil {
					fault.prepare(c)
				}
				c.bootstrap(3)
				victim := c.waitForLeader()
				if role == "follower" {
					victim = c.others(victim)[0]
				}
				outlive(c, victim, languages, func() {
					if leads := c.waitForLeader() == victim; leads != (role == "leader") {
						t.Log("an election has changed the role of the node")
					}
					fault.inject(c, victim)
				})
			})
		}
	}
}

// outlive runs all commands, and checks that they do not notice the fault.
func outlive(c *cluster, victim *process, languages []language, inject func()) {
	t := c.t
	endpoints := []string{victim.address()}
	for _, p := range c.others(victim) {
		endpoints = append(endpoints, p.address())
	}
	balsa := func(args ...string) *testcluster.Process { return c.command(endpoints, args...) }
	healthy, revisionOf := c.others(victim)[0].client, c.others(victim)[0].awaitRevision
	prints := func(p *testcluster.Process, text string) {
		p.Output().Await(t, text)
	}
	put := func(key string) {
		if _, err := healthy.Put(t.Context(), []byte(key), []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	c.awaitLifetimes()

	var programs []func()
	for _, l := range languages { // one by one, because their start takes much CPU time
		programs = append(programs, l.start(t, endpoints, c.others(victim)[0]))
	}
	holders := map[string]*testcluster.Process{
		"lock":               balsa("lock", "lock", "--", "sleep", "300"),
		"leader":             balsa("elect", "leader", "me", "--", "sleep", "300"),
		"services/web/web:1": balsa("register", "web", "--address", "web:1", "--", "sleep", "300"),
	}
	watch := balsa("watch", "watched/", "--after", "1")
	first := balsa("elect", "passed on", "me")
	revisionOf("passed on")
	next := balsa("lock", "passed on", "--", "echo", "my turn")
	prints(next, "waiting")
	put("watched/before")
	prints(watch, "watched/before")
	revisions := map[string]uint64{}
	for key := range holders {
		revisions[key] = revisionOf(key)
	}

	time.Sleep(renewedOnce)
	longestWrite := keepWriting(t, endpoints)
	inject()
	over := time.After(sessionOver)
	put("watched/during")
	prints(watch, "watched/during")
	first.Terminate()
	prints(next, "my turn")
	<-over
	put("watched/after")
	prints(watch, "watched/after")
	for _, continues := range programs {
		continues()
	}
	t.Logf("the longest write took %v", longestWrite().Round(time.Millisecond))

	for key, p := range holders {
		if now := revisionOf(key); now != revisions[key] || p.Output().String() != "" {
			t.Errorf("the key %s has revision %d, and had %d; its command has printed %q", key, now, revisions[key], p.Output())
		}
	}
	if lines := strings.Count(watch.Output().String(), "\n"); lines != 3 {
		t.Errorf("the watch has printed %d lines for 3 changes", lines)
	}
}

// command starts a command of balsa as a client of the given nodes.
func (c *cluster) command(endpoints []string, args ...string) *testcluster.Process {
	cmd := exec.Command(testcluster.Program(c.t), args...)
	cmd.Env = append(append(os.Environ(), securityEnvironment()...), "BALSA_ENDPOINTS="+strings.Join(endpoints, ","))
	return testcluster.Start(c.t, cmd)
}

// awaitLifetimes waits until a new cluster has raised its state version, so that sessions can have a lifetime.
func (c *cluster) awaitLifetimes() {
	testcluster.Until(c.t, "sessions with a lifetime", func() bool {
		_, err := c.nodes[0].client.PutExpiring(c.t.Context(), []byte("expiring"), nil, time.Hour)
		return err == nil
	})
}

// awaitRevision waits until a key exists, and returns its revision.
func (p *process) awaitRevision(key string) (revision uint64) {
	testcluster.Until(p.t, "the key "+key, func() bool {
		item, err := p.client.Get(p.t.Context(), []byte(key))
		revision = item.Revision
		return err == nil
	})
	return revision
}

// keepWriting writes through the given nodes until stop is called, which returns the time that
// the slowest write has taken.
func keepWriting(t *testing.T, endpoints []string) (stop func() time.Duration) {
	c, err := client.New(client.Config{Addresses: endpoints, TLS: secrets.client, Token: secrets.token})
	if err != nil {
		t.Fatal(err)
	}
	write := func() time.Duration {
		began := time.Now()
		if _, err := c.Put(context.Background(), []byte("written"), nil); err != nil {
			t.Errorf("a write has failed: %v", err)
		}
		return time.Since(began)
	}
	write() // opens the connection and the session
	ctx, cancel := context.WithCancel(t.Context())
	var longest time.Duration
	var writing sync.WaitGroup
	writing.Go(func() {
		defer c.Close()
		for ; ctx.Err() == nil; load.Pause(ctx, 50*time.Millisecond) {
			longest = max(longest, write())
		}
	})
	t.Cleanup(writing.Wait)
	return func() time.Duration {
		cancel()
		writing.Wait()
		return longest
	}
}
