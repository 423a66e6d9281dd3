package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/cmd/balsa/internal/cli/dump"
)

func newExport() *cobra.Command {
	var (
		k                      keyCommand
		options                = client.ListOptions{Limit: pageKeys, Sessions: true}
		exact, includeExpiring bool
	)
	cmd := &cobra.Command{
		Use:        "export [PREFIX]",
		SuggestFor: []string{"dump", "kv export"},
		Short:      "Write keys and values to stdout, for balsa import",
		Long: `Write the keys that begin with PREFIX, or all keys, to stdout. Each line is a JSON object with
the fields key and value. What is not valid UTF-8 is encoded in Base64, in the fields
key_base64 and value_base64. A key with a ttl has its remaining time in the field ttl.
The keys of sessions, such as locks and registrations, are omitted. If the export fails, its
last line is incomplete, and balsa import refuses it.

` + exactHelp,
		Example: `  balsa export > all.jsonl
  balsa export app/ | balsa import - --endpoints 127.0.0.1:4001`,
		Args: optional("a prefix"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out := cmd.OutOrStdout()
			e := exporter{out: dump.NewWriter(out), prefix: []byte(strings.Join(args, "")), options: options}
			e.options.Inexact = !exact
			e.includeExpiring = includeExpiring
			var err error
			if e.client, err = k.open(cmd); err == nil {
				defer e.client.Close()
				stop := startProgress(cmd, func() string {
					if n := e.written.Load(); n > 0 && !isTerminal(out) {
						return fmt.Sprintf("keys exported: %d", n)
					}
					return ""
				})
				err = e.run(cmd.Context(), isTerminal(out))
				stop()
			}
			if err != nil {
				if !isTerminal(out) {
					e.out.Abort()
				}
				return k.connection.withListAdvice(err)
			}
			err = e.out.Finish()
			e.warn(cmd)
			return err
		},
	}
	addExactFlag(cmd, &exact)
	addStaleFlag(cmd.Flags(), &options.Stale)
	cmd.GroupID = groupClient
	k.connection.addFlags(cmd.Flags())
	fromEnvironment(cmd, "")
	// No variable sets this flag: a forgotten one would copy locks.
	cmd.Flags().BoolVar(&includeExpiring, includeExpiringFlag, false,
		"also export the keys of sessions; an import makes them permanent")
	return cmd
}

// exporter writes the keys with a prefix.
type exporter struct {
	client  *client.Client
	prefix  []byte
	options client.ListOptions
	out     *dump.Writer
	written atomic.Int64
	// includeExpiring also writes the keys that an import would make permanent.
	includeExpiring bool
	// ofSessions counts the omitted keys.
	ofSessions int
}

func (e *exporter) run(ctx context.Context, toTerminal bool) error {
	if !toTerminal && !e.options.Inexact {
		if err := e.beginIfLong(ctx); err != nil {
			return err
		}
	}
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

// beginIfLong makes the output look incomplete while a long list is read: see [dump.Writer.Begin]. A short list
// may well be empty a moment later, and the line could then not be completed.
func (e *exporter) beginIfLong(ctx context.Context) error {
	first := client.ListOptions{KeysOnly: true, Sessions: true, Stale: e.options.Stale}
	page, err := e.client.List(ctx, e.prefix, first)
	if err != nil || !page.More || !slices.ContainsFunc(page.Items, e.includes) {
		return err
	}
	return e.out.Begin()
}

func (e *exporter) includes(item client.Item) bool {
	return item.Session == 0 || item.TTL != 0 || e.includeExpiring
}

func (e *exporter) write(item client.Item) error {
	if !e.includes(item) {
		e.ofSessions++
		return nil
	}
	e.written.Add(1)
	return e.out.Write(item)
}

func (e *exporter) warn(cmd *cobra.Command) {
	warnOfExpiring(cmd, e.ofSessions)
	if e.written.Load() == 0 && e.ofSessions == 0 && len(e.prefix) > 0 {
		notice(cmd.ErrOrStderr(), "no key begins with %q; to write a file, use: balsa export > FILE", e.prefix)
	}
}
