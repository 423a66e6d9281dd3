// Package wire defines the JSON types, header names and problem types shared by the HTTP API and its
// clients. Apart from the standard library, it imports only the types of the diagram and a JSON library, so
// that a client does not link the server. It is public because users reach its types through package
// client.
//
// The OpenAPI document is generated from these types, including their doc, example and
// enum tags.
package wire

// HeaderIdempotencyKey is the request header that makes retries of a write safe. It
// contains the numbers of a session and of a request in it: "12-3", with or without the
// quotes, is request 3 of session 12. The request takes effect only once, however often
// it is sent.
const HeaderIdempotencyKey = "Idempotency-Key"

// HeaderTimeout is the request header with the time, in milliseconds, after which the
// client no longer waits for the cluster. The node then answers with the reason for the
// delay. Without the header, or with a longer time, the node waits for --request-timeout.
// If the body is 64 KiB or more, the timeout starts once the whole body has arrived.
const HeaderTimeout = "Balsa-Timeout"

// HeaderCluster is the ID of a cluster. A node that belongs to one sends it in every response. In
// a request, it makes the nodes of all other clusters refuse the request: revisions and the numbers
// of sessions mean something else there.
const HeaderCluster = "Balsa-Cluster"

// Names of the response headers that balsa adds.
const (
	// HeaderNode carries the ID of the node that answered.
	HeaderNode = "Balsa-Node"
	// HeaderLeader carries the ID of the leader, if another node leads. It is missing if the
	// node that answered leads itself, or knows no leader.
	HeaderLeader = "Balsa-Leader"
	// HeaderLeaderContact is "never" until the node hears from a leader for the first
	// time since its start, and is missing afterwards. Local reads may then lack writes
	// that the node returned before it was restarted.
	HeaderLeaderContact = "Balsa-Leader-Contact"
	// HeaderAppliedIndex carries the index of the last log entry that was applied to
	// the state before the read.
	HeaderAppliedIndex = "Balsa-Applied-Index"
	// HeaderSession carries the number of the session that a key belongs to. It is missing if
	// there is none.
	HeaderSession = "Balsa-Session"
)

// WriteRequest is the body of POST /api/write.
type WriteRequest struct {
	Key   string `json:"key" minLength:"1" doc:"The key. Not empty; by default at most 4 KiB in UTF-8." example:"hello"`
	Value string `json:"value" doc:"The value. It may be empty; by default at most 1 MiB in UTF-8." example:"world"`
	TTL   string `json:"ttl,omitempty" minLength:"1" doc:"Delete the key after this time, such as 30s: from 2s to 720h (30 days). A later write without it makes the key permanent."`
}

// WriteResult is the response to POST /api/write.
type WriteResult struct {
	Key      string `json:"key" doc:"The key that was written." example:"hello"`
	Revision uint64 `json:"revision" doc:"The new revision of the key: the log index of this write." example:"12"`
}

// ReadResult is the response to GET /api/read/{key} and GET /api/consistent_read/{key}.
type ReadResult struct {
	Key          string `json:"key" doc:"The key that was read." example:"hello"`
	Value        string `json:"value" doc:"Its value." example:"world"`
	Revision     uint64 `json:"revision" doc:"The log index of the last write of this key." example:"12"`
	AppliedIndex uint64 `json:"applied_index" doc:"The index of the last log entry that the value reflects." example:"15"`
}

// Revision is the response to PUT and DELETE on /api/kv/{key}.
type Revision struct {
	Revision uint64 `json:"revision" doc:"The log index of this write." example:"12"`
}

// SessionRequest is the optional body of POST /api/sessions.
type SessionRequest struct {
	TTL string `json:"ttl,omitempty" doc:"The lifetime, from 2s to 720h (30 days). Without it, the session only makes retries safe, and no key can belong to it." example:"10s"`
}

// Session is the response to POST, PUT and DELETE on /api/sessions.
type Session struct {
	Session uint64 `json:"session" doc:"The number of the session: the first part of an Idempotency-Key." example:"12"`
	TTL     string `json:"ttl,omitempty" doc:"The lifetime, if the request has one." example:"10s"`
}

