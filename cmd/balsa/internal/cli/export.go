package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/cmd/balsa/internal/dump"
	"balsa/cmd/internal/english"
)

func newExport() *cobra.Command {
	var (
		k               keyCommand
		options         = client.ListOptions{Limit: pageKeys}
		includeExpiring bool
	)
	cmd := &cobra.Command{
		Use:        "export [PREFIX]",
		SuggestFor: []string{"dump", "kv export"},
		Short:      "Write keys and values to stdout, for balsa import",
		Long: `Write the keys that begin with PREFIX, or all keys, to stdout. Each line is a JSON object with
the fields key and value. What is not valid UTF-8 is encoded in Base64, in the fields
key_base64 and value_base64. Locks and other keys that expire are omitted, because an import
would make them permanent.

A large export takes a while. Without --exact, it may or may not contain what is written in the
meantime. If it fails, its last line is incomplete, and balsa import refuses it.`,
		Example: `  balsa export > all.jsonl
  balsa export app/ | balsa import - --endpoints 127.0.0.1:4001`,
		Args: optional("a prefix"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out := cmd.OutOrStdout()
			e := exporter{out: dump.NewWriter(out), prefix: []byte(strings.Join(args, "")), options: options}
			e.options.Sessions = !includeExpiring
			var err error
			if e.client, err = k.open(cmd); err == nil {
				defer e.client.Close()
				stop := startProgress(cmd, func() string {
					if n := e.written.Load(); n > 0 && !isTerminal(out) {
						return fmt.Sprintf("keys exported: %d", n)
					}
					return ""
				})
				err = e.run(cmd.Context())
				stop()
			}
			if err != nil {
				if !isTerminal(out) {
					e.out.Abort()
				}
				return k.connection.withAdvice(err)
			}
			err = e.out.Finish()
			e.warn(cmd)
			return err
		},
	}
	cmd.Flags().BoolVar(&options.Exact, "exact", false, "export the keys as of one revision, even if they change meanwhile; needs memory for all of them")
	addStaleFlag(cmd.Flags(), &options.Stale)
	cmd.GroupID = groupClient
	k.connection.addFlags(cmd.Flags())
	fromEnvironment(cmd, "")
	// No variable sets this flag: a forgotten one would copy locks.
	cmd.Flags().BoolVar(&includeExpiring, includeExpiringFlag, false, "also export locks and other keys that expire; an import makes them permanent")
	return cmd
}

// exporter writes the keys with a prefix.
type exporter struct {
	client  *client.Client
	prefix  []byte
	options client.ListOptions
	out     *dump.Writer
	written atomic.Int64
	// expiring counts the omitted keys, and uncertain the written ones that may have had a session.
	expiring, uncertain int
}

func (e *exporter) run(ctx context.Context) error {
	for item, err := range e.client.All(ctx, e.prefix, e.options) {
		if errors.Is(err, client.ErrRejected) && e.options.Sessions {
			return e.runOnOlderNode(ctx)
		}
		if err == nil {
			err = e.write(item)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *exporter) write(item client.Item) error {
	e.options.After, e.options.MinRevision = item.Key, item.Applied
	if item.Session != 0 && e.options.Sessions {
		e.expiring++
		return nil
	}
	e.written.Add(1)
	return e.out.Write(item.Key, item.Value)
}

// concurrentReads is the number of keys that runOnOlderNode reads at the same time.
const concurrentReads = 128

// runOnOlderNode exports the remaining keys from a node that does not list sessions. It reads
// each key again, because a read reports the session.
func (e *exporter) runOnOlderNode(ctx context.Context) error {
	options := e.options
	options.Sessions = false
	var items []client.Item
	for item, err := range e.client.All(ctx, e.prefix, options) {
		if err != nil {
			return err
		}
		if items = append(items, item); len(items) == concurrentReads {
			if err := e.readAndWrite(ctx, items); err != nil {
				return err
			}
			items = items[:0]
		}
	}
	return e.readAndWrite(ctx, items)
}

func (e *exporter) readAndWrite(ctx context.Context, items []client.Item) error {
	current, errs := make([]client.Item, len(items)), make([]error, len(items))
	var reads sync.WaitGroup
	for i, item := range items {
		reads.Go(func() {
			if e.options.Stale {
				current[i], errs[i] = e.client.GetMinRevision(ctx, item.Key, item.Applied)
			} else {
				current[i], errs[i] = e.client.Get(ctx, item.Key)
			}
		})
	}
	reads.Wait()
	for i, item := range items {
		if errors.Is(errs[i], client.ErrNotFound) {
			if !e.options.Exact {
				continue
			}
			errs[i] = nil // it existed at the revision of the export
			e.uncertain++
		}
		if item.Session = current[i].Session; errs[i] == nil {
			errs[i] = e.write(item)
		}
		if errs[i] != nil {
			return errs[i]
		}
	}
	return nil
}

func (e *exporter) warn(cmd *cobra.Command) {
	warnOfExpiring(cmd, e.expiring)
	if e.uncertain > 0 {
		notice(cmd.ErrOrStderr(), "the export has %s that other clients have deleted meanwhile, and the node is too old to tell whether they were locks: "+
			"upgrade it, or export without --exact", english.Count(e.uncertain, "key"))
	}
	if e.written.Load() == 0 && e.expiring == 0 && len(e.prefix) > 0 {
		notice(cmd.ErrOrStderr(), "no key begins with %q; to write a file, use: balsa export > FILE", e.prefix)
	}
}
