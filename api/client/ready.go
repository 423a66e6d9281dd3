package client

import (
	"context"
	"net/http"
)

// Ready returns nil as soon as one of the nodes passes the check of /readyz.
func (c *Client) Ready(ctx context.Context) error {
	_, err := c.do(ctx, request{method: http.MethodGet, path: "/readyz"})
	return err
}
