package history

// History is a recording of operations and events.
type History struct {
	Model Model
	// Initial is the value that each key has at the start. Nil means that no key exists.
	Initial    *Text
	Operations []Operation
	Events     []Event

	fileTimes
	// assumption says how an ambiguous file was read, in case that explains a contradiction.
	assumption string
}

// Model selects how a history is checked. It depends on the objects that the store offers,
// and on what it returns about them.
type Model string

const (
	// Revisions is for stores like balsa, where each write gives the key a new revision
	// and comparisons refer to revisions. If writes succeeded and no operation has a
	// revision, the history is checked like one of the model Values.
	Revisions Model = ""
	// Values is for stores without revisions. Comparisons refer to values.
	Values Model = "values"
	// Counters is for numbers that begin with 0.
	Counters Model = "counters"
	// Sets is for sets to which elements are added.
	Sets Model = "sets"
	// Lists is for lists to which elements are appended.
	Lists Model = "lists"
	// Locks is for locks that one client can hold at a time. If they have fencing tokens,
	// each is higher than the previous one.
	Locks Model = "locks"
	// Transactions is for transactions that read, write and append to several keys.
	Transactions Model = "transactions"
	// Bank is for transactions that transfer amounts between accounts, or read them. The
	// first read shows the initial balances.
	Bank Model = "bank"
)

// Operation is one request of one client.
type Operation struct {
	// Client is the number of the client, from 0. A client has one request at a time.
	Client int `json:"client"`
	// ClientName is shown instead of the number, unless it is empty.
	ClientName string `json:"client_name,omitempty"`
	// Node is the ID of the node that received the request, or 0 if it is not known.
	Node uint64 `json:"node,omitempty"`
	// NodeName is the name of the node that answered. It is shown instead of the ID, unless it
	// is empty.
	NodeName string `json:"node_name,omitempty"`
	// Call and Return are the times when the request began and ended, in nanoseconds
	// since the start of the recording. Return is 0 if there was no response, which is
	// valid only for an unknown outcome.
	Call   int64  `json:"call"`
	Return int64  `json:"return,omitempty"`
	Input  Input  `json:"input"`
	Output Output `json:"output"`
}

// Kind is the kind of a request.
type Kind string

// The kinds of operations.
const (
	Get              Kind = "get"
	StaleGet         Kind = "stale-get"
	Put              Kind = "put"
	Delete           Kind = "delete"
	CompareAndSet    Kind = "compare-and-set"
	CompareAndDelete Kind = "compare-and-delete"
	// Create is a put that conflicts if the key exists. It belongs to the model Values.
	// With Revisions, use a CompareAndSet that expects 0.
	Create Kind = "create"

	Add         Kind = "add"     // adds a number to a counter, or an element to a set
	AppendValue Kind = "append"  // adds an element to a list, or a text to a value in the model Values
	Acquire     Kind = "acquire" // takes a lock
	Release     Kind = "release" // releases a lock
	Transaction Kind = "txn"     // executes steps at once, see Steps
)

// Input is a request.
type Input struct {
	Kind Kind `json:"kind"`
	Key  Text `json:"key"`
	// Value is the value that Put, Create and CompareAndSet write, and that Add and Append
	// add.
	Value Text `json:"value,omitempty"`
	// Steps are the steps of a Transaction, each of them a list: [function, key, value].
	// Functions are "read", "write" and "append", and "read" and "add" in a Bank.
	Steps List `json:"steps,omitempty"`
	// Expected is the revision that CompareAndSet and CompareAndDelete expect, 0 if the
	// key must not exist. It belongs to the model Revisions.
	Expected uint64 `json:"expected,omitempty"`
	// From is the value that they expect in the model Values.
	From Text `json:"from,omitempty"`
	// MinRevision is the lowest revision that must have been applied to the state that
	// a StaleGet reads. 0 accepts any state.
	MinRevision uint64 `json:"min_revision,omitempty"`
}

// Outcome is how a request ended.
type Outcome string

// The outcomes.
const (
	OK       Outcome = "ok"
	Conflict Outcome = "conflict" // a comparison failed; nothing was changed
	Failed   Outcome = "failed"   // certainly had no effect, and never will
	Unknown  Outcome = "unknown"  // may have taken effect, may do so later, or never
)

// Output is the response to a request.
type Output struct {
	Outcome Outcome `json:"outcome"`
	// Found reports whether a read or a deletion found the key.
	Found bool `json:"found,omitempty"`
	// Value is the value that a read returned.
	Value Text `json:"value,omitempty"`
	// Values are the elements of the set or list that a read returned, or the result of
	// each step of a transaction. The result of a read is a text, a list, or null if the
	// key does not exist. Other steps return null.
	Values List `json:"values,omitempty"`
	// Revision is the new revision after a successful write, the revision of the value
	// for a read, and the actual revision of the key for a conflict. 0 means that the
	// key does not exist. A read or deletion that finds no key may have the store's
	// current revision, or none. For a lock, it is the fencing token.
	Revision uint64 `json:"revision,omitempty"`
	// Applied is the revision up to which the state that served a read had applied all
	// writes. It is 0 if it was not reported or not recorded.
	Applied uint64 `json:"applied,omitempty"`
}

// Event is anything else that may explain the responses: a server was killed, or a
// leader was elected.
type Event struct {
	// Source is the server or test that the event belongs to. Events with the same
	// source share a row of the timeline.
	Source string `json:"source"`
	// Start and End are in nanoseconds since the start of the recording. They are equal
	// if the event has no duration.
	Start int64  `json:"start"`
	End   int64  `json:"end"`
	Text  string `json:"text"`
}
