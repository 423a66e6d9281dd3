package cli

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/raft"
)

// keyCommand contains the flags shared by put, get and del.
type keyCommand struct {
	connection
	output outputFormat
}

func (k *keyCommand) addFlags(cmd *cobra.Command) {
	cmd.GroupID = groupClient
	k.connection.addFlags(cmd.Flags())
	addOutputFlag(cmd.Flags(), &k.output)
	fromEnvironment(cmd, "")
}

// printWritten prints the result of put and del.
func (k *keyCommand) printWritten(cmd *cobra.Command, key string, revision uint64) error {
	if k.output == outputJSON {
		return printJSON(cmd.OutOrStdout(), wire.Item{KeyValue: wire.NewKeyValue([]byte(key), nil), Revision: revision})
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "ok, revision %d\n", revision)
	return err
}

// maxFromStdin bounds the memory for a value from stdin. It exceeds the largest value that
// any node accepts, so a truncated value is always rejected, never stored.
const maxFromStdin = raft.MaxEntryData + 1

func newPut() *cobra.Command {
	var (
		k        writeCommand
		expected *uint64
		ttl      time.Duration
	)
	cmd := &cobra.Command{
		Use:        "put KEY VALUE",
		SuggestFor: []string{"set", "write", "kv put"},
		Short:      "Write a key",
		Long: "Write a key. If VALUE is -, the value is read from stdin, which must not be empty.\n\n" +
			retryHelp,
		Example: `  balsa put hello world
  balsa put config - < config.json
  balsa put config v2 --if-revision 12 --retry
  balsa put cache/page - --ttl 30s < page.html`,
		Args: exactly("a key", "a value"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if k.isFenced() && ttl != 0 {
				return cannotFence(cmd, "a write with --ttl")
			}
			value := []byte(args[1])
			if args[1] == "-" {
				var err error
				if value, err = io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxFromStdin)); err != nil {
					return fmt.Errorf("reading the value from stdin: %w", err)
				}
				if len(value) == 0 { // probably, the command before this one in a pipeline has failed
					return usageErrorf(cmd, `stdin is empty, so nothing was written; `+
						`to store an empty value, use balsa put KEY ""`)
				}
			}
			c, err := k.open(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			var revision uint64
			switch {
			case k.fence != nil:
				revision, err = k.writeFenced(cmd.Context(), client.PutOp([]byte(args[0]), value), expected)
			case ttl != 0 && expected != nil:
				revision, err = c.CompareAndSetExpiring(cmd.Context(), []byte(args[0]), *expected, value, ttl)
			case ttl != 0:
				revision, err = c.PutExpiring(cmd.Context(), []byte(args[0]), value, ttl)
			case expected != nil:
				revision, err = c.CompareAndSet(cmd.Context(), []byte(args[0]), *expected, value)
			default:
				revision, err = c.Put(cmd.Context(), []byte(args[0]), value)
			}
			if err != nil {
				return nameMissingKey(k.explain(err), args[0])
			}
			return k.printWritten(cmd, args[0], revision)
		},
	}
	revisionFlag(cmd.Flags(), &expected, 0, "write only if the key has this `revision`; 0 means only if the key does not exist")
	addTTLFlag(cmd.Flags(), &ttl, "delete the key after this `time`, from 2s to 720h, unless it is written again")
	k.addRetryFlag(cmd.Flags())
	k.addFlags(cmd)
	return cmd
}

// readItem is the result of get.
type readItem struct {
	wire.Item
	Applied uint64 `json:"applied_index"`
	Session uint64 `json:"session,omitempty"`
}

