package wire

// The values of Member.Status: the status of a node in gossip.
const (
	StatusAlive = "alive"
	StatusDead  = "dead" // it does not answer, or gossip does not know it
	StatusLeft  = "left" // it has announced that it stops
)

// The values of Member.Role.
const (
	RoleLeader   = "leader"
	RoleFollower = "follower"
	RoleLearner  = "learner"
	RoleNone     = "none"
)

// Member is one node of a ClusterStatus or a Membership.
type Member struct {
	ID          uint64 `json:"id" doc:"The ID of the node." example:"2"`
	InstanceID  string `json:"instance_id" doc:"The ID of its data directory." example:"9f0b4c9e-54d4-4f5a-8a55-0a7f6d3f0c02"`
	RPCAddr     string `json:"rpc_addr" doc:"Its address for Raft messages." example:"127.0.0.1:21002"`
	APIAddr     string `json:"api_addr" doc:"Its address for this API." example:"127.0.0.1:3002"`
	GossipAddr  string `json:"gossip_addr" doc:"Its address for gossip." example:"127.0.0.1:20002"`
	Status      string `json:"status" enum:"alive,dead,left" doc:"Its status in gossip. dead: it does not answer, or gossip does not know it. left: it has announced that it stops." example:"alive"`
	StatusSince int64  `json:"status_since,omitempty" doc:"When this status began, in milliseconds since 1970, as far as this node knows. Missing if gossip does not know the node." example:"1734491646000"`
	Role        string `json:"role" enum:"leader,follower,learner,none" doc:"Its role in Raft. follower: a voter that does not lead. none: not a member, but known to gossip." example:"follower"`
	StayLearner bool   `json:"stay_learner,omitempty" doc:"true for a learner that is promoted only on request, because an operator has demoted it." example:"false"`
	Waiting     bool   `json:"waiting,omitempty" doc:"true for a live node without a cluster." example:"false"`
	Restored    bool   `json:"restored,omitempty" doc:"true for a live node with restored data that waits for init."`
	// Only a leader sets the fields below.
	MatchIndex    *uint64           `json:"match_index,omitempty" doc:"Only from the leader: the last log entry up to which this member's log is known to match the leader's." example:"15"`
	LastContactMS *int64            `json:"last_contact_ms,omitempty" doc:"Only from the leader: milliseconds since the last reply from this member, or since the election if there was none." example:"12"`
	CaughtUp      *int              `json:"caught_up_percent,omitempty" minimum:"0" maximum:"100" doc:"Only from the leader, for a member that is far behind: how much of the log, or of the snapshot in transfer, it has, in percent." example:"43"`
	Snapshot      *SnapshotProgress `json:"snapshot,omitempty" doc:"Only from the leader: the snapshot that it is sending to this member. Missing if there is none."`
	Note          string            `json:"note,omitempty" doc:"Only from the leader: the next membership change that it plans for this node, and what it is waiting for." example:"stable for 4 of 10 s"`
}

// SnapshotProgress is the progress of a snapshot on its way between two nodes.
type SnapshotProgress struct {
	From  uint64 `json:"from" doc:"The ID of the sender." example:"1"`
	Index uint64 `json:"index" doc:"The last log entry that the snapshot includes." example:"1000000"`
	Bytes uint64 `json:"bytes" doc:"The number of bytes received." example:"461373440"`
	Size  uint64 `json:"size" doc:"The approximate size of the snapshot in bytes." example:"1073741824"`
}

// Percent returns how much of the snapshot has arrived, from 0 to 100, rounded down.
// Size is an estimate, so 100 does not mean that the transfer is complete.
func (p SnapshotProgress) Percent() int {
	if p.Size == 0 {
		return 0
	}
	return int(100 * (float64(min(p.Bytes, p.Size)) / float64(p.Size)))
}

// PendingChange is a membership change in progress. Raft replaces voters through a
// joint configuration, in which every decision needs a majority of the old voters and a
// majority of the new ones (§6).
type PendingChange struct {
	Joint     bool     `json:"joint" doc:"Whether the configuration is joint: every decision needs a majority of the old voters and a majority of the new ones." example:"true"`
	Committed bool     `json:"committed" doc:"Whether the current configuration is committed. If it is joint, one more step follows." example:"false"`
	OldVoters []uint64 `json:"old_voters" doc:"During a joint configuration: the IDs of the old voters." example:"[1,2,3]"`
	NewVoters []uint64 `json:"new_voters" doc:"The IDs of the voters after the change." example:"[1,2,3,4]"`
}

