package rpc

import (
	"context"
	"fmt"
	netrpc "net/rpc"
	"strings"

	"balsa/raft"
	"balsa/raft/node"
)

// Questions are addressed to whichever node listens at an address. They are the only
// calls that work if one of the two nodes has no cluster yet; if both have one, it must
// be the same. The question for a report is different: only members of a cluster may ask
// it, and only each other and nodes without a cluster. Each question uses a connection of
// its own.
//
// Errors wrap [node.ErrStopped], a [*Refusal] if a node rejected the connection (with
// [SelfConnection] if it is this node), or the reason why no node could be reached.

// Admission tells a node whether it belongs to the cluster of the node that it asked.
type Admission struct {
	Status AdmissionStatus
	// Message tells an operator why the node is not a member. It is truncated to 512
	// bytes on the wire.
	Message string
}

// AdmissionStatus is the role of a node in the committed configuration. The numbers are
// part of the wire format.
type AdmissionStatus uint8

const (
	// AdmissionUnknown: the node that answers is not running as a member yet.
	AdmissionUnknown AdmissionStatus = 0
	// AdmissionPending: the node is not a member, but may become one.
	AdmissionPending AdmissionStatus = 1
	AdmissionLearner AdmissionStatus = 2
	AdmissionVoter   AdmissionStatus = 3
	// AdmissionRemoved: the node was removed and cannot return with this data
	// directory.
	AdmissionRemoved AdmissionStatus = 4
)

// AskAdmission asks the node at an address whether this node belongs to its cluster.
// The Identity is that of the node that answered.
func (t *Transport) AskAdmission(ctx context.Context, addr string) (Admission, Identity, error) {
	var a Admission
	peer, err := t.ask(ctx, classQuestion, raft.None, []string{addr}, methodAdmission, &struct{}{}, &a)
	return a, peer, err
}

// AskBootstrap passes a question to [Handler].Bootstrap of the node with an ID, at the first of the addresses
// at which it answers. The host defines the encoding. The Identity is that of the node that answered.
func (t *Transport) AskBootstrap(
	ctx context.Context, id raft.NodeID, addrs []string, question []byte,
) (answer []byte, peer Identity, err error) {
	peer, err = t.ask(ctx, classQuestion, id, addrs, methodBootstrap, &question, &answer)
	return answer, peer, err
}

// AskReport asks another member of the cluster, or a node that wants to become one, for a
// report about its state. The host defines the encoding of the report. If there are no
// addresses, AskReport uses those of the [Resolver].
func (t *Transport) AskReport(ctx context.Context, id raft.NodeID, addrs ...string) (report []byte, err error) {
	if len(addrs) == 0 {
		addrs = t.config.Resolver(id)
	}
	if len(addrs) == 0 {
		return nil, unknownAddress(id)
	}
	_, err = t.ask(ctx, classReport, id, addrs, methodReport, &struct{}{}, &report)
	return report, err
}

// ask makes one call over a connection of its own. The Identity is valid if its Node is
// not zero, even if there is an error.
func (t *Transport) ask(ctx context.Context, cl class, to raft.NodeID, addrs []string, method string, question, reply any) (peer Identity, err error) {
	if !t.begin() {
		return Identity{}, node.ErrStopped
	}
	defer t.running.Done()
	ctx, release := t.untilClosed(ctx)
	defer release()

	c, peer, err := t.connect(ctx, cl, to, addrs)
	if err != nil {
		return peer, fmt.Errorf("rpc: cannot ask %s: %w", strings.Join(addrs, " or "), err)
	}
	p, _ := protocolOf(cl)
	codec := newClientCodec(c, p)
	client := netrpc.NewClientWithCodec(codec)
	defer func() { client.Close(); <-codec.ended }()
	call := client.Go(method, question, reply, make(chan *netrpc.Call, 1))
	select {
	case <-call.Done:
	case <-ctx.Done():
		return peer, fmt.Errorf("rpc: no answer from %s: %w", c.nc.RemoteAddr(), context.Cause(ctx))
	}
	if call.Error != nil {
		return peer, fmt.Errorf("rpc: no answer from %s: %w", c.nc.RemoteAddr(), codec.cause())
	}
	return peer, nil
}