func newGet() *cobra.Command {
	var (
		k     keyCommand
		stale bool
	)
	cmd := &cobra.Command{
		Use:        "get KEY",
		SuggestFor: []string{"read", "exists", "kv get"},
		Short:      "Read a key",
		Long: `Read a key. The read is linearizable: it sees every write that was acknowledged before.
With --stale, any node answers from its local state, which may be out of date.

The value is written to stdout unchanged. Only on a terminal, control characters are shown as
text, such as \x1b, and a line break follows.

To read several keys, use balsa list.`,
		Args: exactly("a key"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := k.open(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			read := c.Get
			if stale {
				read = c.GetStale
			}
			item, err := read(cmd.Context(), []byte(args[0]))
			if err != nil {
				return nameMissingKey(k.withAdvice(err), args[0])
			}
			out := cmd.OutOrStdout()
			if k.output == outputJSON {
				pair := wire.NewKeyValue(item.Key, item.Value)
				return printJSON(out, readItem{wire.Item{KeyValue: pair, Revision: item.Revision}, item.Applied, item.Session})
			}
			_, err = out.Write(item.Value)
			if isTerminal(out) {
				fmt.Fprintln(out)
			}
			return err
		},
	}
	addStaleFlag(cmd.Flags(), &stale)
	k.addFlags(cmd)
	return cmd
}

func addStaleFlag(flags *pflag.FlagSet, stale *bool) {
	flags.BoolVar(stale, "stale", false, "read the local state of any node; works without a leader, but may be out of date")
}

func newDel() *cobra.Command {
	var (
		k        writeCommand
		expected *uint64
		prefix   bool
	)
	cmd := &cobra.Command{
		Use:        "del KEY",
		SuggestFor: []string{"rm", "delete", "unlink", "unset", "kv delete"},
		Aliases:    []string{"delete"},
		Short:      "Delete a key",
		Long: `Delete a key. If the key does not exist, the exit code is 3.

With --prefix, delete all keys that begin with KEY, up to 1000 at once. If there are more, other
clients see some of them deleted before the others.

` + retryHelp,
		Example: `  balsa del hello
  balsa del lock --if-revision 12 --retry
  balsa del --prefix app/`,
		Args: exactly("a key"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if prefix && expected != nil {
				return usageErrorf(cmd, "--if-revision applies to one key, so it cannot be used with --prefix; to delete several keys under a condition, use balsa txn --if KEY@REVISION")
			}
			if prefix {
				return k.deletePrefix(cmd, args[0])
			}
			c, err := k.open(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			var revision uint64
			switch key := []byte(args[0]); {
			case k.fence != nil && expected != nil:
				revision, err = k.writeFenced(cmd.Context(), client.DeleteOp(key), expected)
			case k.fence != nil:
				revision, err = k.deleteFenced(cmd.Context(), key)
			case expected != nil:
				revision, err = c.CompareAndDelete(cmd.Context(), key, *expected)
			default:
				revision, err = c.Delete(cmd.Context(), key)
			}
			if err != nil {
				return nameMissingKey(k.explain(err), args[0])
			}
			return k.printWritten(cmd, args[0], revision)
		},
	}
	revisionFlag(cmd.Flags(), &expected, 1, "delete only if the key has this `revision`")
	k.addRetryFlag(cmd.Flags())
	k.addFlags(cmd)
	// No variable sets this flag: a forgotten one would delete more than intended.
	cmd.Flags().BoolVar(&prefix, "prefix", false, "delete all keys that begin with KEY")
	return cmd
}

// revisionFlag adds the flag --if-revision. The flag rejects a revision that is less than lowest.
func revisionFlag(flags *pflag.FlagSet, expected **uint64, lowest uint64, usage string) {
	flags.Func("if-revision", usage, func(text string) error {
		revision, err := strconv.ParseUint(text, 10, 64)
		if err == nil && revision < lowest {
			err = fmt.Errorf("want %d or higher", lowest)
		}
		*expected = &revision
		return err
	})
}

// missingKeyError is the error about a key that does not exist. It names the key instead of
// the node that was asked.
type missingKeyError struct {
	key string
	err error
}

func (e *missingKeyError) Error() string { return fmt.Sprintf("%v: %q", client.ErrNotFound, e.key) }
func (e *missingKeyError) Unwrap() error { return e.err }

func nameMissingKey(err error, key string) error {
	if errors.Is(err, client.ErrNotFound) {
		return &missingKeyError{key, err}
	}
	return err
}
