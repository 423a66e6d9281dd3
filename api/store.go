package api

import (
	"context"
	"time"

	"balsa/api/wire"
	"balsa/kv"
	"balsa/kv/changes"
)

// Store is the part of the replicated store that this package uses; [*kv.Store]
// implements it. The caller may reuse the key and value slices as soon as a method
// returns: the store copies what it keeps.
type Store interface {
	// Write sets or deletes a key, or carries out a transaction.
	Write(ctx context.Context, w kv.Write) (kv.Result, error)
	// OpenSession opens a session and returns its number. CloseSession closes a
	// session, if it exists.
	OpenSession(ctx context.Context) (uint64, error)
	CloseSession(ctx context.Context, session uint64) error
	// OpenExpiringSession opens a session that keys can belong to. It ends, and they are
	// deleted, when it has not been used for its lifetime. RenewSession counts as use.
	OpenExpiringSession(ctx context.Context, lifetime time.Duration) (uint64, error)
	RenewSession(ctx context.Context, session uint64) error
	// OpenSessionFor opens a session that records its client, with a lifetime unless that
	// is zero. SessionOwner returns the client or the key that a session belongs to.
	OpenSessionFor(ctx context.Context, client string, lifetime time.Duration) (uint64, error)
	SessionOwner(ctx context.Context, session uint64) (owner kv.SessionOwner, exists bool, err error)
	// Session describes an open session.
	Session(ctx context.Context, session uint64) (kv.SessionInfo, error)
	// Get reads the local state, which may lag behind, and reports whether the key
	// exists.
	Get(key []byte) (kv.Item, bool, error)
	// GetMinRevision is like Get, but first waits until the local state contains the
	// write with that revision.
	GetMinRevision(ctx context.Context, key []byte, revision uint64) (kv.Item, bool, error)
	// LinearizableGet reads a state that contains every write that any node
	// acknowledged before the call.
	LinearizableGet(ctx context.Context, key []byte) (kv.Item, bool, error)
	// ReadBarrier returns when the local state contains every write that any node
	// acknowledged before the call. After that, the given number of calls of Get are
	// linearizable.
	ReadBarrier(ctx context.Context, reads int) error
	// WriteAll executes up to kv.MaxBatch independent writes.
	WriteAll(ctx context.Context, writes []kv.Write) []kv.WriteOutcome
	// List returns a page of keys.
	List(ctx context.Context, q kv.Query) (*kv.Page, error)
	// Watch returns a watcher for the changes after a revision, as soon as this node has
	// reached it. The caller must close the watcher.
	Watch(ctx context.Context, after uint64, selection changes.Selection) (*changes.Watcher, error)
	// Applied returns the revision that this node has reached.
	Applied() uint64
	// Accepts reports whether a write of the given size would be accepted now, and not
	// fail with raft.ErrBusy.
	Accepts(bytes int) bool
	// Backup takes a snapshot that contains every write that any node acknowledged before
	// the call. program is the version of the program.
	Backup(ctx context.Context, program string) (*kv.Backup, error)
	// StaleBackup is like Backup, but takes the local state, which may lag behind.
	StaleBackup(program string) (*kv.Backup, error)
}

var _ Store = (*kv.Store)(nil)

// Cluster reports the state of the cluster and changes its membership. It hides Raft
// and gossip from this package.
//
// SetMember, RemoveMember and TransferLeadership work on every node: they forward the
// request to the leader. If they fail, the error is one of these, possibly wrapped:
//
//   - a [*wire.Problem] of a type named below, whose detail gives the reason and a
//     remedy; it may come unchanged from another node
//   - an error of the layers below that [ProblemOf] translates
//   - the error of a context, which means that the outcome is unknown
//
// Any other error is reported as an internal one.
//
// All three can fail with
//
//   - wire.ChangeInProgress: another change or a leadership transfer is in progress, or
//     the leader was elected a moment ago; retry soon
//   - wire.NotAMember: this node does not belong to a cluster yet, or was removed from
//     it
//   - wire.OutcomeUnknown: the change is in the log, but the time was up or the leader
//     lost its leadership before the change was committed
type Cluster interface {
	// Status describes the cluster as this node sees it. Lists may be nil. It works
	// without a cluster and without a leader, and fails with node.ErrStopped once the
	// node has stopped.
	Status(ctx context.Context) (wire.ClusterStatus, error)
	// View describes the whole cluster for operators, from the reports of all nodes that
	// respond. No list in it is nil. Like Status, it always works until the node has
	// stopped, and it takes at most a few seconds.
	View(ctx context.Context) (wire.Overview, error)
	// Ready returns nil if this node can serve linearizable reads and its log is
	// complete. Otherwise the error describes what the node is waiting for.
	Ready(ctx context.Context) error

	// Init makes one attempt to create a cluster with these first voters, and limits its own time. It fails with
	// wire.NotReady if a node cannot be reached, and with wire.InvalidChange if one refuses.
	Init(ctx context.Context, ids []uint64) (wire.InitResult, error)

	// SetMember adds a node to the cluster, or promotes or demotes a member; see
	// [wire.MemberRequest]. A new node always starts as a learner. Its address and the
	// ID of its data directory come from gossip, unless the request contains them.
	//
	// SetMember returns when the change is committed. It does not wait until a new
	// voter has caught up: then Done is false, the node is still a learner, and the
	// message describes the next step.
	//
	// It also fails with
	//
	//   - wire.MemberNotFound: the request is only for existing members and the node is
	//     not one, or gossip does not see the node alive and the request lacks its
	//     address or data directory
	//   - wire.InvalidChange: the change can never be made. For example, the node was
	//     removed with this data directory or is a member with another one, the last
	//     voter would lose its vote, or nothing would change
	//   - wire.ConfigurationChanged: another client changed the membership in the
	//     meantime
	//   - wire.NotCaughtUp, wire.WouldLoseQuorum: the change is not possible now
	SetMember(ctx context.Context, request wire.MemberRequest) (wire.MemberResult, error)
	// RemoveMember removes a member permanently and returns when the removal is
	// committed; Done is always true. A leader transfers leadership first. If this node
	// removes itself, it then stops serving requests and exits. A learner that is waiting
	// for a vote takes that of a running voter; until it is ready, the error is
	// wire.ChangeInProgress.
	//
	// It also fails with wire.MemberNotFound, wire.InvalidChange (the last voter cannot
	// be removed), wire.ConfigurationChanged, wire.WouldLoseQuorum, and
	// wire.TransferFailed if no other node takes over the leadership.
	RemoveMember(ctx context.Context, id uint64) (wire.MemberResult, error)
	// TransferLeadership makes the given voter the leader, or the most up-to-date one
	// if to is 0. It returns the new leader.
	//
	// It also fails with wire.MemberNotFound, wire.InvalidChange (the target is a
	// learner or already leads, or there is no other voter), wire.NotCaughtUp and
	// wire.TransferFailed.
	TransferLeadership(ctx context.Context, to uint64) (leader uint64, err error)
}
