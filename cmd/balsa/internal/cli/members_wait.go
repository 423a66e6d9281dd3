package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/balsa/internal/server"
)

func addWaitFlag(cmd *cobra.Command, wait *time.Duration) {
	cmd.Flags().DurationVar(wait, "wait", 0, "how long to wait until the node has been found and is a voter; progress is printed to stderr")
}

// waitPause is the time between two requests for the state of a member.
const waitPause = 200 * time.Millisecond

// maxReportAge is how old a running node's report in an overview can be, because a node reuses the other
// nodes' answers for a second.
const maxReportAge = 1500 * time.Millisecond

// changeAndWait makes a change and prints its result. With --wait, it repeats the change until the node
// is a voter in a committed configuration: the cluster may not know the node yet, and a new leader does
// not know what the old one was asked to do.
func (o *memberCommand) changeAndWait(cmd *cobra.Command, id uint64, wait time.Duration, do func(*client.Client) (wire.MemberResult, error)) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(cmd.Context(), wait)
	defer cancel()
	for told, accepted := "", false; ; {
		result, err := o.change(cmd, do)
		switch {
		case err == nil && (result.Done || wait <= 0):
			return o.print(cmd, result)
		case err != nil && (wait <= 0 || !mayPass(err) && !errors.Is(err, client.ErrRejected)):
			return err
		}
		accepted = accepted || err == nil
		now, isVoter := told, false
		pause(cmd.Context(), maxReportAge-time.Since(began)) // an older report may list a node that was just removed
		if overview, err := o.overview(cmd.Context(), cmd); err == nil {
			now, isVoter = describeRole(overview, id)
		}
		switch {
		case isVoter:
			return o.print(cmd, wire.MemberResult{ID: id, Done: true, Message: fmt.Sprintf("node %d is a voter now", id)})
		case err != nil && !mayPass(err) && !accepted && now != beingCommitted:
			return err // a real refusal: the node is not being promoted
		case now != told:
			fmt.Fprintf(cmd.ErrOrStderr(), "node %d: %s\n", id, now)
			told = now
		}
		if pause(ctx, waitPause) {
			continue
		}
		if cmd.Context().Err() != nil { // a signal has ended the wait early
			wait = time.Since(began).Round(time.Second)
		}
		if err != nil && !accepted {
			return fmt.Errorf("node %d is not a voter after %v: %w", id, wait, err)
		}
		return fmt.Errorf("%w: node %d is not a voter after %v (%s); run %s to follow its progress",
			client.ErrChangeRejected, id, wait, cmp.Or(told, "status unknown"), o.command("members"))
	}
}

// mayPass reports whether a membership change that has failed may succeed once nodes have started.
func mayPass(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	if !ok {
		return false
	}
	// This reason has no problem type of its own.
	silent := e.Problem != nil && strings.Contains(e.Problem.Detail, server.NoAnswer)
	return silent || isStarting(err) || e.Kind == client.ErrMemberNotFound || e.Kind == client.ErrChangeRejected
}

// isStarting reports whether an error is one that a cluster causes while its nodes start.
func isStarting(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && !e.HandshakeFailed() && (e.Kind == client.ErrUnavailable || e.Kind == client.ErrOutcomeUnknown)
}

const beingCommitted = "the promotion to voter is being committed"

// describeRole describes the progress of a member on its way to becoming a voter. It returns
// true once a committed configuration lists the member as a voter.
func describeRole(o wire.Overview, id uint64) (text string, isVoter bool) {
	for _, m := range o.Members {
		if m.ID != id || m.Role == wire.RoleNone {
			continue
		}
		switch {
		case !m.Voter:
			return cmp.Or(m.Note, caughtUp(m.Member), "a learner"), false
		case o.Change != nil:
			return beingCommitted, false
		}
		return "", true
	}
	return "not a member", false
}
