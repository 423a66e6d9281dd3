// Package view describes a cluster at one moment, and draws it. It is public because users reach its types
// through wire.Overview.
//
// The same picture serves a student, who moves a simulated cluster step by step, and an
// operator, who watches a live one. Both get a [View] as JSON. JavaScript modules (see
// [Files]) turn it into SVG. They do not know where a View comes from: a field that its
// source cannot fill is omitted, and not drawn.
//
// # The diagram
//
// Each server has a lane with its past on the left and its log on the right. Four rules
// have no exception:
//
//   - Colour is the term, and a number repeats it. Yellow means "just changed" or "look
//     here". Red means a violated guarantee or an outage.
//   - More solid is safer. An entry is dashed in memory, outlined on disk, filled when its
//     server knows that it is committed, and underlined when it is applied. A learner is
//     dotted, a candidate dashed, a follower outlined, a leader filled.
//   - Solid lines show a server's own state; dots show what the leader knows of it, and a
//     triangle points to the entry that the leader sends next.
//   - What only an observer of all servers can know is drawn outside the lanes.
//
// Files: view.go (the JSON types), diagram.js (the renderer: lanes and messages in flight),
// past.js (the left side), log.js (the right side), labels.js (places labels), svg.js (helpers),
// diagram.css (colours for light and dark screens), draw.go (embeds these files).
package view

// View is a cluster at one moment.
type View struct {
	// Live reports whether the cluster is a real one. Times are then in milliseconds since
	// 1970. Otherwise, they are numbers of steps.
	Live bool `json:"live,omitempty"`
	// Time is the moment, and Start the beginning of the past that the view contains.
	Time  int64 `json:"time"`
	Start int64 `json:"start"`
	// Step describes the last step. Only a simulation has one.
	Step *Step `json:"step,omitempty"`
	// Servers are in ascending order of ID.
	Servers []Server `json:"servers"`
	// Messages are those in flight, and those that arrived or were lost since Start.
	Messages []Message `json:"messages,omitempty"`
	// Requests are the clients' requests that were open at any time since Start.
	Requests []Request `json:"requests,omitempty"`
	// Committed is the last entry that is known to be committed: some server's commitIndex
	// has reached it. Later entries may be committed too. Only a simulation has one.
	Committed uint64 `json:"committed,omitempty"`
	// Cut lists the links that carry no messages.
	Cut []Link `json:"cut,omitempty"`
	// Writes are the completed writes per second, at equal distances from Start to Time.
	// A negative number means unknown.
	Writes []float64 `json:"writes,omitempty"`
}

// Step is one action on a simulated cluster, with everything that the servers did in
// response.
type Step struct {
	// Action is the line of the scenario. Lines that only prepare it, such as "next", precede
	// it.
	Action string `json:"action"`
	// Heading is the most important result, in one sentence.
	Heading string `json:"heading"`
	// Cause is the step that caused this one: it sent the message that arrived now. It is
	// zero if the action came from outside, such as a crash.
	Cause int64 `json:"cause,omitempty"`
	// Major reports whether a server became leader or committed an entry.
	Major bool `json:"major,omitempty"`
}

// The values of Server.Member.
const (
	Voter   = "voter"
	Learner = "learner"
)

