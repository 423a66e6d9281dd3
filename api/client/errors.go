package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"balsa/api/wire"
	"balsa/rpc/certs"
)

// The kinds of errors, to be compared with errors.Is. The package comment explains
// them; see [Error] for the details.
var (
	ErrUnauthenticated = errors.New("the node does not know this client")
	ErrForbidden       = errors.New("this client lacks the right for this request")
	ErrNotFound        = errors.New("key not found")
	ErrMemberNotFound  = errors.New("member not found")
	ErrConflict        = errors.New("the key does not have the expected revision")
	ErrLockLost        = errors.New("the lock is lost; nothing was written")
	ErrChangeRejected  = errors.New("this membership change or leadership transfer is not possible now")
	ErrCompacted       = errors.New("the changes after this revision are no longer available")
	ErrSessionEnded    = errors.New("the session has ended: open a new one")
	ErrTooLarge        = errors.New("too large")
	ErrNoRoom          = errors.New("the disks of too many nodes are full; nothing was written")
	ErrOtherCluster    = errors.New("the node belongs to another cluster; nothing was written")
	ErrRejected        = errors.New("request rejected")
	ErrUnavailable     = errors.New("unavailable; nothing was written")
	ErrOutcomeUnknown  = errors.New("outcome unknown: the write may or may not have happened")
)

// Error is the error of every operation. It describes the last attempt or, after a
// timeout, the attempt that best explains the failure.
type Error struct {
	// Kind is one of the errors above.
	Kind error
	// Address is the URL of the node that the client asked.
	Address string
	// Problem is the response of the node, or nil if there was none.
	Problem *wire.Problem
	// Cause is the error of the connection or the malformed response; nil if Problem is
	// set.
	Cause error

	// retryable means that a retry is safe and may succeed.
	retryable bool
	// ended is the error of the caller's context, if that has ended the operation: see endedBy.
	ended error
	// found is the ID of the cluster of the node, if Kind is ErrOtherCluster.
	found string
	// applied is the index of the last log entry that a read reflects, if Kind is ErrNotFound.
	applied uint64
	// credit is the time from the attempt's start to its last progress: see progress.go.
	credit time.Duration
	// After a timeout, needs is the least time for another attempt, and skip the number of nodes to pass over.
	needs time.Duration
	skip  int
}

// isServed reports whether an attempt has got its result, which may be a rejection.
func isServed(err *Error) bool {
	return err == nil || err.Kind != ErrUnavailable && err.Kind != ErrOutcomeUnknown
}

// isFromProxy reports whether err is a response that does not come from a node. A gateway without a backend may
// answer 404, for example.
func isFromProxy(err error) bool {
	e, ok := errors.AsType[*Error](err)
	if !ok || e.Problem == nil {
		return false
	}
	_, known := wire.LookupProblem(e.Problem.Type)
	return !known
}

// incomplete is the cause of an [Error] if a node has sent only a part of its response.
type incomplete struct{ err error }

func (e incomplete) Error() string   { return "the response is incomplete: " + e.err.Error() }
func (e incomplete) Unwrap() []error { return []error{e.err, io.ErrUnexpectedEOF} }

// handshakeError is the cause of an [Error] if the client and the node do not trust each other.
// Its text names the remedy.
type handshakeError struct {
	text string
	err  error
}

func (e *handshakeError) Error() string { return e.text }
func (e *handshakeError) Unwrap() error { return e.err }

// HandshakeFailed reports whether the client and the node do not trust each other, or only one of
// them uses TLS. The text of the error names the remedy.
func (e *Error) HandshakeFailed() bool {
	_, ok := e.Cause.(*handshakeError)
	return ok
}

func (e *Error) Error() string {
	detail := e.Cause
	if e.Problem != nil {
		detail = e.Problem
	}
	if e.Kind == ErrLockLost || e.Kind == ErrOutcomeUnknown && (e.Problem == nil || e.Problem.Type != wire.OutcomeUnknown) {
		return fmt.Sprintf("%v (%s: %v)", e.Kind, e.Address, detail)
	}
	return fmt.Sprintf("%s: %v", e.Address, detail)
}

// Unwrap returns the kind and the cause, so that errors.Is also finds, for example,
// context.Canceled. It omits a cause that contradicts the kind.
func (e *Error) Unwrap() []error {
	all := []error{e.Kind}
	if e.Cause != nil && !e.causeContradictsKind() {
		all = append(all, e.Cause)
	}
	if e.ended != nil {
		all = append(all, e.ended)
	}
	return all
}

// endedBy makes e match the error of ctx, if that has ended the operation. Cause is not enough: it can be
// the reason for the cancellation, or the failure of an earlier attempt. After a deadline, such a failure
// stands alone, because it explains why the time ran out.
func (e *Error) endedBy(ctx context.Context) *Error {
	if err := ctx.Err(); err == context.Canceled || err != nil && errors.Is(e.Cause, context.Cause(ctx)) {
		e.ended = err
	}
	return e
}

