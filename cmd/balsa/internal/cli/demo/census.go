package demo

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"balsa/api/wire"
	"balsa/cmd/internal/english"
)

// census is the state of the cluster, according to its nodes. Counting the demo's processes would not do: the
// user can add, remove and suspend nodes, and a data directory keeps the members of an earlier run.
type census struct {
	// leader is 0 if it is unknown.
	leader uint64
	// members is empty if no node has responded.
	members, voters []uint64
	// absent are the voters that do not respond.
	absent []uint64
}

// takeCensus asks the demo's nodes for the members, and then checks which voters respond.
func (c *apiClient) takeCensus(ctx context.Context, nodes []*process) census {
	var addresses []string
	for _, p := range nodes {
		addresses = append(addresses, p.apiAddr)
	}
	answers := c.statuses(ctx, addresses)
	var newest wire.ClusterStatus
	for _, s := range answers {
		if s.ConfigurationIndex > newest.ConfigurationIndex || s.ConfigurationIndex == newest.ConfigurationIndex && s.Term > newest.Term {
			newest = s
		}
	}
	var added []string
	for _, m := range newest.Members {
		if slices.Contains(newest.Voters, m.ID) && m.APIAddr != "" && !slices.Contains(addresses, m.APIAddr) {
			added = append(added, m.APIAddr)
		}
	}
	answers = append(answers, c.statuses(ctx, added)...)
	result := census{leader: newest.LeaderID, members: slices.Concat(newest.Voters, newest.Learners), voters: newest.Voters}
	for _, id := range newest.Voters {
		// A node that has returned with another data directory has no cluster ID, or a different one.
		if !slices.ContainsFunc(answers, func(s wire.ClusterStatus) bool { return s.NodeID == id && s.ClusterID == newest.ClusterID }) {
			result.absent = append(result.absent, id)
		}
	}
	return result
}

// firstCensus is for nodes that were ready a moment ago. It tries again during an election, or if a busy node
// does not respond, but not for ever: the user's flags for the nodes may keep the demo out.
func (c *apiClient) firstCensus(ctx context.Context, nodes []*process) census {
	for deadline := time.Now().Add(progressInterval); ; time.Sleep(readyInterval) {
		found := c.takeCensus(ctx, nodes)
		complete := found.leader != 0 && !slices.ContainsFunc(found.absent, func(id uint64) bool { return id <= uint64(len(nodes)) })
		if complete || ctx.Err() != nil || time.Now().After(deadline) {
			return found
		}
	}
}

// statuses asks several nodes at the same time. The status of a node that does not respond is empty.
func (c *apiClient) statuses(ctx context.Context, addresses []string) []wire.ClusterStatus {
	all := make([]wire.ClusterStatus, len(addresses))
	var requests sync.WaitGroup
	for i, addr := range addresses {
		requests.Go(func() {
			var s wire.ClusterStatus
			if code, err := c.getJSON(ctx, addr, "/api/cluster", &s); err == nil && code == http.StatusOK {
				all[i] = s
			}
		})
	}
	requests.Wait()
	return all
}

func (c census) running() int  { return len(c.voters) - len(c.absent) }
func (c census) majority() int { return len(c.voters)/2 + 1 }

// String tells whether the cluster has a majority.
func (c census) String() string {
	if len(c.voters) == 0 {
		return "no node of the demo responds as a member of the cluster"
	}
	verb := "are"
	if c.running() == 1 {
		verb = "is"
	}
	count := fmt.Sprintf("%d of %s %s running", c.running(), english.Count(len(c.voters), "voter"), verb)
	if c.running() >= c.majority() {
		return count + ", which is a majority: enough for the cluster to work"
	}
	return fmt.Sprintf("%s, but a majority is %d: writes and consistent reads fail until enough voters are back", count, c.majority())
}

// leftOut returns advice if a demo of that many nodes does not start all voters, or else "".
func (c census) leftOut(nodes int) string {
	var ids []string
	var highest uint64
	for _, id := range c.absent {
		if id > uint64(nodes) {
			ids, highest = append(ids, strconv.FormatUint(id, 10)), max(highest, id)
		}
	}
	if len(ids) == 0 {
		return ""
	}
	text := fmt.Sprintf("the data directory has a cluster of %s, and this run does not start %s %s",
		english.Count(len(c.voters), "voter"), english.Plural(len(ids), "node"), strings.Join(ids, ", "))
	if highest <= MaxNodes {
		text += fmt.Sprintf(": to start all, run the demo with --nodes %d", highest)
	}
	return text
}
