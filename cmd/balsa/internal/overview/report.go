package overview

import (
	"time"

	"balsa/api/wire"
	"balsa/raft/view"
)

// Report is what a node reports about itself. Nodes exchange reports as JSON, and ignore unknown
// fields, so that nodes of different versions understand each other. All times are in
// milliseconds since 1970.
type Report struct {
	wire.ClusterStatus

	// InstanceID is the ID of the node's data directory, and DataDir its absolute path.
	InstanceID string `json:"instance_id"`
	DataDir    string `json:"data_dir"`
	// ClusterName is the --cluster-name of the node.
	ClusterName string `json:"cluster_name"`
	// Time is the clock of the node, and Started the time at which its process started.
	Time    int64 `json:"time"`
	Started int64 `json:"started"`
	// ReplacesMember reports whether the node waits to join, and a member has the same ID and
	// another data directory.
	ReplacesMember bool `json:"replaces_member,omitempty"`
	// Autopilot reports whether the node would promote learners if it were the leader.
	Autopilot bool `json:"autopilot,omitempty"`
	// MaxVoters is the --max-voters of the node.
	MaxVoters int `json:"max_voters,omitempty"`

	// Version is the version of the node's program.
	Version string `json:"version,omitempty"`
	// StateVersion is the version of the node's state, and KnownVersion the highest one that its
	// program knows.
	StateVersion uint32 `json:"state_version,omitempty"`
	KnownVersion uint32 `json:"known_state_version,omitempty"`

	// DiskWriteMS is the age of the oldest write to the log that is not complete.
	DiskWriteMS int64 `json:"disk_write_ms,omitempty"`
	// MissingFile is a file of the data directory that was deleted, moved or replaced.
	MissingFile string `json:"missing_file,omitempty"`
	// NothingToRescue is set with MissingFile if the node has had no data since its start.
	NothingToRescue bool `json:"nothing_to_rescue,omitempty"`
	// LeaderContactMS is the time since the last message from the leader. It is 0 on the leader
	// itself, and without a leader.
	LeaderContactMS int64 `json:"leader_contact_ms,omitempty"`
	// Terms are the terms of the last entries of the log, in runs.
	Terms []view.Run `json:"terms,omitempty"`
	// SavedDir is an unused name for the data directory of a node that has diverged.
	SavedDir string `json:"saved_dir,omitempty"`
	// Unreachable lists the members to which the node tried to connect in vain. The attempt may be old.
	Unreachable []uint64 `json:"unreachable,omitempty"`
	// UnconnectedVoters lists the other voters to which this voter has no connection.
	UnconnectedVoters []uint64 `json:"unconnected_voters,omitempty"`
	// Refusals explain, by ID, those of the failed connections that one of the two nodes has refused.
	Refusals map[uint64]Refusal `json:"refusals,omitempty"`
	// Conflicts describe problems that only an operator can solve, such as two nodes with the
	// same ID or a certificate that expires soon.
	Conflicts []string `json:"conflicts,omitempty"`
	// ReloadErrors describe the certificates, gossip keys and tokens that the node has refused to reload.
	ReloadErrors []string `json:"reload_errors,omitempty"`
	// Clients is a hash of the clients in the node's token file, or "" if it has no such file.
	Clients string `json:"clients,omitempty"`
	// ReloadsClients is true while a changed token file has not taken effect yet.
	ReloadsClients bool `json:"reloads_clients,omitempty"`
	// Promotions are the learners that this leader promotes at an operator's request, once they have caught up.
	Promotions []uint64 `json:"promotions,omitempty"`
	// Timeouts is set if a voter is too far away for the timeouts of the node.
	Timeouts TimeoutAdvice `json:"timeouts,omitzero"`
	// TTLUsage counts the keys and sessions with a ttl.
	TTLUsage TTLUsage `json:"ttl_usage,omitzero"`
	// OtherCluster lists the gossip addresses of nodes that belong to another cluster with the same
	// name.
	OtherCluster []string `json:"other_cluster,omitempty"`

	// Past lists the changes of the node's role, oldest first. The last period lasts until Time.
	Past []Period `json:"past,omitempty"`
	// Writes are the clients' writes per second in the latest intervals of length
	// [WriteInterval]. The last one ends at Time. A negative number means unknown.
	Writes []float64 `json:"writes,omitempty"`
	// Events are important events on this node.
	Events []wire.Event `json:"events,omitempty"`
	// Absences are the latest times in which other members did not respond to this node.
	Absences []Absence `json:"absences,omitempty"`
}

// Refusal is the reason why one of two nodes refuses a connection between them.
type Refusal struct {
	// Message describes the problem and what to do about it.
	Message string `json:"message"`
	// Certificate reports whether a certificate is the cause.
	Certificate bool `json:"certificate,omitempty"`
}

// Period is a period in the past of a node, with the leader that it followed.
type Period struct {
	view.Period
	Leader uint64 `json:"leader,omitempty"`
}

const (
	// PastTime is how much of the past an overview shows.
	PastTime = 15 * time.Minute
	// WriteInterval is the interval at which nodes measure the number of writes.
	WriteInterval = 5 * time.Second
	// CatchUpThreshold is the number of missing entries above which a member is shown as
	// catching up. During writes, every follower is a few entries behind.
	CatchUpThreshold = 1000
)

// AdjustClock converts all times to the clock of the node that received the report at the given
// time. Otherwise, events on nodes whose clocks differ would appear in the wrong order.
func (r *Report) AdjustClock(received time.Time) {
	offset := received.UnixMilli() - r.Time
	r.Time += offset
	r.Started += offset
	for i := range r.Past {
		r.Past[i].Since += offset
	}
	for i := range r.Events {
		r.Events[i].Time += offset
	}
	for i := range r.Absences {
		r.Absences[i].Since += offset
		r.Absences[i].Until += offset
	}
	for i := range r.Members {
		if r.Members[i].StatusSince != 0 {
			r.Members[i].StatusSince += offset
		}
	}
}

// Input is what one node knows about the cluster.
type Input struct {
	// Self is the current report of the node that makes the overview. Its Time is now.
	Self Report
	// Others are the answers of the other members. In a large cluster, some learners are not asked.
	Others []Answer
	// Removed is the reason that a member gave for rejecting this node, if it was removed from
	// the cluster.
	Removed string
	// Election is the election timeout of this node.
	Election time.Duration
	// LoopbackProblem describes why other machines cannot reach this node, or is "".
	LoopbackProblem string
	// Unready is set if the leader that the reports show has not passed the check of /readyz.
	Unready Unready
}

// Answer is the result of asking another node for its report.
type Answer struct {
	ID uint64
	// Report is the last one that arrived, with an adjusted clock, or nil.
	Report *Report
	// Outdated means that the node was not asked for a while after Report, so it may have run much longer.
	Outdated bool
	// Failure is the reason why the node did not answer the last time, or "" if it did.
	Failure Failure
	// Refusal describes the problem and what to do about it, if Failure is [Rejected].
	Refusal string
}

// Failure is the reason why a node did not answer.
type Failure string

const (
	// Refused means that the machine refused the connection, so no process listens there.
	Refused Failure = "refused"
	// Unreachable means that no connection was possible.
	Unreachable Failure = "unreachable"
	// Silent means that the node accepted the connection, but did not answer.
	Silent Failure = "silent"
	// Rejected means that a process accepted the connection, but one of the two sides refused to
	// communicate with the other.
	Rejected Failure = "rejected"
)
