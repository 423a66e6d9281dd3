package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"balsa/cmd/internal/course/node"
	"balsa/raft"
)

// view is what the student has seen of the nodes.
type view struct {
	// shown is the last table that was printed, and polled the last one that was made.
	shown, polled string
	// changing and leaderless count the polls since the table was current, and since a node led.
	changing, leaderless int
}

const (
	pollInterval = 200 * time.Millisecond
	// A table is printed once it has settled, or else after maxChanging polls.
	maxChanging = 10
	// maxLeaderless polls are enough for several elections.
	maxLeaderless = 25
	// tableEntries is the number of entries in a row of the table.
	tableEntries = 3
	// defaultAPI is the first address that balsa's commands use without --endpoints.
	defaultAPI = "127.0.0.1:3001"
)

func (c *cluster) printBanner() {
	c.printf("\nYour Raft runs as three processes:\n")
	var addresses []string
	for _, m := range c.members {
		c.printf("  n%d  http://%s  process %d", m.id, m.api, m.process.Pid)
		addresses = append(addresses, m.api)
	}
	endpoints := ""
	if addresses[0] != defaultAPI {
		endpoints = " --endpoints " + strings.Join(addresses, ",")
	}
	c.printf(`
In another terminal (on Windows, Git Bash), write and read on any node:

  balsa put greeting hello%[1]s
  balsa get greeting%[1]s
  curl -X PUT -d hi http://%[2]s/api/kv/greeting
  curl http://%[3]s/api/kv/greeting

In this terminal, type:

  kill 1     to kill n1 without warning
  start 1    to restart it from its disk
  log 1      to see more of its log
  quit       to stop all nodes, like Ctrl-C

Each change appears below. 3/t2 is entry 3 of term 2, and * marks an entry that the node does
not know to be committed.`, endpoints, addresses[1], addresses[2])
	if isStore() {
		c.printf(`
Compact is called after every few entries. To see a node catch up from a snapshot, kill a
follower, write until the leader's snapshot has grown, and start the follower again.`)
	}
}

var statusClient = http.Client{Transport: new(http.Transport), Timeout: time.Second}

// status returns nil if the node does not answer.
func (m *member) status() (s *node.Status) {
	if m.process == nil {
		return nil
	}
	response, err := statusClient.Get("http://" + m.api + node.StatusPath)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	if json.NewDecoder(response.Body).Decode(&s) != nil {
		return nil
	}
	return s
}

// poll returns a table of the nodes.
func (c *cluster) poll() string {
	var table strings.Builder
	var roles []string
	for _, m := range c.members {
		switch s := m.status(); {
		case m.process == nil:
			fmt.Fprintf(&table, "\nn%d  down", m.id)
		case s == nil && !m.hasAnswered:
			fmt.Fprintf(&table, "\nn%d  starting", m.id)
		case s == nil:
			fmt.Fprintf(&table, "\nn%d  does not answer", m.id)
		default:
			entries := describeLog(s, tableEntries)
			fmt.Fprintf(&table, "\nn%d  %-9s  term %-2d  %s", m.id, s.Role, s.CurrentTerm, strings.Join(entries, " | "))
			roles, m.hasAnswered = append(roles, s.Role), true
		}
	}
	if c.view.leaderless++; len(roles) <= nodes/2 || slices.Contains(roles, raft.Leader.String()) {
		c.view.leaderless = 0
	}
	return table.String()
}

// describeLog describes the last entries of a log.
func describeLog(s *node.Status, most int) (entries []string) {
	last := s.Log[max(0, len(s.Log)-most):]
	if s.Snapshot.Index > 0 {
		entries = append(entries, fmt.Sprintf("snapshot up to %s", s.Snapshot))
	}
	if len(last) > 0 && last[0].Index > s.Snapshot.Index+1 {
		entries = append(entries, "...")
	}
	for _, e := range last {
		mark := ""
		if e.Index > s.CommitIndex {
			mark = "*"
		}
		entries = append(entries, fmt.Sprintf("%s%s %s", e.EntryID, mark, e.Text))
	}
	return entries
}

func (c *cluster) printChanges() {
	v, table := &c.view, c.poll()
	if v.changing++; table == v.shown {
		v.changing = 0
	} else if table == v.polled || v.changing >= maxChanging {
		c.printTable(table)
	}
	if v.polled = table; v.leaderless == maxLeaderless {
		c.printf("\nYour servers elect no leader, although a majority is running. The check shows why.")
	}
}

func (c *cluster) printTable(table string) {
	c.view.shown, c.view.changing = table, 0
	c.printf("%s", table)
}

func (c *cluster) printLog(m *member) {
	if s := m.status(); s != nil {
		c.printf("\nThe log of n%d:\n  %s", m.id, strings.Join(describeLog(s, len(s.Log)), "\n  "))
	} else {
		c.printf("n%d does not answer.", m.id)
	}
}
