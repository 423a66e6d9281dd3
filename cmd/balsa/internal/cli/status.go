package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/balsa/internal/overview"
)

func newStatus() *cobra.Command {
	var (
		c      connection
		output outputFormat
		wait   time.Duration
	)
	cmd := &cobra.Command{
		Use:        "status",
		SuggestFor: []string{"endpoint status", "endpoint health", "info", "cluster info", "health", "ready", "ping"},
		Short:      "Show whether the cluster works, and what to do",
		GroupID:    groupClient,
		Long: `Show whether writes work, what to do if not, and the state of every node. One reachable
endpoint is enough: that node asks all others. If it has no leader, the command asks the other
endpoints, too, because that node may be empty or left over from an earlier cluster.

Writes count as working only if the leader passes /readyz. The exit code is 5 if they do not, or if
no node responds.

Before you stop a node, for example to upgrade it, add --wait. The command then waits until:

  - all voters respond, are up to date and are connected to each other,
  - no running learner is about to become a voter,
  - no node reports a file that it cannot reload, and all token files have the same clients.

If that takes too long, the exit code is 5, too. It waits for at least 3 seconds, so that it judges
no report from before its start. It cannot see a node that has not joined yet, so after you add or
replace a voter, first run balsa promote ID --wait.`,
		Example: `  balsa status
  balsa status --wait 1m`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			overview, err := c.waitUntilUpToDate(cmd, wait)
			if err != nil {
				return err
			}
			if output == outputJSON {
				err = printJSON(cmd.OutOrStdout(), overview)
			} else {
				err = printStatus(cmd.OutOrStdout(), overview)
			}
			if err != nil {
				return err
			}
			return checkVoters(overview, wait > 0)
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait until all voters are up to date")
	c.addFlags(cmd.Flags())
	addOutputFlag(cmd.Flags(), &output)
	fromEnvironment(cmd, "status")
	return cmd
}

// waitUntilUpToDate returns the overview as soon as all voters are up to date, or the last one after
// that time.
func (c *connection) waitUntilUpToDate(cmd *cobra.Command, wait time.Duration) (wire.Overview, error) {
	if wait <= 0 {
		return c.overview(cmd.Context(), cmd)
	}
	deadline := time.Now().Add(wait)
	// A voter that failed just before this command began still counts as responding during the first pause.
	for next := overview.GraceTime; pause(cmd.Context(), next); next = waitPause {
		overview, err := c.overview(cmd.Context(), cmd)
		problem := err
		if err == nil {
			problem = checkVoters(overview, true)
		}
		if !errors.Is(problem, client.ErrUnavailable) || !time.Now().Before(deadline) {
			return overview, err
		}
	}
	return wire.Overview{}, context.Cause(cmd.Context())
}

// checkVoters returns an error if writes fail or, if all voters must be up to date, one of them is not.
// In that case, it also returns one while the voters are about to change, or the files of a node need attention.
func checkVoters(o wire.Overview, all bool) error {
	if o.Severity == wire.SeverityOutage || o.LeaderID == 0 {
		return outageError(o.Heading)
	}
	for _, m := range o.Members {
		switch {
		case all && m.ReloadError != "":
			return outageError(m.ReloadError)
		case all && m.ClientsDiffer:
			return outageError(fmt.Sprintf("the clients of node %d differ from those of the other nodes: "+
				"copy the same token file to all nodes", m.ID))
		case all && m.AwaitsVote:
			return outageError(fmt.Sprintf("node %d is not a voter yet: %s", m.ID, cmp.Or(m.Note, m.Condition)))
		case !all || m.Role == wire.RoleLearner || m.Role == wire.RoleNone: // m.Voter omits the old voters of a joint configuration
		case m.Condition != wire.ConditionLeader && m.Condition != wire.ConditionUpToDate:
			return outageError(fmt.Sprintf("node %d is not up to date: %s", m.ID, m.Condition))
		case !m.Responds: // its condition changes only after an election timeout
			return outageError(fmt.Sprintf("node %d does not answer node %d: "+
				"check its process, its certificate and the network", m.ID, o.NodeID))
		}
	}
	if all && o.Change != nil {
		return outageError("a membership change is in progress")
	}
	return nil
}

// outageError is a client.ErrUnavailable with a text of its own.
type outageError string

func (e outageError) Error() string { return string(e) }
func (e outageError) Unwrap() error { return client.ErrUnavailable }

// printStatus prints the conclusions, and then a table of the nodes.
func printStatus(w io.Writer, o wire.Overview) error {
	fmt.Fprintf(w, "%s\n%s\n", o.Heading, o.Text)
	for _, f := range o.Facts {
		if f.Since != 0 {
			fmt.Fprintf(w, "%s: %s since %s\n", f.Name, f.Text, time.UnixMilli(f.Since).Format(time.DateTime))
		}
	}
	for i, a := range o.Advice {
		fmt.Fprintf(w, "\n%d. %s. %s\n", i+1, a.Title, a.Text)
		if a.Command != "" {
			fmt.Fprintf(w, "     %s\n", a.Command)
		}
	}
	leader := "none"
	if o.LeaderID != 0 {
		leader = fmt.Sprintf("node %d", o.LeaderID)
	}
	fmt.Fprintf(w, "\ncluster: %s   leader: %s   term: %d\n\n", cmp.Or(o.ClusterID, "none yet"), leader, o.Term)
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintln(t, "ID\tROLE\tVOTER\tSTATUS\tTERM\tFIRST\tLAST\tCOMMIT\tAPPLIED\tLAG\tCONTACT\tAPI\tVERSION")
	for _, m := range o.Members {
		fmt.Fprintln(t, strings.Join(statusCells(m, o.LeaderID), "\t"))
	}
	return t.Flush()
}

const unknown = "-"

func statusCells(m wire.MemberReport, leader uint64) []string {
	voter := "no"
	if m.Voter {
		voter = "yes"
	}
	own := func(n uint64) string {
		if !m.Responds {
			return unknown
		}
		return strconv.FormatUint(n, 10)
	}
	lag, contact := unknown, unknown
	switch {
	case m.ID == leader:
	case m.Lag != nil && *m.Lag == 0:
		lag = "none"
	case m.Lag != nil:
		lag = fmt.Sprintf("trails leader by %d", *m.Lag)
	}
	if m.LastContactMS != nil && m.ID != leader {
		contact = formatAge(*m.LastContactMS)
	}
	return []string{
		strconv.FormatUint(m.ID, 10), m.Role, voter, m.Condition, own(m.Term), own(m.FirstIndex), own(m.LastIndex),
		own(m.CommitIndex), own(m.AppliedIndex), lag, contact, cmp.Or(m.APIAddr, unknown), cmp.Or(m.Version, unknown),
	}
}