// Membership is the response to GET /api/members: the membership part of a
// ClusterStatus.
type Membership struct {
	NodeID             uint64         `json:"node_id" doc:"The ID of the node that answered." example:"1"`
	LeaderID           uint64         `json:"leader_id" doc:"The ID of the leader; 0 if this node knows none." example:"1"`
	Voters             []uint64       `json:"voters" doc:"The IDs of the voters; during a joint configuration, the new voters." example:"[1,2,3]"`
	Learners           []uint64       `json:"learners" doc:"The IDs of the learners, which receive the log but do not vote." example:"[]"`
	ConfigurationIndex uint64         `json:"configuration_index,omitempty" doc:"The index of the log entry with the current configuration. Missing if there is none." example:"9"`
	Change             *PendingChange `json:"change,omitempty" doc:"The membership change in progress. Missing if there is none."`
	TransferTo         uint64         `json:"transfer_to,omitempty" doc:"Only from the leader: the target of the leadership transfer in progress. Missing if there is none." example:"2"`
	Members            []Member       `json:"members" doc:"Every node in Raft's configuration or known to gossip, in ascending order of ID."`
}

// InitRequest is the body of POST /api/init.
type InitRequest struct {
	IDs []uint64 `json:"ids" minItems:"1" maxItems:"15" doc:"The IDs of the first voters." example:"[1,2,3]"`
}

// InitResult is the response to POST /api/init.
type InitResult struct {
	ClusterID string `json:"cluster_id" doc:"The ID of the cluster." example:"3c9d1e0a-7b52-8f10-9a6e-52d1c07be441"`
	Created   bool   `json:"created" doc:"false if the cluster existed, and nothing was changed." example:"true"`
	Message   string `json:"message" doc:"The result, for operators." example:"created cluster 3c9d1e0a"`
}

// MemberRequest is the body of POST /api/members: a node to add, promote or demote.
type MemberRequest struct {
	ID uint64 `json:"id" minimum:"1" doc:"The ID of the node." example:"4"`
	// Voter is a pointer, because omitting it must not demote a voter.
	Voter      *bool  `json:"voter,omitempty" doc:"true: make the node a voter as soon as it has caught up. false: make it a learner that is never promoted automatically; a voter is demoted. Omitted: add a new node as a learner, which the cluster may promote automatically, and leave the role of a member unchanged." example:"true"`
	Existing   bool   `json:"existing,omitempty" doc:"true: fail with 404 if the node is not a member, instead of adding it." example:"false"`
	RPCAddr    string `json:"rpc_addr,omitempty" maxLength:"256" doc:"The address for Raft messages, as host:port. Required only for a new node that gossip does not see." example:"127.0.0.1:21004"`
	InstanceID string `json:"instance_id,omitempty" format:"uuid" doc:"The ID of the data directory: instance_id in the /api/cluster response of the new node. Required only for a new node that gossip does not see." example:"9f0b4c9e-54d4-4f5a-8a55-0a7f6d3f0c04"`
}

// MemberResult is the response to POST and DELETE on /api/members.
type MemberResult struct {
	ID      uint64 `json:"id" doc:"The ID of the node in the request." example:"4"`
	Done    bool   `json:"done" doc:"Whether the change is complete. If not, the HTTP status is 202, and the message describes the next step." example:"true"`
	Message string `json:"message" doc:"The result, and the next step if there is one." example:"node 4 is a learner now"`
}

// TransferRequest is the body of POST /api/leader.
type TransferRequest struct {
	To uint64 `json:"to,omitempty" doc:"The ID of the voter to make leader; 0 or omitted: the most up-to-date one." example:"2"`
}

// TransferResult is the response to POST /api/leader.
type TransferResult struct {
	LeaderID uint64 `json:"leader_id" doc:"The ID of the new leader." example:"2"`
}