// Server is one server. All of its fields, except Peers, are about itself.
type Server struct {
	ID uint64 `json:"id"`
	// Up is false for a server that is down or does not answer. The rest is then the last
	// that is known.
	Up bool `json:"up"`
	// Role is follower, pre-candidate, candidate or leader.
	Role   string `json:"role,omitempty"`
	Term   uint64 `json:"term"`
	Leader uint64 `json:"leader,omitempty"`
	// Member is voter or learner, or empty for a server outside the configuration.
	Member string `json:"member,omitempty"`

	// The log contains the entries from First to Last. Entries up to Durable are on disk,
	// those up to Commit are known to be committed, and those up to Applied are applied.
	First   uint64 `json:"first,omitempty"`
	Last    uint64 `json:"last,omitempty"`
	Durable uint64 `json:"durable,omitempty"`
	Commit  uint64 `json:"commit,omitempty"`
	Applied uint64 `json:"applied,omitempty"`
	// Entries are the last entries of the log, one by one. Terms describes a long log
	// instead: the terms of its last entries, in runs.
	Entries []Entry `json:"entries,omitempty"`
	Terms   []Run   `json:"terms,omitempty"`
	// Peers is a leader's knowledge of the other members.
	Peers []Peer `json:"peers,omitempty"`
	// Votes are the answers to a candidate or pre-candidate, its own vote included.
	Votes []Vote `json:"votes,omitempty"`

	// Past lists the changes of Up, Role, Term and Member since View.Start, oldest first.
	// The first period began at View.Start or earlier.
	Past []Period `json:"past,omitempty"`
	// Marks are important moments since View.Start.
	Marks []Mark `json:"marks,omitempty"`

	// Status and Detail describe a server of a live cluster in a few words each, such as
	// "up to date" and "last contact 20 ms ago".
	Status string `json:"status,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Bad reports whether Status is a reason to act.
	Bad bool `json:"bad,omitempty"`
	// Percent is the progress of a server that is receiving a snapshot or its log.
	Percent *int `json:"percent,omitempty"`
	// AgeMS is the age of second-hand information about this server, in milliseconds.
	AgeMS int64 `json:"age_ms,omitempty"`
}

// Entry is one entry of a log.
type Entry struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Text is the command, "no-op", "start" for the entry that bootstraps the cluster, or
	// the voters of a new configuration.
	Text string `json:"text"`
	// Changed reports whether the last step changed this entry.
	Changed bool `json:"changed,omitempty"`
}

// Run is a part of a log whose entries have the same term.
type Run struct {
	Term  uint64 `json:"term"`
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// Peer is what a leader knows of another member.
type Peer struct {
	ID    uint64 `json:"id"`
	Match uint64 `json:"match"`
	Next  uint64 `json:"next,omitempty"`
}

// Vote is an answer to a vote request.
type Vote struct {
	From    uint64 `json:"from"`
	Granted bool   `json:"granted"`
}

// Period is a time in which the role of a server did not change. It lasts until the next
// one begins.
type Period struct {
	Since  int64  `json:"since"`
	Up     bool   `json:"up"`
	Role   string `json:"role,omitempty"`
	Term   uint64 `json:"term"`
	Member string `json:"member,omitempty"`
}

// Mark is an important moment in the past of a server.
type Mark struct {
	Time int64  `json:"time"`
	Text string `json:"text,omitempty"`
}

// Message is a message between two servers, or from a server to its own disk.
type Message struct {
	ID   int    `json:"id"`
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	Term uint64 `json:"term"`
	// Text describes the message in one or two words, such as "entry 3" or "vote?".
	Text string `json:"text"`
	// Fields has its kind and its fields, if it is in flight or has just arrived.
	Fields string `json:"fields,omitempty"`
	Sent   int64  `json:"sent"`
	// Arrived is when it arrived, or when it was lost. It is zero while the message is in
	// flight.
	Arrived int64 `json:"arrived,omitempty"`
	Lost    bool  `json:"lost,omitempty"`
	// Action is the line of a scenario that delivers a message in flight.
	Action string `json:"action,omitempty"`
}

// The values of Request.Outcome.
const (
	Waiting = "waiting"
	Done    = "done"
	Failed  = "failed"
	Unknown = "unknown" // the response was lost, or the server that would have sent it is gone
)

// Request is the request of a client.
type Request struct {
	Text string `json:"text"`
	// Began is when it was sent, and Ended when it was answered.
	Began   int64  `json:"began"`
	Ended   int64  `json:"ended,omitempty"`
	Outcome string `json:"outcome"`
	// Result is the answer to a read.
	Result string `json:"result,omitempty"`
}

// Link is a connection in one direction.
type Link struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}
