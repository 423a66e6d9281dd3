//go:build unix

package safeguards

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"balsa/api/wire"
)

// wantHealthy checks that every member runs, accepts a write, has all acknowledged writes, and reports
// no problem.
func (c *busyCluster) wantHealthy() {
	c.Helper()
	c.awaitWrites()
	members, keys := c.currentMembers(), c.acknowledged()
	var ids []uint64
	for _, n := range members {
		if !n.running() {
			c.Fatalf("node %d has exited", n.id)
		}
		ids = append(ids, uint64(n.id))
	}
	slices.Sort(ids)
	for _, n := range members {
		n.write("healthy")
		n.wantKeys(keys)
		n.eventually("reports no problem", func() error { return n.problem(ids) })
		n.wantNoErrorInLog()
	}
}

// stop checks the last writes, too, and that every member can close its data directory.
func (c *busyCluster) stop() {
	c.Helper()
	c.stopWriters()
	members := c.currentMembers()
	for _, n := range members {
		n.wantKeys(c.acknowledged())
	}
	for _, n := range members {
		n.stopCleanly()
	}
}

func (n *node) stopCleanly() {
	n.f.Helper()
	n.Terminate()
	n.wantNoErrorInLog()
}

// wantKeys waits until the node's own state has the keys.
func (n *node) wantKeys(keys []string) {
	n.f.Helper()
	n.eventually("has all acknowledged writes", func() error {
		has := map[string]bool{}
		for path := "/api/kv?prefix=w&consistency=stale"; path != ""; {
			var page struct {
				Items []struct{ Key string }
				Next  string
			}
			if err := n.get(path, &page); err != nil {
				return err
			}
			for _, item := range page.Items {
				has[item.Key] = true
			}
			path = page.Next
		}
		if lost := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return has[key] }); len(lost) > 0 {
			return fmt.Errorf("it lacks %d of %d, such as %s", len(lost), len(keys), lost[0])
		}
		return nil
	})
}

// problem returns an error if the node knows other members than these, or if "balsa status" would ask
// for attention. A replica has no such report: it logs its problems.
func (n *node) problem(members []uint64) error {
	s, err := n.status()
	if err != nil {
		return err
	}
	if known := slices.Sorted(slices.Values(append(s.Voters, s.Learners...))); !slices.Equal(known, members) {
		return fmt.Errorf("it knows the members %v, want %v", known, members)
	}
	if n.f.program.name != "balsa" {
		return nil
	}
	var overview wire.Overview
	if err := n.get("/api/view", &overview); err != nil || overview.Severity == "ok" {
		return err
	}
	return fmt.Errorf("%s %s %v", overview.Heading, overview.Text, overview.Advice)
}

var errorInLog = regexp.MustCompile(`.* (ERR|ERROR) .*`)

// wantNoErrorInLog allows warnings, which a busy machine causes.
func (n *node) wantNoErrorInLog() {
	n.f.Helper()
	if line := errorInLog.FindString(n.Output().String()); line != "" {
		n.f.Fatalf("node %d has logged: %s", n.id, line)
	}
}

func (n *node) status() (s wire.ClusterStatus, err error) {
	err = n.get("/api/cluster", &s)
	return s, err
}

func (n *node) get(path string, result any) error {
	text, err := n.request(n.f.Context(), http.MethodGet, path, "")
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), result)
}
