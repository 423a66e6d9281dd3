// Package cli defines the commands of the program balsa. Package server runs a node, package demo a
// cluster on one machine, and package e2e has the tests that start the program. Reading order:
//
//	root.go, exit.go           the root command, exit codes
//	arguments.go, escape.go    flags before the command; control characters on a terminal
//	settings.go, values.go     flags, environment variables, configuration file
//	logging.go, repeats.go     the log: flags, colours, and a limit for repeated messages
//	signals.go                 signals that must not end a node
//	serve.go, demo.go          balsa serve and balsa demo
//	cert.go, token.go          balsa cert and balsa token
//	client.go                  the flags that select a cluster, and the advice for its errors
//	keys.go, status.go         balsa put, get, del and status
//	credentials.go             the certificates and the token of a client
//	txn.go                     balsa txn
//	list.go                    balsa list
//	export.go, import.go       balsa export and import; package dump has their files
//	input.go                   files and stdin that commands read
//	bulk.go                    writing or deleting many keys
//	watch.go                   balsa watch
//	lock.go, services.go       balsa lock, elect, register and services
//	long_lived_client.go       the client of a command that runs for months
//	program.go                 a program of the user; package supervise runs it
//	overview.go                chooses the node whose overview balsa status and balsa members show
//	init.go                    balsa init
//	members.go                 membership commands; members_view.go prints their tables, members_wait.go is --wait
//	backup.go                  balsa backup, inspect and restore; rotate.go deletes old backups
//	recover.go                 balsa recover
//	bench.go                   balsa bench; see also package bench
//	torture.go                 balsa torture and balsa check; see also package checking
//	sim.go                     balsa sim; see also package simreport
//	checkout.go                commands that need the source code: lab.go, exercise.go; source.go finds it
//	progress.go, version.go    small helpers
package cli

import (
	"context"
	"errors"
	"io"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/cmd/balsa/internal/cli/supervise"
	"balsa/cmd/internal/duration"
	"balsa/cmd/internal/flagvalue"
	"balsa/cmd/internal/logqueue"
)

// Run runs the program and returns its exit code.
func Run(args []string, in io.Reader, out, errs io.Writer) int {
	ctx, stop := untilStopped(context.Background())
	defer stop()

	root := newRoot()
	root.SetArgs(commandFirst(root, args))
	// If the first word is not a command, that is the error to report, and not the flags after it.
	root.DisableFlagParsing = len(args) > 0 && !strings.HasPrefix(args[0], "-")
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errs)
	for _, cmd := range root.Commands() {
		// The others print no text from a cluster, and some use colours.
		if cmd.GroupID != groupServer && cmd.GroupID != groupLearn {
			cmd.SetOut(escaping(out, false))
			cmd.SetErr(escaping(errs, true))
		}
	}
	cmd, err := root.ExecuteContextC(ctx)
	supervise.RepeatInterrupt(err)
	errs = escaping(errs, false)
	if cmd.GroupID == groupServer || cmd.Annotations[holdsSession] != "" {
		// A command that cannot print its error must end nevertheless, and with its exit code.
		errs = logqueue.LastWords{Out: errs}
		signal.Ignore(syscall.SIGPIPE)
	}
	err = nameVariables(cmd, err)
	if _, reported := errors.AsType[supervise.ExitCode](err); err != nil && !reported {
		printError(errs, err, errorFormat(args), logFormatOf(cmd, args))
	}
	return exitCode(err)
}

const (
	groupServer  = "server"
	groupClient  = "client"
	groupMembers = "members"
	groupLearn   = "learn"
)

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "balsa",
		Short: "A replicated key-value store",
		Long: `balsa is a replicated key-value store. It replicates every write with Raft, so an
acknowledged write survives the loss of any minority of the nodes.

Start a three-node cluster on this machine:   balsa demo
Start a single node:                          balsa serve --id 1 --rpc-addr 127.0.0.1:21001 --api-addr 127.0.0.1:3001
Write a key:                                  balsa put hello world
Read it:                                      balsa get hello

Exit codes:
` + exitCodesHelp,
		Version:       version(),
		SilenceErrors: true,
		SilenceUsage:  true,

		Args: onlyCommands,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetVersionTemplate("balsa {{.Version}}\n")
	root.SetGlobalNormalizationFunc(flagName)
	root.SetFlagErrorFunc(flagError)
	flagvalue.ShortenHelp(root)
	root.AddGroup(
		&cobra.Group{ID: groupServer, Title: "Run nodes:"},
		&cobra.Group{ID: groupClient, Title: "Use and test a cluster:"},
		&cobra.Group{ID: groupMembers, Title: "Manage members:"},
		&cobra.Group{ID: groupLearn, Title: "Learn Raft:"},
	)
	root.AddCommand(newServe(), newDemo(), newCert(), newToken(), newRecover(), newPut(), newGet(), newDel(), newTxn(), newWatch(), newStatus(), newVersion())
	root.AddCommand(newBackup(), newInspect(), newRestore())
	root.AddCommand(newList(), newExport(), newImport())
	root.AddCommand(newLock(), newElect(), newRegister(), newServices())
	root.AddCommand(newBench(), newCheck(), newTorture(), newSim(), newLab(), newExercise())
	root.AddCommand(newInit(), newMembers(), newAdd(), newRemove(), newPromote(), newDemote(), newTransfer())
	for _, cmd := range root.Commands() {
		duration.UseIn(cmd.Flags())
	}
	return root
}

// onlyCommands rejects an unknown command and suggests the one that was probably meant.
func onlyCommands(root *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if typed, name := otherTools(root, args); name != "" {
		return usageErrorf(root, "unknown command %q; did you mean %q?", typed, name)
	}
	// Two different letters are a typing error in a long word, but another word in a short one.
	root.SuggestionsMinimumDistance = 1 + len(args[0])/5
	if near := root.SuggestionsFor(args[0]); len(near) > 0 {
		return usageErrorf(root, "unknown command %q; did you mean %q?", args[0], near[0])
	}
	return usageErrorf(root, "unknown command %q", args[0])
}

// otherTools returns the command that does the same as one of etcd, Consul, rqlite or Redis,
// and the words that name it there. Each command lists its other names in SuggestFor. Some
// consist of several words, as in "etcdctl member add".
func otherTools(root *cobra.Command, args []string) (typed, name string) {
	for words := min(len(args), 3); words > 0; words-- {
		typed := strings.Join(args[:words], " ")
		for _, c := range root.Commands() {
			if slices.ContainsFunc(c.SuggestFor, func(other string) bool { return strings.EqualFold(other, typed) }) {
				return typed, c.Name()
			}
		}
	}
	return "", ""
}

// flagName accepts underscores in place of the dashes of a flag, and --node_id as an
// alias of --node-name. Despite its spelling, that alias sets the name in gossip; the ID of a node is --id.
func flagName(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name == "node_id" {
		return "node-name"
	}
	return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
}
