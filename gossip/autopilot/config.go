package autopilot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/node"
)

// Raft is the part of a Raft node that the autopilot uses; node.Node implements it. Its
// methods must return when the context ends.
type Raft interface {
	Status(ctx context.Context) (raft.Status, error)
	// TickInterval is the length of a tick. Status measures time in ticks.
	TickInterval() time.Duration
	// ChangeMembers and TransferLeadership return when the operation is complete. An
	// error means that it was rejected or that the outcome is unknown.
	ChangeMembers(ctx context.Context, change raft.Change) error
	TransferLeadership(ctx context.Context, to raft.NodeID) error
}

// View is the part of gossip that the autopilot uses; [gossip.Gossip] implements it.
type View interface {
	Members() []gossip.Member
	Conflicts() []gossip.Conflict
	// Watch returns a channel that receives a value after Members or Conflicts has
	// changed.
	Watch() (changed <-chan struct{}, stop func())
}

// Defaults of [Config] that the command line also uses.
const (
	DefaultMaxVoters         = 5
	DefaultStabilizationTime = 10 * time.Second
)

// Config configures an [Autopilot]. Raft, View, ClusterID and Logger are required; a
// zero value elsewhere selects the default. Use the same settings on all nodes of a
// cluster: those of the current leader apply.
type Config struct {
	Raft Raft
	View View
	// ClusterID is the ID of the cluster that this node belongs to.
	ClusterID gossip.UUID
	// Admit returns an error if a node that is not a member must not be added. The text
	// completes the sentence "n4 cannot join: ...". Nil means that every node may join.
	Admit func(ctx context.Context, candidate raft.Member) error
	// Enabled makes the autopilot change the membership. Otherwise it only reports.
	Enabled bool

	// MaxVoters is the maximum number of voters; further nodes stay learners. It must
	// be odd: a voter that makes the number even raises the majority, but not the
	// number of failures that the cluster survives. Default [DefaultMaxVoters].
	MaxVoters int
	// StabilizationTime is how long a learner must have been alive, in contact and
	// caught up, without interruption, before it is promoted. A node that left must
	// have been silent for as long before it is removed. It must be at least Silence.
	// Default [DefaultStabilizationTime].
	StabilizationTime time.Duration
	// RemoveDeadAfter is how long a node must have been unreachable, for both gossip
	// and Raft, before it is removed. It must be at least StabilizationTime. Zero, the
	// default, disables the removal: a node that is down usually returns.
	RemoveDeadAfter time.Duration
	// MinVoters is the number of voters that the removal of dead nodes must leave.
	// Default 3.
	MinVoters int

	// MaxLag is how many committed entries a learner may lack when it is promoted. It
	// should not exceed MaxPromotionLag in [raft.Config], the limit that Raft itself
	// enforces. Default [raft.DefaultMaxPromotionLag].
	MaxLag int
	// Silence is how long a member may go without answering before it is no longer in
	// contact. Raft uses twice the minimum election timeout when it checks a change; so
	// does the default, twice [node.DefaultElection].
	Silence time.Duration

	// Interval is the time between two checks if no event triggers an earlier one.
	// Default 1 s.
	Interval time.Duration
	// Changed, if not nil, triggers an early check: it receives a value when the leader
	// or the configuration has changed. Changes in gossip trigger one anyway. The
	// channel must not be closed.
	Changed <-chan struct{}
	// Logger receives each action, and each problem once.
	Logger *slog.Logger
}

// Validate returns the error that [Start] returns for an invalid optional setting. A [*gossip.FieldError]
// names the field.
func (c Config) Validate() error {
	_, err := c.completeOptions()
	return err
}

func (c Config) withDefaults() (Config, error) {
	if c.Raft == nil || c.View == nil || c.Logger == nil || c.ClusterID == (gossip.UUID{}) {
		return c, errors.New("autopilot: Raft, View, ClusterID and Logger are required")
	}
	return c.completeOptions()
}

func (c Config) completeOptions() (Config, error) {
	c.MaxVoters = cmp.Or(c.MaxVoters, DefaultMaxVoters)
	c.MinVoters = cmp.Or(c.MinVoters, 3)
	c.MaxLag = cmp.Or(c.MaxLag, raft.DefaultMaxPromotionLag)
	c.StabilizationTime = cmp.Or(c.StabilizationTime, DefaultStabilizationTime)
	c.Silence = cmp.Or(c.Silence, 2*node.DefaultElection)
	c.Interval = cmp.Or(c.Interval, time.Second)
	invalid := func(field, format string, args ...any) (Config, error) {
		return c, &gossip.FieldError{Field: field, Err: fmt.Errorf(format, args...)}
	}
	switch {
	case c.MinVoters < 0 || c.MaxLag < 0 || c.Silence < 0 || c.Interval < 0:
		return c, errors.New("autopilot: a setting is negative; use 0 for the default")
	case c.MaxVoters < 0 || c.MaxVoters%2 == 0:
		return invalid("MaxVoters", "the maximum number of voters is %d, but must be odd and positive: "+
			"an even number tolerates no more failures than one fewer", c.MaxVoters)
	case c.StabilizationTime < c.Silence:
		return invalid("StabilizationTime", "the stabilization time is %v; it must be at least %v, "+
			"which is how long a healthy member may be silent", c.StabilizationTime, c.Silence)
	case c.RemoveDeadAfter < 0, c.RemoveDeadAfter > 0 && c.RemoveDeadAfter < c.StabilizationTime:
		return invalid("RemoveDeadAfter", "cannot remove dead nodes after %v: use at least the stabilization time, "+
			"%v, or 0 for never", c.RemoveDeadAfter, c.StabilizationTime)
	}
	return c, nil
}
