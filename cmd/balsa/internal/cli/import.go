package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/cmd/balsa/internal/cli/dump"
	"balsa/cmd/internal/english"
	"balsa/cmd/internal/flagvalue"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/platform"
)

// includeExpiringFlag belongs to import and export.
const includeExpiringFlag = "include-expiring"

func newImport() *cobra.Command {
	var (
		k       writeCommand
		options dump.Options
		dryRun  bool
	)
	cmd := &cobra.Command{
		Use:        "import FILE",
		SuggestFor: []string{"load", "kv import"},
		Short:      "Write all keys in a file, also from etcd or Consul",
		Long: `Write all keys in a file, or in stdin if FILE is -. The file is the output of one or more of
these commands, and may be compressed with gzip:

  balsa export
  consul kv export
  etcdctl get --prefix "" -w json

The command checks the whole file first, and writes nothing if it is invalid or incomplete.
A pipe with more than 32 MiB needs space in $TMPDIR for that.

Existing keys are overwritten with the file's values, and other keys stay as they are. If a key
occurs twice, the last value wins.

A key with a ttl gets the time that it had left at the export, but at least 2s. Any other key that
already belongs to a session, such as a lock, stays with it, and is deleted when that session ends.
To make it permanent, delete it first.

The exports of etcd and Consul have no such times, so etcd's leased keys are skipped, and so are the
keys of consul lock and of Lock and Semaphore in Consul's Go client. Consul's export does not mark
other locks, such as those of consul kv put -acquire. Remove them from the file, or they become
permanent.

If the cluster fails meanwhile, some keys have been written. Run the command again.`,
		Example: `  balsa import all.jsonl --dry-run
  balsa import all.jsonl
  consul kv export | balsa import -`,
		Args: exactly("a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := k.openForMany(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			open := openInputTwice
			if dryRun {
				open = openInput
			}
			in, err := open(cmd, args[0])
			if err != nil {
				return err
			}
			defer in.close()
			keys, err := k.checkImport(cmd, in, options)
			switch {
			case err != nil:
				return fmt.Errorf("nothing was written: %s: %w", in.name, err)
			case dryRun && k.output == outputJSON:
				return printJSON(cmd.OutOrStdout(), map[string]int{"to_write": keys})
			case dryRun:
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "keys to write: %d\n", keys)
				return err
			}
			if _, err := in.Seek(0, io.SeekStart); err != nil {
				return err
			}
			return k.writeMany(cmd, c, "written", func(w *bulkWriter) error {
				return w.putAll(cmd.Context(), itemsIn(in, options))
			})
		},
	}
	k.addFlags(cmd)
	// No variables set these flags: a forgotten one would change what is written.
	flags := cmd.Flags()
	flags.BoolVar(&dryRun, "dry-run", false, "check the file and count its keys, but write nothing; needs no cluster")
	flagvalue.AddChoice(flags, &options.Format, "format", "the program that has written the keys, if jq has removed the fields that show it", dump.Auto, dump.Balsa, dump.Consul, dump.Etcd)
	flags.BoolVar(&options.AllowIncomplete, "allow-incomplete", false, "import a file even if it is cut off, or lacks keys or all values")
	flags.BoolVar(&options.IncludeExpiring, includeExpiringFlag, false,
		"also write the keys of sessions and leases; new ones become permanent")
	return cmd
}

// checkImport reads a whole file, prints its warnings, and returns the number of keys to write.
func (k *writeCommand) checkImport(cmd *cobra.Command, in *input, options dump.Options) (int, error) {
	large := 0
	stop := startProgress(cmd, func() string { return in.progress("") })
	summary, err := dump.Read(platform.DecodeText(in), options, func(item client.Item) error {
		key, value := item.Key, item.Value
		if k.fence != nil && item.TTL != 0 {
			return cannotFence(cmd, "the write of a key with a ttl")
		}
		if len(value) > kv.DefaultMaxValue {
			large++
		}
		return cmp.Or(raft.CheckSize("the key", len(key), kv.MaxKey), raft.CheckSize("the value", len(value), kv.MaxValue))
	})
	stop()
	if err != nil {
		return 0, err
	}
	for _, warning := range summary.Warnings {
		notice(cmd.ErrOrStderr(), "%s: %s", in.name, warning)
	}
	if large > 0 {
		notice(cmd.ErrOrStderr(), "%s has %s over %s: the nodes need a higher --max-value-size than the default",
			in.name, english.Count(large, "value"), new(byteSize(kv.DefaultMaxValue)))
	}
	warnOfExpiring(cmd, summary.Expiring)
	if summary.Keys+summary.Expiring == 0 {
		notice(cmd.ErrOrStderr(), "%s is empty: it has no keys; check the prefix and the exit code of the export", in.name)
	}
	return summary.Keys, nil
}

// itemsIn returns the keys in a file.
func itemsIn(file io.Reader, options dump.Options) iter.Seq2[client.Item, error] {
	return func(yield func(client.Item, error) bool) {
		stopped := errors.New("stopped")
		_, err := dump.Read(platform.DecodeText(file), options, func(item client.Item) error {
			if !yield(item, nil) {
				return stopped
			}
			return nil
		})
		if err != nil && !errors.Is(err, stopped) {
			yield(client.Item{}, err)
		}
	}
}

func warnOfExpiring(cmd *cobra.Command, omitted int) {
	if omitted > 0 {
		notice(cmd.ErrOrStderr(), "omitted %s of a session or a lease, such as locks: "+
			"an import would make them permanent; --%s includes them",
			english.Count(omitted, "key"), includeExpiringFlag)
	}
}
