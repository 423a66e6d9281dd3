package cli

import (
	"bufio"
	"encoding/json"
	"io"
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
	)
	cmd := &cobra.Command{
		Use:        "list [PREFIX]",
		SuggestFor: []string{"ls", "keys", "scan", "range", "kv list"},
		Short:      "List keys and their values",
		Long: `List the keys that begin with PREFIX, or all keys, in the order of their bytes. Each line
contains a key and its value. Text with spaces or special characters is quoted. With --output
json, each line is a JSON object.`,
		Example: `  balsa list
  balsa list app/ --keys-only`,
		Args: optional("a prefix"),
		RunE: func(cmd *cobra.Command, args []string) error {
			print := printText
			if k.output == outputJSON {
				print = func(out *bufio.Writer, item client.Item) error {
					return printLine(out, wire.Item{KeyValue: wire.NewKeyValue(item.Key, item.Value), Revision: item.Revision})
				}
			}
			return k.printAll(cmd, args, options, limit, print)
		},
	}
	cmd.Flags().BoolVar(&options.KeysOnly, "keys-only", false, "omit the values")
	cmd.Flags().UintVar(&limit, "limit", 0, "stop after this `number` of keys; 0 means all")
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
	}
	out := bufio.NewWriter(cmd.OutOrStdout())
	printed := uint(0)
	for item, err := range c.All(cmd.Context(), []byte(strings.Join(args, "")), options) {
		if err == nil {
			err = print(out, item)
		}
		if err != nil {
			_ = out.Flush()
			return k.connection.withAdvice(err)
		}
		if printed++; printed == limit {
			break
		}
	}
	return out.Flush()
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

// printLine prints v as one line of JSON.
func printLine(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
