package sim

import (
	"math"

	"balsa/raft"
)

// Operation is an operation as its client saw it. The history of a run is plain data;
// package linearizability_test/internal/algorithm checks whether it is linearizable.
type Operation struct {
	// Client is the number of the client. A client has one request in flight; if it gives
	// up on a write, the outcome is unknown. Client 0 is the simulation itself, which has
	// many requests in flight when it checks that the cluster has recovered.
	Client int
	Kind   OperationKind
	// Node is the node to which the last attempt was sent.
	Node int
	Key  string
	// Value is the value that was written, or that a read found or a deletion removed. It
	// is empty if the key had no value. No two operations write the same value, and none
	// writes an empty one.
	Value string
	// Expected is the revision that the key must have for a compare operation to change
	// it, 0 for no value.
	Expected raft.Index
	// Revision is the revision of a successful write, or the one that the key had when it
	// was read or a comparison failed; 0 if it had no value. The revisions of a key
	// increase.
	Revision raft.Index
	// Call is the time of the first attempt. Return is the time of the response, or
	// Never.
	Call, Return Time
	Outcome      Outcome
}

// OperationKind is the kind of an operation.
type OperationKind uint8

// The operations of clients. The compare operations change a key only if it still has the
// revision at which the client last saw it.
const (
	Put OperationKind = iota
	Get
	Delete
	CompareAndSet
	CompareAndDelete
	operationKinds
)

func (k OperationKind) String() string {
	return [...]string{"put", "get", "delete", "compare-and-set", "compare-and-delete"}[k]
}

func (k OperationKind) deletes() bool { return k == Delete || k == CompareAndDelete }

func (k OperationKind) compares() bool { return k == CompareAndSet || k == CompareAndDelete }

// Outcome is the client's knowledge of the result of its operation.
type Outcome uint8

const (
	// Unknown means that a write may have taken effect, or may take effect at
	// any later time, or never.
	Unknown Outcome = iota
	// Done means that the operation took effect between Call and Return.
	Done
	// Failed means that the operation had no effect and never will.
	Failed
	// Conflict means that a comparison failed between Call and Return.
	Conflict
	outcomes
)

func (o Outcome) String() string { return [...]string{"unknown", "done", "failed", "conflict"}[o] }

// never is the Return of an operation without a response.
const never Time = math.MaxInt64
