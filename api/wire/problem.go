package wire

import (
	"fmt"
	"net/http"
)

// ProblemContentType is the media type of every error body (RFC 9457).
const ProblemContentType = "application/problem+json"

// Problem is the body of every error response.
type Problem struct {
	Type   string `json:"type" format:"uri-reference" doc:"The type of the problem, which is also the path of its explanation on every node. It never changes, so programs should compare this field. Later versions may add types: treat those by their status." example:"/problems/no-leader"`
	Title  string `json:"title" doc:"A short name of the type." example:"No leader"`
	Status int    `json:"status" doc:"The HTTP status of the response." example:"503"`
	Detail string `json:"detail,omitempty" doc:"The cause of this particular error, and what to do." example:"no leader is known; try again in a moment"`
	// Revision is set only with PreconditionFailed, if the store knows it, and with
	// Compacted.
	Revision *uint64 `json:"revision,omitempty" doc:"With precondition-failed, the revision that the key has now, 0 if it does not exist. With compacted, the lowest revision from which a watch can continue on this node." example:"12"`
	// Key and KeyBase64 are set only with PreconditionFailed from a transaction.
	Key       string `json:"key,omitempty" doc:"Only from a transaction, with precondition-failed: the key whose comparison failed." example:"hello"`
	KeyBase64 []byte `json:"key_base64,omitempty" doc:"The same in Base64, if it is not valid UTF-8."`
	// Owner is set only with SessionNotFound.
	Owner bool `json:"owner,omitempty" doc:"With session-not-found: true if it is the session to which a key should belong, and not that of the Idempotency-Key."`
}

// Error implements error.
func (p *Problem) Error() string {
	if p.Detail == "" {
		return fmt.Sprintf("%s (%d)", p.Title, p.Status)
	}
	return fmt.Sprintf("%s (%d): %s", p.Title, p.Status, p.Detail)
}

// NewProblem returns a problem of the type with that URI, which must be in
// [ProblemTypes]. The detail describes the cause of this particular error, and what to
// do.
func NewProblem(uri, detail string) *Problem {
	t, ok := LookupProblem(uri)
	if !ok {
		panic("unknown problem type " + uri)
	}
	return &Problem{Type: t.URI, Title: t.Title, Status: t.Status, Detail: detail}
}

// Effect is what a request that ended with a problem may have changed.
type Effect uint8

const (
	// NoEffect means that the request wrote nothing and never will.
	NoEffect Effect = iota
	// UnknownEffect means that a write may have happened, may still happen, or may
	// never happen. It does not matter for reads, which change nothing.
	UnknownEffect
)

// ProblemType is one type of error. The URI and the meaning of a type never change; new
// types may be added.
type ProblemType struct {
	// URI is the value of Problem.Type. It is a relative reference, because every node
	// serves the explanation at this path.
	URI string
	// Title is the value of Problem.Title.
	Title string
	// Status is the HTTP status of the response.
	Status int
	// Effect is the effect of a write that ended with this problem.
	Effect Effect
	// Temporary means that the same request may succeed a moment later, on this node or
	// on another one.
	Temporary bool
	// Explanation describes what happened, and Remedy what to do. Both are for people.
	Explanation, Remedy string
}

const problemBase = "/problems/"

