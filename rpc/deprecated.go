package rpc

import (
	"balsa/raft"
	"balsa/raft/node"
)

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [raft.ErrBusy].
var ErrBusy = raft.ErrBusy

// Deprecated: Use [node.ErrStopped].
var ErrClosed = node.ErrStopped

// Deprecated: Use [raft.ErrTooLarge].
var ErrTooLarge = raft.ErrTooLarge

// Deprecated: Use [MaxAnswer].
const MaxQuestion = MaxAnswer