// nothingWritten lists the kinds that promise that a write has had no effect.
var nothingWritten = []error{
	ErrUnauthenticated, ErrForbidden, ErrNotFound, ErrMemberNotFound, ErrConflict, ErrLockLost, ErrChangeRejected,
	ErrCompacted, ErrSessionEnded, ErrTooLarge, ErrNoRoom, ErrOtherCluster, ErrRejected, ErrUnavailable,
}

// outcomes lists the kinds that describe what one operation has found or done.
var outcomes = []error{ErrOutcomeUnknown, ErrNotFound, ErrMemberNotFound, ErrConflict}

// causeContradictsKind reports whether the cause would claim another outcome than the kind. It can be the
// cause of a context: ErrLockLost for the context of a lock, or the error of another operation in a group.
func (e *Error) causeContradictsKind() bool {
	others := outcomes
	if e.Kind == ErrOutcomeUnknown {
		others = nothingWritten
	}
	return slices.ContainsFunc(others, func(kind error) bool { return errors.Is(e.Cause, kind) })
}

// afterLostAttempt returns the error of the operation if an earlier copy of the request
// got no response, so that it may have taken effect, and this one failed with e.
func (e *Error) afterLostAttempt() *Error {
	if e.Kind == ErrNotFound || e.Kind == ErrConflict || e.Kind == ErrSessionEnded { // every copy gets the same result
		return e
	}
	unknown := *e
	unknown.Kind = ErrOutcomeUnknown
	return &unknown
}

// transportError returns the error of an attempt that got no response. If a connection
// existed, the node may have received the request, so the outcome of a write is
// unknown.
func transportError(r request, address string, connected bool, cause error) *Error {
	if e, ok := errors.AsType[*url.Error](cause); ok {
		cause = e.Err // *url.Error only adds the address, which e has already
	}
	if text := certs.Explain(cause); text != "" {
		// The node verifies the certificate of the client after the client has sent its request,
		// and does not read that if it rejects the certificate.
		alert, ok := errors.AsType[*net.OpError](cause)
		if ok && alert.Op == "remote error" && strings.Contains(alert.Error(), "certificate") {
			connected = false
			text += "; also check that this is the API port, because the rpc port rejects all clients"
		}
		cause = &handshakeError{text, cause}
	}
	e := &Error{Kind: ErrUnavailable, Address: address, Cause: cause, retryable: true}
	if r.writes && connected {
		e.Kind, e.retryable = ErrOutcomeUnknown, r.repeatable()
	}
	return e
}

// rejectionKinds maps problem types to the more specific kinds of rejections.
var rejectionKinds = map[string]error{
	wire.Unauthenticated:      ErrUnauthenticated,
	wire.Forbidden:            ErrForbidden,
	wire.KeyNotFound:          ErrNotFound,
	wire.MemberNotFound:       ErrMemberNotFound,
	wire.PreconditionFailed:   ErrConflict,
	wire.Compacted:            ErrCompacted,
	wire.ConfigurationChanged: ErrChangeRejected,
	wire.NotCaughtUp:          ErrChangeRejected,
	wire.WouldLoseQuorum:      ErrChangeRejected,
	wire.TransferFailed:       ErrChangeRejected,
	wire.OtherCluster:         ErrOtherCluster,
	wire.TooLarge:             ErrTooLarge,
	wire.InsufficientStorage:  ErrNoRoom,
	wire.UnsupportedCommand:   ErrRejected, // every node asks the same leader, and an upgrade takes long
}

// responseError returns the error for a request that a node has answered with a problem.
func responseError(r request, address string, problem *wire.Problem) *Error {
	e := &Error{Address: address, Problem: problem}
	t, known := wire.LookupProblem(problem.Type)
	if !known {
		// The response comes from a proxy or a newer version of balsa. Use the status.
		t = unknownProblem(problem.Status)
	}
	switch {
	case problem.Owner:
		e.Kind = ErrSessionEnded
	case rejectionKinds[t.URI] != nil:
		e.Kind = rejectionKinds[t.URI]
	case r.writes && t.Effect == wire.UnknownEffect:
		e.Kind, e.retryable = ErrOutcomeUnknown, r.repeatable()
	case t.Temporary || problem.Status >= http.StatusInternalServerError:
		e.Kind, e.retryable = ErrUnavailable, true
	default:
		e.Kind = ErrRejected
	}
	return e
}

// unknownProblem derives the properties of a problem from its status. A status from 400
// to 499 means that the request was not executed.
func unknownProblem(status int) wire.ProblemType {
	t := wire.ProblemType{Status: status, Effect: wire.UnknownEffect}
	if status >= 400 && status < 500 {
		t.Effect = wire.NoEffect
	}
	t.Temporary = status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
	if status == http.StatusRequestEntityTooLarge || status == http.StatusRequestURITooLong {
		t.URI = wire.TooLarge
	}
	return t
}

// firstLine returns the first line of a body that is not a problem document, truncated.
func firstLine(body []byte) string {
	const most = 200
	line, _, _ := strings.Cut(strings.TrimSpace(string(body[:min(len(body), most)])), "\n")
	return strings.TrimSuffix(line, ".") // a caller may add what to do
}
