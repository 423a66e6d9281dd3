package raft

import (
	"errors"
	"fmt"
)

// Defaults of [Config] that other packages use, too.
const (
	DefaultElectionTicks  = 30
	DefaultHeartbeatTicks = 5
	// DefaultMaxPromotionLag is the number of entries that a leader sends in a fraction
	// of a second.
	DefaultMaxPromotionLag = 1000
)

// Config configures a [Core]. Times are in ticks; the host decides how long a tick is.
type Config struct {
	// ID is the ID of this server. Required.
	ID NodeID
	// Instance is the instance ID of this server's data directory. If a configuration
	// lists this ID with a different Instance, it means a predecessor whose disk is
	// gone, and this server has no vote in it. Zero disables the check.
	Instance InstanceID
	// ElectionTicks is the minimum election timeout. Each timeout is random, from
	// ElectionTicks to 2*ElectionTicks-1 (§5.2). Default [DefaultElectionTicks].
	ElectionTicks int
	// HeartbeatTicks is the interval between a leader's heartbeats. It must be at most
	// half of ElectionTicks, and should be much smaller. Default
	// [DefaultHeartbeatTicks].
	HeartbeatTicks int
	// Random returns a uniformly distributed random number in [0, n). Required. It is
	// the core's only source of randomness: with the same calls and the same random
	// numbers, a core behaves identically.
	Random func(n int) int

	// MaxMessageBytes is the maximum size of the entries in one AppendEntries. A single
	// larger entry is sent nevertheless. Default 1 MiB.
	MaxMessageBytes int
	// SendAtOnce makes the leader send every entry and every new commitIndex at once. By
	// default, it sends fewer messages: see flow_control.go. Scripts set it, so that each
	// step can be seen.
	SendAtOnce bool
	// MaxWindowMessages and MaxWindowBytes limit the entries that are sent to one
	// follower and not acknowledged. Defaults 8 and 4 MiB. On a slow connection, the
	// limit is lower: see flow_control.go.
	MaxWindowMessages int
	MaxWindowBytes    int
	// MaxUnappliedBytes limits the size of the entries that the leader has accepted and
	// not applied: because no quorum has them, or its own disk lacks them, or its state
	// machine is slow. Above it, proposals fail with ErrBusy. The entries that stay in
	// memory for other reasons count, too, so CacheBytes is added to the limit. A follower
	// uses as much memory, and has further entries applied from its disk. Default 64 MiB.
	MaxUnappliedBytes int
	// MaxApplyBytes limits the size of the entries in one Apply. Default 4 MiB.
	MaxApplyBytes int
	// MaxPromotionLag is the number of committed entries that a learner may lack when
	// it becomes a voter. Default [DefaultMaxPromotionLag].
	MaxPromotionLag int
	// CacheBytes limits the size of the entries that stay in memory after they are
	// durable and applied. They serve followers that are slightly behind. Removed
	// entries can take as much memory again before it becomes free. Default 2 MiB.
	CacheBytes int

	// Trace, if set, is called for every [Event]. It must not call the core.
	Trace func(Event)
}

// withDefaults sets the defaults and returns an error for invalid values.
func (cfg Config) withDefaults() (Config, error) {
	defaults := []struct {
		field *int
		value int
	}{
		{&cfg.ElectionTicks, DefaultElectionTicks},
		{&cfg.HeartbeatTicks, DefaultHeartbeatTicks},
		{&cfg.MaxMessageBytes, 1 << 20},
		{&cfg.MaxWindowMessages, 8},
		{&cfg.MaxWindowBytes, 4 << 20},
		{&cfg.MaxUnappliedBytes, 64 << 20},
		{&cfg.MaxApplyBytes, 4 << 20},
		{&cfg.MaxPromotionLag, DefaultMaxPromotionLag},
		{&cfg.CacheBytes, 2 << 20},
	}
	for _, d := range defaults {
		if *d.field == 0 {
			*d.field = d.value
		}
		if *d.field < 0 {
			return cfg, errors.New("raft: no field of Config may be negative")
		}
	}
	switch {
	case cfg.ID == None:
		return cfg, errors.New("raft: Config.ID is not set: use an ID of 1 or higher")
	case cfg.Random == nil:
		return cfg, errors.New("raft: Config.Random is not set: set it to a function such as rand.IntN")
	case cfg.ElectionTicks < 2*cfg.HeartbeatTicks:
		return cfg, fmt.Errorf("raft: the election timeout (%d ticks) must be at least twice the heartbeat (%d ticks), "+
			"or one lost heartbeat starts an election", cfg.ElectionTicks, cfg.HeartbeatTicks)
	}
	return cfg, nil
}
