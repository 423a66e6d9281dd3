package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"balsa/raft"
)

// Defaults of [Config]. The exported ones are also used by the command line and other
// packages.
const (
	defaultTick        = 10 * time.Millisecond
	DefaultHeartbeat   = raft.DefaultHeartbeatTicks * defaultTick
	DefaultElection    = raft.DefaultElectionTicks * defaultTick
	DefaultTailEntries = 50_000
	DefaultTailBytes   = 64 << 20
	DefaultMaxLogBytes = 256 << 20
)

// BusyMarshaling is the result of [Config].BusyWith while a [Machine] takes a snapshot, for whatever purpose.
const BusyMarshaling = "MarshalBinary of the state machine"

// Config configures a [Node]. ID, Log, Transport and StateMachine are required.
type Config struct {
	ID raft.NodeID
	// Instance is the ID of the data directory; see raft.Config.
	Instance     raft.InstanceID
	Log          LogStore
	Transport    Transport
	StateMachine StateMachine
	// WasApplied, if set, is an entry that this node applied before its restart. The node then
	// keeps the log up to it even if the state machine has lost its effects in a crash: see
	// raft/diverged.go.
	WasApplied raft.EntryID
	// Preloaded means that the state machine may contain data before its first command. New members
	// then get a snapshot instead of the beginning of the log: see preloaded.go. The members that
	// bootstrap a cluster together must still have the same data. It is lost if the process ends
	// between the first write of the log and Start, so save it before that write, as package cluster does.
	Preloaded bool
	// BusyWith, if set, names the code that keeps the state machine busy at the moment, or returns "".
	// Warnings and errors contain the result. It must not block. Default: the state machine's
	// method BusyWith, if it has one.
	BusyWith func() string

	// Tick is the unit of Heartbeat and Election. Default 10 ms.
	Tick time.Duration
	// Heartbeat is the interval between a leader's heartbeats. Default
	// [DefaultHeartbeat].
	Heartbeat time.Duration
	// Election is the minimum election timeout. Each timeout is drawn at random between
	// Election and twice that. It must be at least two heartbeats, and should be well
	// above the time that a message's round trip and a disk write take together (§5.6).
	// Default [DefaultElection].
	Election time.Duration
	// IgnoreConnectionLoss makes ConnectionLost do nothing. A dead leader is then only
	// detected by the election timeout. Use it to measure how much the hint helps.
	IgnoreConnectionLoss bool

	// TailEntries and TailBytes limit the end of the log that compaction keeps for
	// members that lack some of it; the smaller of the two applies. Defaults
	// [DefaultTailEntries] and [DefaultTailBytes]. See compaction.go.
	TailEntries int
	TailBytes   int
	// MaxLogEntries and MaxLogBytes limit the part of the log that the state machine
	// has not flushed to disk; beyond either limit the node makes it flush, and sooner if
	// its disk is full. They also limit how much must be applied again after a crash.
	// Defaults 250,000 entries and [DefaultMaxLogBytes].
	MaxLogEntries int
	MaxLogBytes   int
	// SnapshotSize, if set, returns the number of bytes that the last flush has written. A small
	// state is then flushed before these limits are reached: as soon as the entries applied since
	// the last flush exceed both 8 MiB and eight times that size. It must not block.
	// Default: the state machine's method SnapshotSize, if it has one and neither limit is set.
	SnapshotSize func() int
	// MaxSnapshots limits how many snapshots are sent at the same time; other followers
	// wait for their turn. Default 2.
	MaxSnapshots int

	// MaxWaiting limits the proposals that wait for a result, and separately the reads.
	// Beyond it, callers get raft.ErrBusy. Requests whose callers have given up count
	// until the node removes them. Default 16384.
	MaxWaiting int
	// MaxInboxBytes limits the messages that wait to be processed. Once they reach it, further
	// ones are dropped, as a network would do. Default 64 MiB.
	MaxInboxBytes int
	// Limits are the limits of the core; see raft.Config. Only CacheBytes and the
	// fields that begin with Max are used. The default of MaxWindowMessages grows with Election.
	Limits raft.Config

	// Logger receives changes of role, leader and configuration and the progress of
	// snapshots at level Info, and all other events of the core at level Debug.
	// Default: nothing is logged.
	Logger *slog.Logger
	// Events, if set, receives the events of the core that operators should know of: see
	// isImportant. An event is dropped if the channel is full, because the loop must not
	// wait.
	Events chan<- raft.Event
	// OnOutcome, if set, receives the error of each proposal, or nil, in the goroutine that has proposed it.
	OnOutcome func(err error)
}

// Validate returns the error that [Start] returns for an invalid optional setting.
func (cfg Config) Validate() error {
	_, err := cfg.withDefaults()
	return err
}

func (cfg Config) withDefaults() (Config, error) {
	if m, ok := cfg.StateMachine.(interface{ SnapshotSize() int }); ok && cfg.SnapshotSize == nil && cfg.MaxLogEntries == 0 && cfg.MaxLogBytes == 0 {
		cfg.SnapshotSize = m.SnapshotSize
	}
	cfg.Tick = cmp.Or(cfg.Tick, defaultTick)
	cfg.Heartbeat = cmp.Or(cfg.Heartbeat, DefaultHeartbeat)
	cfg.Election = cmp.Or(cfg.Election, DefaultElection)
	cfg.TailEntries = cmp.Or(cfg.TailEntries, DefaultTailEntries)
	cfg.TailBytes = cmp.Or(cfg.TailBytes, DefaultTailBytes)
	cfg.MaxLogEntries = cmp.Or(cfg.MaxLogEntries, 250_000)
	cfg.MaxLogBytes = cmp.Or(cfg.MaxLogBytes, DefaultMaxLogBytes)
	cfg.MaxSnapshots = cmp.Or(cfg.MaxSnapshots, 2)
	cfg.MaxWaiting = cmp.Or(cfg.MaxWaiting, 16384)
	cfg.MaxInboxBytes = cmp.Or(cfg.MaxInboxBytes, 64<<20)
	if m, ok := cfg.StateMachine.(interface{ BusyWith() string }); ok && cfg.BusyWith == nil {
		cfg.BusyWith = m.BusyWith
	}
	if cfg.BusyWith == nil {
		cfg.BusyWith = func() string { return "" }
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	switch {
	case cfg.Tick < time.Millisecond:
		return cfg, fmt.Errorf("node: the tick of %v is too short: use at least 1ms", cfg.Tick)
	case cfg.Heartbeat < cfg.Tick:
		return cfg, fmt.Errorf("node: the heartbeat interval of %v is shorter than a tick of %v: raise the interval", cfg.Heartbeat, cfg.Tick)
	case cfg.Election < 2*cfg.Heartbeat:
		return cfg, fmt.Errorf("node: the election timeout of %v is less than two heartbeat intervals of %v, "+
			"so one lost message could depose the leader: raise the timeout or lower the interval", cfg.Election, cfg.Heartbeat)
	case min(cfg.TailEntries, cfg.TailBytes, cfg.MaxLogEntries, cfg.MaxLogBytes, cfg.MaxSnapshots) < 0:
		return cfg, errors.New("node: TailEntries, TailBytes, MaxLogEntries, MaxLogBytes and MaxSnapshots must not be negative")
	}
	return cfg, nil
}
