package wire

import "balsa/raft/view"

// The values of Overview.Severity and Fact.Severity.
const (
	// SeverityOK means that there is nothing to repair.
	SeverityOK = "ok"
	// SeverityAttention means that writes work, but an operator should act.
	SeverityAttention = "attention"
	// SeverityOutage means that writes fail, at least through the node that answered.
	SeverityOutage = "outage"
)

// The values of MemberReport.Condition for healthy members. Scripts depend on them.
const (
	ConditionLeader   = "leader"
	ConditionUpToDate = "up to date"
)

// Overview is the response to GET /api/view. It combines the reports of all nodes that
// the answering node can reach. No part of it needs a leader or a majority.
type Overview struct {
	NodeID      uint64 `json:"node_id" doc:"The ID of the node that answered." example:"1"`
	ClusterID   string `json:"cluster_id" doc:"The UUID of the cluster. Empty if this node does not belong to a cluster yet." example:"5b0c2c3e-8f0e-4c53-9f65-5c7c7a3c1a11"`
	ClusterName string `json:"cluster_name" doc:"The --cluster-name of the node." example:"balsa"`

	Severity string   `json:"severity" enum:"ok,attention,outage" doc:"ok: there is nothing to repair. attention: writes work, but an operator should act. outage: writes fail, at least through this node." example:"ok"`
	Heading  string   `json:"heading" doc:"Whether writes work, in one or two sentences." example:"Writes work. The cluster tolerates one failure."`
	Text     string   `json:"text" doc:"The reason for the heading." example:"Node 3 is the leader. All three voters are up to date."`
	Facts    []Fact   `json:"facts" doc:"Writes, reads, how many failures are tolerated or what is needed to recover, and the leader."`
	Advice   []Advice `json:"advice" doc:"What to do, in this order: the safe steps come first."`
	Changes  []string `json:"changes" doc:"The membership change and the leadership transfer in progress, one sentence each."`
	Events   []Event  `json:"events" doc:"Important events on all nodes, newest first."`

	LeaderID           uint64         `json:"leader_id" doc:"The ID of the leader; 0 if no node that responded knows one." example:"3"`
	FailuresTolerated  int            `json:"failures_tolerated" doc:"How many more voters can fail before writes stop; 0 if there is no leader." example:"1"`
	Term               uint64         `json:"term" doc:"The highest term that a node has reported." example:"7"`
	Voters             []uint64       `json:"voters" doc:"The IDs of the voters; during a joint configuration, the new voters." example:"[1,2,3]"`
	Learners           []uint64       `json:"learners" doc:"The IDs of the learners, which receive the log but do not vote." example:"[]"`
	ConfigurationIndex uint64         `json:"configuration_index,omitempty" doc:"The index of the log entry with the current configuration. Missing if there is none." example:"9"`
	StateVersion       uint32         `json:"state_version" doc:"The version of the replicated state. It rises once all nodes know the next one; until then, the kinds of writes that need it fail with unsupported-command." example:"2"`
	Change             *PendingChange `json:"change,omitempty" doc:"The membership change in progress. Missing if there is none."`
	TransferTo         uint64         `json:"transfer_to,omitempty" doc:"The target of the leadership transfer in progress. Missing if there is none." example:"2"`
	Members            []MemberReport `json:"members" doc:"Every node in Raft's configuration or known to gossip, in ascending order of ID."`

	View view.View `json:"view" doc:"The same cluster as data for a diagram."`
}

// Fact is one line of an Overview.
type Fact struct {
	Name     string `json:"name" doc:"The subject." example:"Writes"`
	Text     string `json:"text" doc:"Its state." example:"working, 205 per second"`
	Severity string `json:"severity" enum:"ok,attention,outage" doc:"Whether this is a reason to act." example:"ok"`
	Since    int64  `json:"since,omitempty" doc:"When this state began, in milliseconds since 1970, if the time of day matters: show it after the text in the time zone of the reader, as in \"failing since 03:14:06\"." example:"1734491646000"`
}

// Advice is one step that an operator can take.
type Advice struct {
	Title   string `json:"title" doc:"What to do." example:"Remove node 3, if its disk is lost"`
	Text    string `json:"text" doc:"When to do it, and what happens then." example:"Node 4 then becomes a voter in its place."`
	Command string `json:"command,omitempty" doc:"The command to run. Missing if there is none." example:"balsa remove 3 --endpoints 127.0.0.1:3001"`
}

// Event is an important moment in the past of a cluster.
type Event struct {
	Time int64  `json:"time" doc:"When it happened, in milliseconds since 1970, by the clock of the node that answered." example:"1734491646000"`
	Node uint64 `json:"node,omitempty" doc:"The ID of the node that it is about." example:"1"`
	Text string `json:"text" doc:"What happened." example:"Node 1 became the leader of term 8."`
}

// MemberReport combines what the cluster and the node itself report about a node.
type MemberReport struct {
	Member
	Voter     bool   `json:"voter" doc:"Whether the node votes." example:"true"`
	Condition string `json:"condition" doc:"Its condition in a few words, according to all reports. A healthy member is the leader or up to date." example:"unreachable for 11 min"`
	Responds  bool   `json:"responds" doc:"Whether the node itself has responded. The fields below are from its own report." example:"true"`

	Version            string            `json:"version,omitempty" doc:"The version of its program, as balsa version prints it. Missing if it has not reported it." example:"v1.2.0"`
	Term               uint64            `json:"term,omitempty" doc:"Its current term." example:"7"`
	FirstIndex         uint64            `json:"first_index,omitempty" doc:"The first entry of its log." example:"1"`
	LastIndex          uint64            `json:"last_index,omitempty" doc:"The last entry of its log." example:"15"`
	CommitIndex        uint64            `json:"commit_index,omitempty" doc:"The last entry that it knows to be committed." example:"15"`
	AppliedIndex       uint64            `json:"applied_index,omitempty" doc:"The last entry applied to its state." example:"15"`
	ConfigurationIndex uint64            `json:"configuration_index,omitempty" doc:"The index of the configuration that it uses." example:"9"`
	Receiving          *SnapshotProgress `json:"receiving,omitempty" doc:"The snapshot that it is receiving. Missing if there is none."`
	State              string            `json:"state,omitempty" doc:"Its state, as in /api/cluster." example:"ready"`
	Message            string            `json:"message,omitempty" doc:"A description of the state." example:"following node 1"`
	Lag                *uint64           `json:"lag,omitempty" doc:"How many entries its log is behind that of the leader. Missing if unknown." example:"0"`

	ReloadError string `json:"reload_error,omitempty" doc:"Why it has refused to reload files. A restart may fail."`
	// balsa status --wait waits while one of these is true.
	AwaitsVote    bool `json:"awaits_vote,omitempty" doc:"true for a live learner that is promoted once it keeps up."`
	ClientsDiffer bool `json:"clients_differ,omitempty" doc:"true if its clients differ from most nodes', or change."`
}
