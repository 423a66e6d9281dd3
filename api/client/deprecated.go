package client

import (
	"context"

	"balsa/api/wire"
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

// withBothNames sets RecoveryTargetIndex and its former name. Older nodes send only one of them.
//
//lint:file-ignore SA1019 this file provides the deprecated names
func withBothNames(status wire.ClusterStatus) wire.ClusterStatus {
	index := max(status.RecoveryTargetIndex, status.LostIndex)
	status.RecoveryTargetIndex, status.LostIndex = index, index
	return status
}
