package gossip

import (
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// delegate implements memberlist's callbacks. memberlist calls most of them while it
// holds its own lock. So they must not call memberlist, block, or keep a pointer that
// they receive: each copies the data that it needs into the view and returns.
type delegate struct {
	view *view
}

var (
	_ memberlist.Delegate      = delegate{}
	_ memberlist.EventDelegate = delegate{}
	_ memberlist.AliveDelegate = delegate{}
	_ memberlist.PingDelegate  = delegate{}
)

// NodeMeta returns the data that this node announces. It always fits into memberlist's
// limit of 512 bytes, because Start checks the length of the addresses.
func (d delegate) NodeMeta(int) []byte { return d.view.encodeOwn() }

// NotifyAlive decides whether a node that announces itself is admitted. memberlist's
// MergeDelegate could reject a node only during a push/pull exchange; its next packet
// would still be accepted.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	return d.view.admit(n.Name, n.Address(), n.Meta)
}

// NotifyJoin reports a node that is new or has returned.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.view.recordAlive(n.Name, n.Address(), n.Meta) }

// NotifyUpdate reports that a node has changed the data that it announces.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.view.recordAlive(n.Name, n.Address(), n.Meta) }

// NotifyLeave reports a node that died or left. The node's State field does not tell
// which, because memberlist never sets it.
func (d delegate) NotifyLeave(n *memberlist.Node) { d.view.recordGone(n.Name) }

// AckPayload reports a probe from another node. It adds nothing to the answer.
func (d delegate) AckPayload() []byte {
	d.view.recordProbe()
	return nil
}

// NotifyPingComplete reports that another node has answered a probe.
func (d delegate) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) { d.view.recordProbe() }

// LocalState returns the data that is added to a push/pull exchange. The seniority must come first: see seeds.go.
func (d delegate) LocalState(bool) []byte {
	return encodeLeaves(slices.Concat([]string{d.view.encodeSeniority()}, d.view.encodeLogs(), d.view.leaves()))
}

// MergeRemoteState receives the LocalState of another node. Undecodable data is
// ignored: NotifyAlive reports nodes of other versions.
func (d delegate) MergeRemoteState(b []byte, _ bool) {
	if runs, err := decodeLeaves(b); err == nil {
		d.view.applyLeaves(runs)
		d.view.applySeniority(runs)
	}
}

// NotifyMsg does nothing: this package sends no messages of its own.
func (d delegate) NotifyMsg([]byte) {}

// GetBroadcasts returns nothing, for the same reason.
func (d delegate) GetBroadcasts(int, int) [][]byte { return nil }
