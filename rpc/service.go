package rpc

import (
	"context"
	"fmt"

	"balsa/raft"
)

// The methods that peers call through net/rpc. They pass each request to the [Handler]. inbound.go registers them.

// raftService is the service for Raft messages.
type raftService struct{ in *inbound }

// Deliver passes messages to the handler. It does not wait for Raft's replies to them,
// because the next messages must not wait for a disk. openCalls sends them later as the
// reply to this call.
func (s raftService) Deliver(messages *batch, _ *delivered) error {
	s.in.t.received.calls.Add(1)
	return s.in.t.deliver(s.in.conn, *messages)
}

// deliver passes the messages of a call, or of a reply, to the handler. It adds the data
// directory ID from the handshake to each message: after a node has lost its disk, the
// votes of its old data directory must not count for the new one.
func (t *Transport) deliver(c *conn, messages batch) (err error) {
	defer t.recoverPanic(c, methodDeliver, &err)
	for i := range messages {
		m := &messages[i]
		if m.From != c.peer.Node || m.To != t.config.Node {
			err = fmt.Errorf("%w: a message from %s to %s arrived on the connection between %s and %s",
				errBadFrame, m.From, m.To, c.peer.Node, t.config.Node)
			c.fail(err)
			return err
		}
		m.Instance = c.peer.Instance
	}
	t.received.messages.Add(uint64(len(messages)))
	t.config.Handler.Deliver(messages)
	t.links.delivered(c.peer.Node)
	return nil
}

// commandService is the service for forwarded commands.
type commandService struct{ in *inbound }

// Execute executes a forwarded client command.
func (s commandService) Execute(c *command, r *result) (err error) {
	defer s.in.t.recoverPanic(s.in.conn, methodExecute, &err)
	ctx, cancel := s.begin(c, r)
	defer cancel()
	setPayload(r, s.in.t.config.Handler.Execute(ctx, c.Payload))
	return nil
}

// ChangeMembers executes a forwarded membership change.
func (s commandService) ChangeMembers(c *command, r *result) (err error) {
	defer s.in.t.recoverPanic(s.in.conn, methodChangeMembers, &err)
	ctx, cancel := s.begin(c, r)
	defer cancel()
	setPayload(r, s.in.t.config.Handler.ChangeMembers(ctx, c.Payload))
	return nil
}

// begin counts a command, and returns a context with the caller's timeout.
func (s commandService) begin(c *command, r *result) (context.Context, context.CancelFunc) {
	t := s.in.t
	t.received.commands.Add(1)
	r.cost = cost(c.Payload)
	timeout := c.Timeout
	if timeout < 0 || timeout > t.limits.Command {
		timeout = t.limits.Command
	}
	return context.WithTimeout(s.in.ctx, timeout)
}

// setPayload sets the handler's reply, unless it is too large to send.
func setPayload(r *result, reply []byte) {
	if len(reply) > MaxCommand {
		r.Status = statusReplyTooLarge
		return
	}
	r.Payload = reply
}

// questionService is the service for questions, which nodes of no cluster may also
// call.
type questionService struct{ in *inbound }

// Bootstrap answers a node that wants to bootstrap a cluster with this one.
func (s questionService) Bootstrap(question, answer *payload) (err error) {
	defer s.in.t.recoverPanic(s.in.conn, methodBootstrap, &err)
	*answer = s.in.t.config.Handler.Bootstrap(s.in.ctx, *question)
	return raft.CheckSize("the answer", len(*answer), maxAnswer)
}

// Admission tells a node whether it belongs to this node's cluster.
func (s questionService) Admission(_ *struct{}, a *Admission) (err error) {
	defer s.in.t.recoverPanic(s.in.conn, methodAdmission, &err)
	*a = s.in.t.config.Handler.Admission(s.in.peer)
	return nil
}

// reportService is the service for reports, which only other members may ask for.
type reportService struct{ in *inbound }

// Report returns the report of this node.
func (s reportService) Report(_ *struct{}, report *payload) (err error) {
	defer s.in.t.recoverPanic(s.in.conn, methodReport, &err)
	ctx, cancel := context.WithTimeout(s.in.ctx, s.in.t.limits.Stall)
	defer cancel()
	*report = s.in.t.config.Handler.Report(ctx)
	return raft.CheckSize("the report", len(*report), MaxReport)
}