// The URIs of the problem types.
const (
	MalformedRequest     = problemBase + "malformed-request"
	Unauthenticated      = problemBase + "unauthenticated"
	Forbidden            = problemBase + "forbidden"
	CrossOrigin          = problemBase + "cross-origin"
	KeyNotFound          = problemBase + "key-not-found"
	MemberNotFound       = problemBase + "member-not-found"
	EndpointNotFound     = problemBase + "endpoint-not-found"
	MethodNotAllowed     = problemBase + "method-not-allowed"
	NotUTF8              = problemBase + "not-utf8"
	RequestTimeout       = problemBase + "request-timeout"
	ChangeInProgress     = problemBase + "change-in-progress"
	ConfigurationChanged = problemBase + "configuration-changed"
	NotCaughtUp          = problemBase + "not-caught-up"
	WouldLoseQuorum      = problemBase + "would-lose-quorum"
	TransferFailed       = problemBase + "transfer-failed"
	StaleRequest         = problemBase + "stale-request"
	SessionNotFound      = problemBase + "session-not-found"
	Compacted            = problemBase + "compacted"
	RevisionLost         = problemBase + "revision-lost"
	PreconditionFailed   = problemBase + "precondition-failed"
	TooLarge             = problemBase + "too-large"
	UnsupportedMediaType = problemBase + "unsupported-media-type"
	HostNotAllowed       = problemBase + "host-not-allowed"
	OtherCluster         = problemBase + "other-cluster"
	InvalidRequest       = problemBase + "invalid-request"
	InvalidChange        = problemBase + "invalid-change"
	IdempotencyKeyReused = problemBase + "idempotency-key-reused"
	Busy                 = problemBase + "busy"
	Internal             = problemBase + "internal"
	UnsupportedCommand   = problemBase + "unsupported-command"
	NoLeader             = problemBase + "no-leader"
	NoQuorum             = problemBase + "no-quorum"
	NotAMember           = problemBase + "not-a-member"
	RevisionNotReached   = problemBase + "revision-not-reached"
	NotReady             = problemBase + "not-ready"
	Stopping             = problemBase + "stopping"
	OutcomeUnknown       = problemBase + "outcome-unknown"
	InsufficientStorage  = problemBase + "insufficient-storage"
)

