package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/wire"
)

// printMembers prints the membership changes in progress, and a table of the members.
func printMembers(w io.Writer, o wire.Overview) error {
	leader := "none"
	if o.LeaderID != 0 {
		leader = fmt.Sprintf("node %d", o.LeaderID)
	}
	fmt.Fprintf(w, "leader: %s   voters: %s   learners: %s\n", leader, numberList(o.Voters), numberList(o.Learners))
	for _, change := range o.Changes {
		fmt.Fprintln(w, change)
	}
	fmt.Fprintln(w)
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintln(t, "ID\tROLE\tSTATUS\tCONTACT\tMATCH\tCAUGHT UP\tRPC\tAPI\tNOTE")
	for _, m := range o.Members {
		match, contact := unknown, unknown
		if m.MatchIndex != nil {
			match = strconv.FormatUint(*m.MatchIndex, 10)
		}
		if m.LastContactMS != nil && m.ID != o.LeaderID {
			contact = formatAge(*m.LastContactMS)
		}
		fmt.Fprintln(t, strings.Join([]string{
			strconv.FormatUint(m.ID, 10), m.Role, m.Condition, contact, match, cmp.Or(caughtUp(m.Member), unknown),
			cmp.Or(m.RPCAddr, unknown), cmp.Or(m.APIAddr, unknown), cmp.Or(m.Note, unknown),
		}, "\t"))
	}
	return t.Flush()
}

func numberList(ids []uint64) string {
	if len(ids) == 0 {
		return "none"
	}
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(ids), " ", ", "), "[]")
}

func formatAge(milliseconds int64) string {
	return (time.Duration(milliseconds) * time.Millisecond).String() + " ago"
}

// caughtUp describes how far a lagging member has caught up. It returns "" for others.
func caughtUp(m wire.Member) string {
	switch {
	case m.Snapshot != nil:
		return snapshotText(*m.Snapshot)
	case m.CaughtUp != nil:
		return fmt.Sprintf("%d %%", *m.CaughtUp)
	}
	return ""
}

func snapshotText(p wire.SnapshotProgress) string {
	return fmt.Sprintf("%d %% of a %s snapshot", p.Percent(), roundedSize(p.Size))
}

// roundedSize formats a number of bytes with a unit, such as 1.5 MiB.
func roundedSize(n uint64) string {
	for _, u := range slices.Backward(byteUnits[:3]) {
		if n >= uint64(u.bytes) {
			return fmt.Sprintf("%.1f %s", float64(n)/float64(u.bytes), u.suffix)
		}
	}
	return fmt.Sprintf("%d B", n)
}

// completionTimeout bounds the requests of shell completion: a user has pressed Tab and
// waits for the result.
const completionTimeout = 500 * time.Millisecond

// completeIDs lets the shell complete the IDs of the members for which wanted is true.
func (o *memberCommand) completeIDs(cmd *cobra.Command, wanted func(wire.Member) bool) {
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) > 0 || cmd.PreRunE(cmd, args) != nil { // PreRunE reads the environment
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		var ids []cobra.Completion
		if overview, err := o.overview(ctx, cmd); err == nil {
			for _, m := range overview.Members {
				if wanted(m.Member) {
					ids = append(ids, cobra.CompletionWithDesc(strconv.FormatUint(m.ID, 10), cmp.Or(m.Note, m.Role)))
				}
			}
		}
		return ids, cobra.ShellCompDirectiveNoFileComp
	}
}
