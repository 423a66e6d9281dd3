package cli

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/cmd/balsa/internal/dump"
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
	// expiring counts the omitted keys.
	expiring int
}

func (e *exporter) run(ctx context.Context) error {
	for item, err := range e.client.All(ctx, e.prefix, e.options) {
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
	if item.Session != 0 && e.options.Sessions {
		e.expiring++
		return nil
	}
	e.written.Add(1)
	return e.out.Write(item.Key, item.Value)
}

func (e *exporter) warn(cmd *cobra.Command) {
	warnOfExpiring(cmd, e.expiring)
	if e.written.Load() == 0 && e.expiring == 0 && len(e.prefix) > 0 {
		notice(cmd.ErrOrStderr(), "no key begins with %q; to write a file, use: balsa export > FILE", e.prefix)
	}
}
