package cli

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
)

func newList() *cobra.Command {
	var (
		k       keyCommand
		options client.ListOptions
		limit   uint
		exact   bool
	)
	cmd := &cobra.Command{
		Use:        "list [PREFIX]",
		SuggestFor: []string{"ls", "keys", "scan", "range", "kv list"},
		Short:      "List keys and their values",
		Long: `List the keys that begin with PREFIX, or all keys, in the order of their bytes. Each line
contains a key and its value. Text with spaces or special characters is quoted. With --output
json, each line is a JSON object, with the session and the remaining ttl of a key that has them.

` + exactHelp,
		Example: `  balsa list
  balsa list app/ --keys-only`,
		Args: optional("a prefix"),
		RunE: func(cmd *cobra.Command, args []string) error {
			print := printText
			if k.output == outputJSON {
				print = printItem
				options.Sessions = true // otherwise, an import of the output would make locks permanent
			}
			options.Inexact = !exact
			return k.printAll(cmd, args, options, limit, print)
		},
	}
	cmd.Flags().BoolVar(&options.KeysOnly, "keys-only", false, "omit the values")
	cmd.Flags().UintVar(&limit, "limit", 0, "stop after this `number` of keys; 0 means all")
	addExactFlag(cmd, &exact)
	addStaleFlag(cmd.Flags(), &options.Stale)
	k.addFlags(cmd)
	return cmd
}

// printAll prints the keys with the prefix in args, but at most limit unless that is 0.
func (k *keyCommand) printAll(cmd *cobra.Command, args []string, options client.ListOptions, limit uint, print func(*bufio.Writer, client.Item) error) error {
	c, err := k.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	options.Limit = pageKeys
	if limit > 0 {
		options.Limit = int(min(limit, pageKeys))
		options.MaxKeys = int(min(limit, math.MaxInt))
	}
	out := bufio.NewWriterSize(cmd.OutOrStdout(), 64<<10)
	for item, err := range c.All(cmd.Context(), []byte(strings.Join(args, "")), options) {
		if err != nil {
			_ = out.Flush()
			return k.connection.withListAdvice(err)
		}
		if err := print(out, item); err != nil {
			return err
		}
	}
	return out.Flush()
}

// exactHelp ends the help of list and export.
const exactHelp = `The output shows the keys as of one revision, so it begins when all of them have been read.
More than 8 MiB are kept in $TMPDIR, or in memory if balsa cannot write there.`

func addExactFlag(cmd *cobra.Command, exact *bool) {
	cmd.Flags().BoolVar(exact, "exact", true,
		"show one revision; false prints keys as they arrive, and may show only a part of a transaction")
}

// withListAdvice is withAdvice for an error of [client.Client.All].
func (c *connection) withListAdvice(err error) error {
	if errors.Is(err, client.ErrCompacted) {
		return fmt.Errorf("the keys change too fast to be read at one revision: "+
			"try again, raise --watch-history on the nodes, or add --exact=false (%w)", err)
	}
	return c.withAdvice(err)
}

// pageKeys is the number of keys that a command requests at a time: as many as possible.
const pageKeys = 10_000

// printText prints a key and, if there is one, its value.
func printText(out *bufio.Writer, item client.Item) error {
	_, _ = out.WriteString(word(item.Key))
	if item.Value != nil {
		_, _ = out.WriteString(" " + word(item.Value))
	}
	return out.WriteByte('\n') // a writer that has failed returns the same error again
}

// printItem prints a key as a line of JSON.
func printItem(out *bufio.Writer, item client.Item) error {
	line := wire.Item{KeyValue: wire.NewKeyValue(item.Key, item.Value), Revision: item.Revision, Session: item.Session}
	if item.TTL != 0 {
		line.TTL = item.TTL.String()
	}
	return printLine(out, line)
}

// printLine prints v as one line of JSON.
func printLine(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
