package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"balsa/api/wire"

	"github.com/go-json-experiment/json"
)

// stallTimeout is how long a node may send nothing during a backup. It includes the time
// that the node needs to begin.
const stallTimeout = 30 * time.Second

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
	var last error
	for _, at := range c.followersFirst(ctx) {
		err := c.backupFrom(ctx, c.nodes[at].base, path, receive)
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
	r := request{method: http.MethodGet, path: "/api/cluster", deadline: c.deadline(ctx)}
	var followers, others, silent []int
	for at := range c.nodes {
		var status wire.ClusterStatus
		answer, err := c.attempt(ctx, at, r)
		switch {
		case err != nil || json.Unmarshal(answer.body, &status) != nil:
			silent = append(silent, at)
		case status.LeaderID != 0 && status.LeaderID != status.NodeID:
			followers = append(followers, at)
		default:
			others = append(others, at)
		}
	}
	return append(append(followers, others...), silent...)
}

// backupFrom downloads a backup from one node. An error of the node is an [*Error].
func (c *Client) backupFrom(ctx context.Context, base, path string, receive func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("the node has sent nothing for %v", stallTimeout)) })
	defer stalled.Stop()
	r := request{method: http.MethodGet, path: path}
	response, err := c.openStream(ctx, r, base)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body := &download{body: response.Body, progress: func() { stalled.Reset(stallTimeout) }}
	if err := receive(body); body.failed == nil {
		return err
	}
	return transportError(r, base, true, body.failed)
}

// download is the body of a response. It reports progress, and records the error if the
// connection breaks.
type download struct {
	body     io.Reader
	progress func()
	failed   error
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	if n > 0 {
		d.progress()
	}
	if err != nil && err != io.EOF {
		d.failed = err
	}
	return n, err
}