// ProblemTypes lists all problem types, in ascending order of status.
var ProblemTypes = []ProblemType{
	{URI: MalformedRequest, Title: "Malformed request", Status: http.StatusBadRequest,
		Explanation: "The node cannot parse the request: the body is not JSON or not valid UTF-8, or a header is malformed.",
		Remedy:      "Correct the part of the request that the detail names."},
	{URI: Unauthenticated, Title: "Unauthenticated", Status: http.StatusUnauthorized,
		Explanation: "This node serves only clients that it knows, and the request does not prove that it comes from one. Nothing was written.",
		Remedy:      "Send a token in the header Authorization: Bearer TOKEN, or use a client certificate. An administrator creates them with balsa token and balsa cert client."},
	{URI: Forbidden, Title: "Forbidden", Status: http.StatusForbidden,
		Explanation: "The client lacks the right that this request needs. Each of the rights read, write and admin includes the ones before it, and the first two can be limited to prefixes. Nothing was written.",
		Remedy:      "Let an administrator change the right in the token file of each node."},
	{URI: CrossOrigin, Title: "Cross-origin request rejected", Status: http.StatusForbidden,
		Explanation: "A web page of another origin tried to write. A browser may write only from a page that this node served, or from an allowed origin.",
		Remedy:      "Add the origin of the page to --allowed-origins, or use the page at / on this node, or a client that is not a browser."},
	{URI: KeyNotFound, Title: "Key not found", Status: http.StatusNotFound,
		Explanation: "The key does not exist. A key with an empty value does exist.",
		Remedy:      "Check the key. If you have asked for a stale read, repeat it without consistency=stale."},
	{URI: MemberNotFound, Title: "Member not found", Status: http.StatusNotFound,
		Explanation: "No member of the cluster has this ID.",
		Remedy:      "See /api/members for the members. To add a new node, start it with --seed-gossip-addrs, or send its rpc_addr and instance_id."},
	{URI: EndpointNotFound, Title: "Endpoint not found", Status: http.StatusNotFound,
		Explanation: "This node has no endpoint at this path.",
		Remedy:      "See the OpenAPI document at /spec for all paths."},
	{URI: MethodNotAllowed, Title: "Method not allowed", Status: http.StatusMethodNotAllowed,
		Explanation: "The path exists, but does not support this method.",
		Remedy:      "Use one of the methods in the Allow header."},
	{URI: NotUTF8, Title: "Not valid UTF-8", Status: http.StatusNotAcceptable,
		Explanation: "The key or the value is not valid UTF-8, so JSON cannot carry it unchanged.",
		Remedy:      "Read the bytes from /api/kv/{key}."},
	{URI: RequestTimeout, Title: "Request not received in time", Status: http.StatusRequestTimeout, Temporary: true,
		Explanation: "The body did not arrive in time. Nothing was written.",
		Remedy:      "Send the request again."},
	{URI: ChangeInProgress, Title: "Change in progress", Status: http.StatusConflict, Temporary: true,
		Explanation: "Only one membership change can run at a time. Another change or a leadership transfer is in progress, or the leader was elected a moment ago. Nothing was changed.",
		Remedy:      "Try again after the time in Retry-After."},
	{URI: ConfigurationChanged, Title: "Configuration changed", Status: http.StatusConflict,
		Explanation: "The membership has changed since this request was prepared, so it was rejected.",
		Remedy:      "Get /api/members and try again."},
	{URI: NotCaughtUp, Title: "Not caught up", Status: http.StatusConflict,
		Explanation: "A node needs nearly all of the log before it can vote or lead. Nothing was changed.",
		Remedy:      "Follow its progress at /api/members, and try again when it has caught up."},
	{URI: WouldLoseQuorum, Title: "Would lose quorum", Status: http.StatusConflict,
		Explanation: "After this change, too few voters would be reachable to form a majority, and the cluster would stop. Nothing was changed.",
		Remedy:      "Restart the voters that do not respond, or remove them first."},
	{URI: TransferFailed, Title: "Leadership not transferred", Status: http.StatusConflict,
		Explanation: "The chosen node did not take over within an election timeout. The old leader continues, unless another one was elected meanwhile. No data is lost.",
		Remedy:      "See /api/members for the current leader and whether the chosen node is alive, then try again."},
	{URI: StaleRequest, Title: "Stale request", Status: http.StatusConflict,
		Explanation: "The session of the Idempotency-Key has already received a request with a higher number. This copy wrote nothing. The result of an earlier copy is no longer known.",
		Remedy:      "Increase the number with each request, and send one request at a time in each session."},
	{URI: SessionNotFound, Title: "Session not found", Status: http.StatusGone,
		Explanation: "The session has expired, was closed, or never existed. This copy of the request wrote nothing. If it is the session of the Idempotency-Key, the result of an earlier copy is no longer known. " +
			"If it is the session to which a key should belong, the field owner is true.",
		Remedy: "Open a new session with POST /api/sessions. If an earlier copy got no response, read the key first: the write may have happened."},
	{URI: Compacted, Title: "Changes no longer available", Status: http.StatusGone,
		Explanation: "The watch continues from a revision after which this node no longer has all changes. It keeps recent ones in memory, up to --watch-history, and those since its last restart.",
		Remedy:      "Watch from the same revision on the other nodes. If they have no older changes either, read the keys again and watch from the revision of that read."},
	{URI: RevisionLost, Title: "Revision lost", Status: http.StatusGone,
		Explanation: "The write with the revision in min_revision was lost, because the cluster was recovered after the loss of a majority, or restored from a backup.",
		Remedy:      "Read without min_revision, and write again what is missing."},
	{URI: PreconditionFailed, Title: "Precondition failed", Status: http.StatusPreconditionFailed,
		Explanation: "The key does not have the revision that If-Match, If-None-Match or a transaction requires. Nothing was written.",
		Remedy:      "Read the key, and send the request again with its current revision if you still want the change."},
	{URI: TooLarge, Title: "Too large", Status: http.StatusRequestEntityTooLarge,
		Explanation: "The key, the value or the body exceeds the limit in the detail. Nothing was written.",
		Remedy:      "Send less. The flag --max-value-size sets the limit for values."},
	{URI: UnsupportedMediaType, Title: "Unsupported media type", Status: http.StatusUnsupportedMediaType,
		Explanation: "The body must be JSON, unless it is a raw value. No body may be compressed.",
		Remedy:      "Send Content-Type: application/json, or none, and no Content-Encoding."},
	{URI: HostNotAllowed, Title: "Host not allowed", Status: http.StatusMisdirectedRequest,
		Explanation: "A request named a host that this node does not know. DNS rebinding attacks look like this.",
		Remedy:      "Use localhost or an IP address, or add the name to --allowed-hosts."},
	{URI: OtherCluster, Title: "Other cluster", Status: http.StatusMisdirectedRequest,
		Explanation: "The request is meant for a different cluster from this node's. The address is wrong, or the cluster was created anew, restored from a backup or recovered. Nothing was written.",
		Remedy:      "Check the addresses. If the cluster was replaced, discard all revisions, sessions and locks of the old one, and read the keys again."},
	{URI: InvalidRequest, Title: "Invalid request", Status: http.StatusUnprocessableEntity,
		Explanation: "The request is well formed but not valid: a field or a parameter is missing, unknown, given twice or has an invalid value, or the key is empty. Nothing was written.",
		Remedy:      "Correct what the detail names. For conditional writes, use PUT or DELETE on /api/kv/{key} with If-Match or If-None-Match."},
	{URI: InvalidChange, Title: "Invalid change", Status: http.StatusUnprocessableEntity,
		Explanation: "This change is never possible; the detail gives the reason. Nothing was changed.",
		Remedy:      "See /api/members for the current members, and ask for another change."},
	{URI: IdempotencyKeyReused, Title: "Idempotency key reused", Status: http.StatusUnprocessableEntity,
		Explanation: "The last request with this Idempotency-Key was different: another key, value, method or condition. Nothing was written.",
		Remedy:      "Use the next number for each new request of a session."},
	{URI: Busy, Title: "Busy", Status: http.StatusTooManyRequests, Temporary: true,
		Explanation: "More requests are waiting than the node accepts, or too many watches, backups or sessions are open. Nothing was written.",
		Remedy: "Try again after the time in Retry-After. If too many keys and sessions have a ttl, " +
			"a retry succeeds only after some have expired or were deleted: follow the advice in the field detail."},
	{URI: Internal, Title: "Internal error", Status: http.StatusInternalServerError, Effect: UnknownEffect,
		Explanation: "The program has a defect, or a disk has failed. A write may or may not have happened.",
		Remedy:      "See the log of the node for the cause. Read the key before you write again."},
	{URI: UnsupportedCommand, Title: "Unsupported command", Status: http.StatusNotImplemented,
		Explanation: "This kind of write is not enabled yet, because a member is down or runs an older version. " +
			"Nothing was written.",
		Remedy: "Start, upgrade or remove the member that the field detail names."},
	{URI: NoLeader, Title: "No leader", Status: http.StatusServiceUnavailable, Temporary: true,
		Explanation: "The node knows no leader, or the leader changed before it accepted the request. Nothing was written, and nothing will be.",
		Remedy:      "Try again after the time in Retry-After: an election takes less than a second. If there is still no leader, see /api/cluster for the voters that are missing."},
	{URI: NoQuorum, Title: "No quorum", Status: http.StatusServiceUnavailable, Temporary: true,
		Explanation: "No leader could confirm the read with a majority of the voters in time.",
		Remedy: "Check that most of the voters are running and reach each other. " +
			"A read with consistency=stale still works, but may be out of date."},
	{URI: NotAMember, Title: "Not a member", Status: http.StatusServiceUnavailable, Temporary: true,
		Explanation: "This node does not belong to a cluster yet, or was removed from it; the detail gives the reason. Nothing was written.",
		Remedy:      "Send the request to another node."},
	{URI: RevisionNotReached, Title: "Revision not reached", Status: http.StatusServiceUnavailable, Temporary: true,
		Explanation: "The state of this node did not reach the requested revision in time. The node is behind or disconnected, or there is no such revision yet.",
		Remedy:      "Try again, or ask another node."},
	{URI: NotReady, Title: "Not ready", Status: http.StatusServiceUnavailable, Temporary: true,
		Explanation: "The node runs, but cannot serve requests yet; the detail gives the reason.",
		Remedy:      "Send requests to other nodes until /readyz responds with 200."},
	{URI: Stopping, Title: "Stopping", Status: http.StatusServiceUnavailable, Temporary: true,
		Explanation: "The node is shutting down. Nothing was written.",
		Remedy:      "Send the request to another node."},
	{URI: OutcomeUnknown, Title: "Outcome unknown", Status: http.StatusGatewayTimeout, Effect: UnknownEffect,
		Explanation: "The node did not learn in time whether the write happened. It may have happened, may still happen, or may never happen. This is not the same as failed.",
		Remedy:      "Before you try again, read the key, or /api/members after a membership change. To make retries safe, write in a session and repeat the request with the same Idempotency-Key."},
	{URI: InsufficientStorage, Title: "Insufficient storage", Status: http.StatusInsufficientStorage,
		Explanation: "Too few voters have room for more data, because their disks are nearly full or their stores have reached --storage-quota. This request wrote nothing. Reads and deletions still work.",
		Remedy:      "Delete keys, or free space on the disks. Run balsa status to see which nodes are full. Writes work again a few seconds later."},
}

// LookupProblem returns the type with that URI.
func LookupProblem(uri string) (ProblemType, bool) {
	for _, t := range ProblemTypes {
		if t.URI == uri {
			return t, true
		}
	}
	return ProblemType{}, false
}
