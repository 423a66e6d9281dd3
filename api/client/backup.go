package client

import (
	"context"
	"encoding/json/v2"
	"errors"
	"io"
	"net/http"

	"balsa/api/wire"
)

// Backup downloads a backup of the whole state, which contains every write that was
// acknowledged before the call. It passes the data to receive, which must read all of
// it and verify the result: see balsa inspect. If a node fails, Backup calls receive again
// with the data of the next node, from the beginning. It ends with the first error of
// receive that was not caused by a node.
//
// It prefers a node that does not lead, because sending a backup takes CPU time and
// bandwidth. Config.Timeout does not limit the download.
func (c *Client) Backup(ctx context.Context, receive func(io.Reader) error) error {
	return c.backup(ctx, "/api/backup", receive)
}

// StaleBackup is like [Client.Backup], but works without a leader. It downloads the local state of
// one node, which may lack the latest writes.
func (c *Client) StaleBackup(ctx context.Context, receive func(io.Reader) error) error {
	return c.backup(ctx, "/api/backup?consistency=stale", receive)
}

func (c *Client) backup(ctx context.Context, path string, receive func(io.Reader) error) error {
	// A node may need long to begin, and the leader is not the better choice.
	r := request{method: http.MethodGet, path: path, staysAtNode: true}
	var last error
	for _, at := range c.followersFirst(ctx) {
		err := c.backupFrom(ctx, at, r, receive)
		if e, failed := errors.AsType[*Error](err); !failed || !e.retryable || ctx.Err() != nil {
			return err
		}
		last = err
	}
	return last
}

// followersFirst returns the indexes of all nodes: first those that follow a leader, then
// the others that respond, and last those that do not.
func (c *Client) followersFirst(ctx context.Context) []int {
	r := request{method: http.MethodGet, path: "/api/cluster", deadline: c.deadline(ctx), alwaysSucceeds: true}
	var followers, others, silent []int
	var clusters otherClusters
	for at := range c.nodes {
		var status wire.ClusterStatus
		answer, err := c.attempt(ctx, at, r, c.nodes[at].newConnection(r.lane))
		if err != nil {
			c.isReplaced(&clusters, at, err) // to follow a restore
		}
		switch {
		case err != nil || json.Unmarshal(answer.body, &status) != nil:
			silent = append(silent, at)
		case status.LeaderID != 0 && status.LeaderID != status.NodeID:
			followers = append(followers, at)
		default:
			others = append(others, at)
		}
		if status.LeaderID != 0 {
			c.learnCluster(status.ClusterID)
		}
	}
	return append(append(followers, others...), silent...)
}

// backupFrom downloads a backup from one node. An error of the node is an [*Error].
func (c *Client) backupFrom(ctx context.Context, at int, r request, receive func(io.Reader) error) error {
	body, err := c.openStream(ctx, at, r, stallTimeout)
	if err != nil {
		return err.endedBy(ctx)
	}
	defer body.close()
	if err := receive(body); body.failed == nil {
		return err
	}
	return transportError(r, body.address, true, body.failed).endedBy(ctx)
}
