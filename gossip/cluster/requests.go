package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
)

// Propose replicates a command of at most 16 MiB, and returns the result of Apply, which must be
// shorter than that. Otherwise the command is applied, but the error is [rpc.ErrReplyTooLarge] and
// [node.ErrOutcomeUnknown], on every node.
//
// After [node.ErrOutcomeUnknown], the command may have been applied, or may be later. Propose never
// repeats such a command. After any other error, it was not applied and never will be.
func (r *Replica) Propose(ctx context.Context, command []byte) ([]byte, error) {
	if err := raft.CheckSize("the command", len(command), rpc.MaxCommand); err != nil {
		return nil, err
	}
	if err := r.disk.checkWritable(); err != nil {
		return nil, err
	}
	result, err := r.onLeader(ctx, command, r.propose, r.server.Transport.Forward)
	if len(result) >= rpc.MaxCommand { // as on a follower, whose reply has one more byte
		return nil, fmt.Errorf("%w: %w", node.ErrOutcomeUnknown, rpc.ErrReplyTooLarge)
	}
	return result, err
}

// Read calls f once the machine has applied every command that was acknowledged before the call, on any
// node. So what f reads is linearizable. Commands wait while f runs, but other reads do not: f must be
// quick, change nothing, and not call the replica.
//
// After an error, f was not called and never will be. If ctx has ended, the error names what the read
// waited for: a leader ([node.ErrNoQuorum]), earlier commands ([node.ErrNotApplied]), or a method of the
// machine. Once f has started, Read waits for it, even beyond the end of ctx.
func (r *Replica) Read(ctx context.Context, f func()) error {
	select {
	case <-r.started:
	case <-r.running.Done():
	case <-ctx.Done():
		if !r.hasStarted() {
			return r.explainTimeout(ctx, node.ErrNoQuorum)
		}
	}
	if err := cmp.Or(r.checkRunning(), checkContext(ctx)); err != nil {
		return err
	}
	if _, err := r.node.ReadIndex(ctx); errors.Is(err, node.ErrNotApplied) {
		return errors.Unwrap(err) // without ErrNoQuorum: a majority has answered
	} else if err != nil {
		return r.explainMissingState(err)
	}
	return r.state.ViewContext(ctx, f)
}

// operation carries out a request if this node leads, and forwarder sends it to another node.
type (
	operation func(ctx context.Context, request []byte) ([]byte, error)
	forwarder func(ctx context.Context, to raft.NodeID, request []byte) (reply []byte, sent bool, err error)
)

// onLeader has the leader carry out a request. It repeats only attempts that have had no effect.
func (r *Replica) onLeader(ctx context.Context, request []byte, local operation, forward forwarder) (result []byte, err error) {
	if err := checkContext(ctx); err != nil {
		return nil, err
	}
	node.Retry(ctx, func() bool {
		result, err = r.attempt(ctx, request, local, forward)
		return isTemporary(err)
	})
	if isTemporary(err) {
		return nil, r.explainTimeout(ctx, err)
	}
	return result, err
}

func checkContext(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("the request was not sent: %w", err)
	}
	return nil
}

func isTemporary(err error) bool {
	return errors.Is(err, raft.ErrNoLeader) || errors.Is(err, raft.ErrChangePending) ||
		errors.Is(err, raft.ErrLeaderNotReady) || errors.Is(err, raft.ErrConfigurationChanged)
}

func (r *Replica) attempt(ctx context.Context, request []byte, local operation, forward forwarder) ([]byte, error) {
	if err := r.checkRunning(); err != nil {
		return nil, err
	}
	if !r.hasStarted() {
		return nil, raft.ErrNoLeader
	}
	leader := r.node.Leader()
	if leader == raft.None || leader == r.server.cfg.ID {
		return local(ctx, request)
	}
	reply, sent, err := forward(ctx, leader, request)
	switch {
	case err == nil:
		return decodeReply(reply)
	case sent && ctx.Err() != nil:
		return nil, fmt.Errorf("%w: %w, because the leader, node %d, has not replied", node.ErrOutcomeUnknown, err, leader)
	case sent:
		return nil, fmt.Errorf("%w: %w", node.ErrOutcomeUnknown, err)
	case errors.Is(err, raft.ErrBusy):
		return nil, err
	}
	return nil, fmt.Errorf("%w: cannot reach the leader, node %d: %v", raft.ErrNoLeader, leader, err)
}

