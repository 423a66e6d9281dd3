package kv

import (
	"sync"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// StoreOptions configure a [Store]. The zero value is ready for use.
type StoreOptions struct {
	// MaxValue is the length of the longest value that a write may have, in
	// bytes. Zero means [DefaultMaxValue]; larger settings are reduced to the constant
	// [MaxValue]. The limit is checked only before a command is proposed: entries in
	// the log are applied whatever this setting.
	MaxValue int
	// MaxRequests limits the requests that wait at the same time, including those that
	// other nodes have forwarded. Zero means [DefaultMaxRequests]. Single reads may exceed it
	// by a quarter. The commands of sessions and locks have a reserve beyond this limit and
	// the next one.
	MaxRequests int
	// MaxBytes limits the total size of the commands of these requests, in bytes. The
	// store accepts less if the cluster is too slow for so much. The pages of lists that
	// are being read have the same limit. Zero means 64 MiB.
	MaxBytes int
}

const (
	// MaxValue is the length of the longest value that fits into a log entry together
	// with the longest key, in bytes.
	MaxValue = raft.MaxEntryData - commandOverhead - MaxKey

	DefaultMaxValue    = 1 << 20
	DefaultMaxRequests = 4096
	defaultMaxBytes    = 64 << 20
)

// NewStore returns the store of the node that state and proposer belong to. The
// forwarder sends commands to other nodes. The store starts no goroutines and needs no
// Close.
func NewStore(state *State, proposer node.Proposer, forwarder Forwarder, opts StoreOptions) *Store {
	orDefault := func(value, otherwise int) int {
		if value > 0 {
			return value
		}
		return otherwise
	}
	maxValue, maxBytes := min(orDefault(opts.MaxValue, DefaultMaxValue), MaxValue), orDefault(opts.MaxBytes, defaultMaxBytes)
	waiting := newLimiter(orDefault(opts.MaxRequests, DefaultMaxRequests), maxBytes)
	waiting.allowFor(commandOverhead + max(MaxKey+maxValue, MaxTxnBytes))
	waiting.abandoned = proposer.Abandoned
	waiting.shareOf = state.shareOf
	return &Store{
		state:       state,
		self:        state.identity.Node,
		proposer:    proposer,
		forwarder:   forwarder,
		maxValue:    maxValue,
		waiting:     waiting,
		pages:       make(chan struct{}, max(maxBytes/max(maxPageBytes, maxValue), 1)),
		waiterPages: make(chan struct{}, 1),
		backups:     make(chan struct{}, 1),
		rise:        &versionRise{firstMiss: sync.OnceValue(time.Now)},
	}
}
