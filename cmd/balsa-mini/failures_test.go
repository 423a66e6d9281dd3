package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// threeVoters starts the founder last, so that the others have to wait for their seed.
func threeVoters(t *testing.T) *cluster {
	t.Parallel()
	c := newCluster(t)
	c.start(2, 3)
	c.waitForLog(2, "waits for a seed")
	c.start(1)
	c.waitForVoters(1, 2, 3)
	for id, p := range c.running {
		if text := p.Output().String(); strings.Contains(text, "ignores") || strings.Contains(text, "refuses") || strings.Contains(text, "cannot resolve") {
			t.Errorf("n%d warns in a healthy cluster", id)
		}
	}
	return c
}

func (c *cluster) replaceDisk(id int) {
	c.kill(id)
	if err := os.RemoveAll(c.dataDir(id)); err != nil {
		c.t.Fatal(err)
	}
	c.start(id)
}

// A founder that has lost its data founds a second cluster, at the addresses of a member of the first.
func TestTwoClustersDoNotMix(t *testing.T) {
	c := threeVoters(t)
	c.mustWrite(1, "old", "yes")
	c.replaceDisk(1)
	c.mustWrite(1, "new", "yes")
	c.waitForLog(1, "refuses calls for n1")
	c.waitForLog(1, "ignores n2 of another cluster")

	undecided := c.exec(4, "--seed-gossip-addrs", c.gossip[2]+","+c.gossip[1])
	if undecided.Wait() != 1 || !strings.Contains(undecided.Output().String(), "has seeds in two clusters") {
		t.Error("a server has not refused the seeds of two clusters")
	}
	c.running[4] = c.exec(4, "--seed-gossip-addrs", c.gossip[2]+","+c.gossip[3])
	for _, id := range []int{2, 3, 4} {
		c.mustRead(id, "old", "yes")
		c.mustRead(id, "new", "")
	}
	c.mustRead(1, "old", "")
	if v := c.view(1); !slices.Equal(v.Voters, []int{1}) || len(v.Learners) > 0 {
		t.Errorf("the second cluster has taken members: %+v", v)
	}
}

// The tests below are experiments of chapter 13.

func TestReplacedDiskNeedsANewID(t *testing.T) {
	level.CI(t)
	c := threeVoters(t)
	c.replaceDisk(3)
	c.waitForLog(3, "refuses calls for n3")
	c.waitForLog(1, "ignores a second n3")
	c.mustWrite(1, "x", "1")
	if v := c.view(3); v.LastIndex != 0 {
		t.Errorf("the second n3 has received entries: %+v", v)
	}

	c.kill(3, 1) // a restarted founder must find the others again
	c.start(1, 4)
	c.waitForVoters(1, 2, 3, 4) // gossip has not removed n3
	c.mustRead(4, "x", "1")
}

func TestUnknownWriteHappensLater(t *testing.T) {
	level.CI(t)
	c := threeVoters(t)
	for attempt := range 20 { // on a busy machine, the leader can step down before the write arrives
		key, leader := fmt.Sprint("x", attempt), c.leader()
		others := slices.DeleteFunc([]int{1, 2, 3}, func(id int) bool { return id == leader })
		c.kill(others...)
		status := c.write(leader, key, "unknown")
		c.waitFor("the leader to step down", func() bool { return c.view(leader).Role != "leader" })
		if status := c.write(leader, key, "not written"); status != http.StatusServiceUnavailable {
			t.Fatalf("a write without a leader has the status %d", status)
		}
		c.start(others[0])
		if status == http.StatusGatewayTimeout {
			c.mustRead(others[0], key, "unknown")
			return
		}
		c.mustRead(others[0], key, "")
		if t.Failed() {
			t.Fatalf("the write had the status %d", status)
		}
		c.start(others[1])
	}
	t.Error("no write had an unknown outcome")
}

func TestLostEndOfOneLogLosesAWrite(t *testing.T) {
	level.CI(t)
	c := threeVoters(t)
	c.kill(3)
	files, _ := filepath.Glob(filepath.Join(c.dataDir(2), "pebble", "*.log"))
	if len(files) != 1 {
		t.Fatalf("Pebble's write-ahead logs are %q, but the chapter expects one", files)
	}
	before, err := os.Stat(files[0])
	if err != nil {
		t.Fatal(err)
	}
	c.mustWrite(1, "x", "acknowledged")
	c.kill(1, 2)
	if err := os.Truncate(files[0], before.Size()); err != nil {
		t.Fatal(err)
	}
	c.start(2, 3)
	c.mustRead(2, "x", "")
}