func (r *Replica) hasStarted() bool {
	select {
	case <-r.started:
		return true
	default:
		return false
	}
}

func (r *Replica) checkRunning() error {
	if reason := context.Cause(r.running); reason != nil {
		return fmt.Errorf("%w: %v", node.ErrStopped, r.server.cfg.Wording.WithAdvice(reason))
	}
	return nil
}

// explainTimeout adds the error of ctx to err and, if this node is no member yet, the reason for that.
func (r *Replica) explainTimeout(ctx context.Context, err error) error {
	if !r.hasStarted() {
		err = fmt.Errorf("%w: %v", err, r.server.NotJoined())
	} else {
		err = r.explainMissingState(err)
	}
	return fmt.Errorf("%w (%w)", err, ctx.Err())
}

func (r *Replica) propose(ctx context.Context, command []byte) ([]byte, error) {
	if err := r.disk.beginCommand(ctx, len(command)); err != nil {
		return nil, err
	}
	defer r.disk.endCommand(len(command))
	if err := r.checkRoom(); err != nil {
		return nil, err
	}
	result, err := r.node.Propose(ctx, command)
	b, _ := result.([]byte)
	return b, err
}

// replicaService carries out forwarded requests. It never forwards them again: during an election,
// they could otherwise travel in circles.
type replicaService struct{ *Replica }

func (s replicaService) Execute(ctx context.Context, command []byte) []byte {
	return s.reply(ctx, command, s.propose)
}

func (s replicaService) ChangeMembers(ctx context.Context, request []byte) []byte {
	return s.reply(ctx, request, s.remove)
}

// Report returns an empty object, so that a waiting replica reports the clusters of its seeds: see
// [Server.completeReport]. With no report at all, the autopilot of a foreign cluster would add the replica.
func (replicaService) Report(context.Context) []byte { return []byte("{}") }

func (replicaService) CheckSnapshot(context.Context, node.SnapshotOffer) error { return nil }

func (s replicaService) reply(ctx context.Context, request []byte, local operation) []byte {
	if !s.hasStarted() {
		return encodeReply(nil, raft.ErrNoLeader)
	}
	result, err := local(ctx, request)
	if err == nil && result != nil && len(result) == 0 {
		return []byte{emptyResult}
	}
	return encodeReply(result, err)
}

// A reply is one byte, the position of its error in replyErrors, followed by the result or by the text
// of the error. Positions never change.
var replyErrors = []error{
	nil, node.ErrOutcomeUnknown, raft.ErrNoLeader, raft.ErrBusy, raft.ErrTooLarge, raft.ErrNoRoom, raft.ErrInvalidChange,
	raft.ErrChangePending, raft.ErrLeaderNotReady, raft.ErrConfigurationChanged, raft.ErrNoLiveMajority,
}

// emptyResult is the whole reply for a result that is empty but not nil. A nil result is the single byte 0.
const emptyResult = 255

func encodeReply(result []byte, err error) []byte {
	if errors.Is(err, node.ErrStopped) {
		err = raft.ErrNoLeader // the caller is not stopping, and must look for another leader
	}
	code := slices.IndexFunc(replyErrors, func(known error) bool { return errors.Is(err, known) })
	if code < 0 {
		return encodeReply(nil, fmt.Errorf("%w: %v", node.ErrOutcomeUnknown, err)) // the safe assumption
	}
	if err != nil {
		result = []byte(err.Error())
	}
	return append([]byte{byte(code)}, result...)
}

func decodeReply(reply []byte) ([]byte, error) {
	switch {
	case len(reply) == 1 && reply[0] == 0:
		return nil, nil
	case len(reply) == 1 && reply[0] == emptyResult:
		return []byte{}, nil
	case len(reply) == 0 || int(reply[0]) >= len(replyErrors):
		return nil, fmt.Errorf("%w: the reply of the leader is invalid", node.ErrOutcomeUnknown)
	case reply[0] != 0:
		return nil, describedError{replyErrors[reply[0]], string(reply[1:])}
	}
	return reply[1:], nil
}

// describedError is an error with another text, such as that from another node.
type describedError struct {
	kind error
	text string
}

func (e describedError) Error() string { return e.text }
func (e describedError) Unwrap() error { return e.kind }
