package client

import (
	"context"
	"net/http"
	"strconv"

	"balsa/api/wire"
)

// Members returns the members and pending changes as one node sees them. Only the
// leader knows how far each member has caught up and what will happen to it: to get
// this, use a client that has only the address of the leader.
func (c *Client) Members(ctx context.Context) (wire.Membership, error) {
	r := request{method: http.MethodGet, path: "/api/members", alwaysSucceeds: true}
	return requestJSON(ctx, c, r, func(members wire.Membership) bool { return members.NodeID != 0 })
}

// Init creates a cluster whose first voters have the given IDs. It waits for nodes that are still starting, until
// the timeout. If one of them was restored or recovered, the cluster begins with its data. Call it only on request:
// nodes that have lost their data would become a new, empty cluster.
//
// It is safe to repeat: it then completes the same cluster, or reports that it exists. It fails with ErrRejected
// if a node or one of its seeds belongs to another cluster.
func (c *Client) Init(ctx context.Context, ids ...uint64) (wire.InitResult, error) {
	// As with a read, a lost response does not matter, and must not hide the reason that a node has given.
	r := request{method: http.MethodPost, path: "/api/init"}
	r.staysAtNode = true // another node would answer that the cluster exists
	r = r.withJSON(wire.InitRequest{IDs: ids})
	return requestJSON(ctx, c, r, func(result wire.InitResult) bool { return result.ClusterID != "" })
}

// AddMember adds a node as a learner, which the cluster may promote automatically. If
// voter is true, the node becomes a voter as soon as it has caught up, even if it is
// already a learner. [wire.MemberResult.Done] reports whether it is a voter yet.
//
// The rpcAddr and the instanceID, which is the ID of the data directory, may be empty
// if gossip sees the node. If it does not, AddMember fails with ErrMemberNotFound. It
// fails with ErrRejected if the node is already a member, or was removed with this data
// directory.
func (c *Client) AddMember(ctx context.Context, id uint64, voter bool, rpcAddr, instanceID string) (wire.MemberResult, error) {
	r := wire.MemberRequest{ID: id, RPCAddr: rpcAddr, InstanceID: instanceID}
	if voter {
		r.Voter = &voter
	}
	return c.setMember(ctx, r)
}

// Promote makes a learner a voter as soon as it has caught up; [wire.MemberResult.Done]
// reports whether it is a voter yet. It fails with ErrMemberNotFound if the node is not
// a member, with ErrRejected if it is already a voter, or with ErrChangeRejected.
func (c *Client) Promote(ctx context.Context, id uint64) (wire.MemberResult, error) {
	return c.setMember(ctx, wire.MemberRequest{ID: id, Voter: new(true), Existing: true})
}

// Demote makes a member a learner until it is promoted explicitly. It fails with
// ErrMemberNotFound if the node is not a member, with ErrRejected if nothing would
// change or no voter would remain, or with ErrChangeRejected.
func (c *Client) Demote(ctx context.Context, id uint64) (wire.MemberResult, error) {
	return c.setMember(ctx, wire.MemberRequest{ID: id, Voter: new(false), Existing: true})
}

func (c *Client) setMember(ctx context.Context, member wire.MemberRequest) (wire.MemberResult, error) {
	return c.changeMember(ctx, request{method: http.MethodPost, path: "/api/members"}.withJSON(member))
}

// RemoveMember removes a member permanently: the node cannot rejoin with its current
// data directory. A node that removes itself exits. RemoveMember fails with
// ErrMemberNotFound if the node is not a member, with ErrRejected if it is the last
// voter, or with ErrChangeRejected.
//
// A new node that is waiting for a vote takes that of a running voter in the same change. It
// is usually ready ten seconds after its start. If the timeout ends before that, RemoveMember
// fails with ErrUnavailable, and can be repeated.
func (c *Client) RemoveMember(ctx context.Context, id uint64) (wire.MemberResult, error) {
	return c.changeMember(ctx, request{method: http.MethodDelete, path: "/api/members/" + strconv.FormatUint(id, 10)})
}

func (c *Client) changeMember(ctx context.Context, r request) (wire.MemberResult, error) {
	r.writes = true
	return requestJSON(ctx, c, r, func(result wire.MemberResult) bool { return result.ID != 0 })
}

// TransferLeadership makes the given voter the leader, or the most up-to-date one if to
// is 0, and returns the new leader. It fails with ErrMemberNotFound if the target is
// not a member, with ErrRejected if it cannot lead or already leads, and with
// ErrChangeRejected if it did not take over in time.
func (c *Client) TransferLeadership(ctx context.Context, to uint64) (leader uint64, err error) {
	r := request{method: http.MethodPost, path: "/api/leader", writes: true}.withJSON(wire.TransferRequest{To: to})
	result, err := requestJSON(ctx, c, r, func(result wire.TransferResult) bool { return result.LeaderID != 0 })
	return result.LeaderID, err
}
