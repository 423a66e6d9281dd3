package client

import (
	"context"
)

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [ErrMemberNotFound].
var ErrNoSuchMember = ErrMemberNotFound

// Deprecated: Use [ErrChangeRejected].
var ErrNotNow = ErrChangeRejected

// Deprecated: Use [ErrRejected].
var ErrRefused = ErrRejected

// Deprecated: Use [Client.GetMinRevision].
func (c *Client) GetAfter(ctx context.Context, key []byte, revision uint64) (Item, error) {
	return c.GetMinRevision(ctx, key, revision)
}

// Deprecated: Use [Client.Get], which does not depend on clocks.
func (c *Client) GetByLease(ctx context.Context, key []byte) (Item, error) { return c.Get(ctx, key) }