// SessionInfo is the response to GET /api/sessions/{id}.
type SessionInfo struct {
	Session   uint64 `json:"session" doc:"The number of the session." example:"12"`
	TTL       string `json:"ttl" doc:"The session ends when it has not been used for this long." example:"10s"`
	Remaining string `json:"remaining" doc:"The time that is left if the session is not used." example:"7.2s"`
	Keys      int    `json:"keys" doc:"The number of keys that belong to the session and will be deleted with it, at most 10,000." example:"1"`
}

// Health is the response to GET /healthz and GET /readyz if their status is 200.
type Health struct {
	Status string `json:"status" enum:"ok,ready" doc:"ok: the process runs. ready: the node can serve linearizable reads." example:"ready"`
	NodeID uint64 `json:"node_id" doc:"The ID of the node that answered." example:"1"`
}

// ClusterStatus is the response to GET /api/cluster: the state of the cluster as one
// node sees it, from Raft and gossip.
type ClusterStatus struct {
	ClusterID           string   `json:"cluster_id" doc:"The UUID of the cluster. Empty if this node does not belong to a cluster yet." example:"5b0c2c3e-8f0e-4c53-9f65-5c7c7a3c1a11"`
	NodeID              uint64   `json:"node_id" doc:"The ID of the node that answered." example:"1"`
	Role                string   `json:"role" enum:"follower,pre-candidate,candidate,leader" doc:"The Raft role of this node." example:"leader"`
	Term                uint64   `json:"term" doc:"The current term of this node." example:"2"`
	LeaderID            uint64   `json:"leader_id" doc:"The ID of the leader; 0 if this node knows none." example:"1"`
	CommitIndex         uint64   `json:"commit_index" doc:"The last log entry that this node knows to be committed." example:"15"`
	AppliedIndex        uint64   `json:"applied_index" doc:"The last log entry applied to the local state." example:"15"`
	FirstIndex          uint64   `json:"first_index,omitempty" doc:"The first entry in the local log; earlier ones were deleted after they had been applied. Missing if there is no log yet." example:"1"`
	LastIndex           uint64   `json:"last_index" doc:"The last entry of the local log, committed or not." example:"15"`
	RecoveryTargetIndex uint64   `json:"recovery_target_index,omitempty" doc:"Present only while this node recovers log entries that its disk has lost: the index that its log must reach again. Until then, the node cannot lead, and votes only for nodes that have the lost entries." example:"15"`
	Voters              []uint64 `json:"voters" doc:"The IDs of the voters; during a joint configuration, the new voters." example:"[1,2,3]"`
	Learners            []uint64 `json:"learners" doc:"The IDs of the learners, which receive the log but do not vote." example:"[]"`
	// ConfigurationIndex and the three fields after it are omitted if they are unknown
	// or do not apply.
	ConfigurationIndex uint64            `json:"configuration_index,omitempty" doc:"The index of the log entry with the current configuration, which lists the voters and learners." example:"9"`
	Change             *PendingChange    `json:"change,omitempty" doc:"The membership change in progress. Missing if there is none."`
	TransferTo         uint64            `json:"transfer_to,omitempty" doc:"Only from the leader: the target of the leadership transfer in progress. Missing if there is none." example:"2"`
	Receiving          *SnapshotProgress `json:"receiving,omitempty" doc:"The snapshot that this node is receiving. Missing if there is none."`
	Full               string            `json:"full,omitempty" doc:"Present only while this node has no room for more data: the reason." example:"only 300 MiB are free on its disk"`
	Members            []Member          `json:"members" doc:"Every node in Raft's configuration or known to gossip, in ascending order of ID."`
	State              string            `json:"state" doc:"The state of this node: waiting, starting, electing, receiving-snapshot, recovering, files-missing, catching-up, diverged or ready." example:"ready"`
	Message            string            `json:"message" doc:"A description of the state, and of what the node is waiting for." example:"following node 1"`

	InitRefusal string `json:"init_refusal,omitempty" doc:"Only from a waiting node: why init would fail, if it knows."`
}
