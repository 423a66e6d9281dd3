package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/cmd/balsa/internal/server"
	"balsa/raft"
)

// recoverFlag is long on purpose: a user has to read it before typing it.
const recoverFlag = "i-know-data-may-be-lost"

var errNotConfirmed = errors.New("no data was changed: to recover from this node, keep a copy of its data directory, " +
	"and repeat the command with --" + recoverFlag)

const revisionsHelp = `New revisions, and so the tokens of locks, continue from the current time in microseconds. They
are higher than all earlier ones only if no clock was wrong. To be certain, set --min-revision
to the highest revision that a client may have seen.`

const replaceWithSurvivorAdvice = `To replace the old cluster, KEEP ALL OTHER NODES STOPPED, even those that seem
lost: with their old data, a majority of them would accept writes beside the new cluster. Rename
their data directories, which may have the only copy of the lost writes.`

// nextSteps returns what follows a restore or recovery of a node. Neither command can tell a replacement of the
// cluster from an attempt to repair one node, or from a test of a backup, so this covers all three.
func nextSteps(replace, id string) string {
	return `If the old cluster works, and you want to repair one node, replace that node instead: remove it,
and start it with a new data directory.

` + replace + `

Then start this node with its usual settings, and the others with new data directories and with
this node's gossip address among their seeds. They wait until you run the following command.
Add the IDs of the other nodes to it, so that it checks them, too.

  balsa init ` + id + `

If you only need this copy of the data, leave the old cluster running, and start this node
on loopback, on other ports and without seeds. It then needs no balsa init.`
}

// offlineNode contains the flags that select the data directory of a node that is not running.
type offlineNode struct {
	id          uint64
	dir         string
	minRevision decimal
	log         logSettings
}

// decimal is a flag for a number. Unlike pflag's own, it does not take 010 for 8.
type decimal uint64

func (d *decimal) String() string { return strconv.FormatUint(uint64(*d), 10) }
func (d *decimal) Type() string   { return "uint64" }

func (d *decimal) Set(text string) error {
	n, err := strconv.ParseUint(text, 10, 64)
	*d = decimal(n)
	return err
}

func (n *offlineNode) addFlags(flags *pflag.FlagSet) {
	flags.SortFlags = false
	flags.Var((*ownID)(&n.id), "id", "`number` of the node (required)")
	flags.StringVar(&n.dir, "data-dir", "", "data `directory` of the node (default balsa-data/n1 for node 1)")
	flags.Var(&n.minRevision, "min-revision", "make all new revisions and lock tokens higher than this `revision`")
	n.log.addFlags(flags)
}

func (n *offlineNode) config(cmd *cobra.Command) (server.OfflineConfig, error) {
	if n.id == 0 {
		return server.OfflineConfig{}, usageErrorf(cmd, "--id is required: the ID of the node that the data directory belongs to")
	}
	if n.minRevision > server.MaxMinRevision {
		return server.OfflineConfig{}, usageErrorf(cmd, "--min-revision %d is too high, and could never be lowered: use at most %d, "+
			"so that revisions stay exact in JavaScript", n.minRevision, uint64(server.MaxMinRevision))
	}
	createPrivateFiles()
	return server.OfflineConfig{
		ID:          raft.NodeID(n.id),
		DataDir:     cmp.Or(n.dir, filepath.Join("balsa-data", fmt.Sprintf("n%d", n.id))),
		MinRevision: raft.Index(n.minRevision),
		Logger:      n.log.logger(cmd.ErrOrStderr()),
		Fatal: func(message string) {
			printMessage(cmd.ErrOrStderr(), n.log.format, slog.LevelError, message)
			os.Exit(exitError)
		},
	}, nil
}

func newRecover() *cobra.Command {
	var (
		node      offlineNode
		confirmed bool
	)
	cmd := &cobra.Command{
		Use:     "recover",
		Short:   "Recover a cluster that has permanently lost its majority",
		GroupID: groupServer,
		Long: `Turn one remaining node of a cluster that has permanently lost its majority into the
first node of a new cluster. Stop the node first.

Writes that this node never received are lost, even if they were acknowledged. If several
nodes remain, first run this command on each without --` + recoverFlag + `:
it then changes no data, prints the last log entry, and exits with 1. Recover from the node
whose last entry has the highest term and, among equal terms, the highest index.

` + nextSteps(replaceWithSurvivorAdvice, "ID") + `

If the log of the node is lost, the command continues from its state, which may lack the
last minute of writes before a crash.

` + revisionsHelp,
		Example: `  balsa recover --id 3 --data-dir balsa-data/n3
  balsa recover --id 3 --data-dir balsa-data/n3 --` + recoverFlag,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := node.config(cmd)
			if err != nil {
				return err
			}
			r, err := server.Recover(cfg, confirmed)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			fmt.Fprintf(out, "cluster        %s\nvoters         %v\nlast entry     index %d, term %d\ncurrent term   %d\n",
				r.Cluster, r.Voters, r.Last.Index, r.Last.Term, r.Term)
			if r.Lost != (raft.EntryID{}) {
				fmt.Fprintf(out, "LOST           the disk has lost the end of the log, which once ended with index %d, term %d;\n"+
					"               another node may still have these entries\n",
					r.Lost.Index, r.Lost.Term)
			}
			if r.WithoutLog {
				fmt.Fprint(out, "LOST           the log is gone, so this is the last entry in the state;\n"+
					"               another node or a backup may have later ones\n")
			}
			if !confirmed {
				return errNotConfirmed
			}
			fmt.Fprintf(out, "\nRECOVERED: node %d has the data for the new cluster %s.\n"+
				"Writes after entry %d are lost.\n\n%s\n",
				cfg.ID, r.NewCluster, r.Last.Index, nextSteps(replaceWithSurvivorAdvice, fmt.Sprint(uint64(cfg.ID))))
			return nil
		},
	}
	node.addFlags(cmd.Flags())
	cmd.Flags().BoolVar(&confirmed, recoverFlag, false, "confirm that writes missing on this node are discarded")
	fromEnvironment(cmd, "recover")
	return cmd
}
