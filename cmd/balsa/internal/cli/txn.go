package cli

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"balsa/api/wire"
	"balsa/raft/platform"
)

func newTxn() *cobra.Command {
	var (
		k   writeCommand
		txn wire.Txn
	)
	cmd := &cobra.Command{
		Use:        "txn",
		SuggestFor: []string{"transaction", "kv txn", "multi"},
		Short:      "Compare and write several keys at once",
		Long: `Write several keys at once, if others have the revisions that you expect. Either all writes
happen or none, and no other client can write in between. If a key has another revision,
nothing is written, and the exit code is 4.

balsa get --output json shows the revision of a key, and balsa put prints it.

With the argument -, the transaction is read from stdin, as JSON like that of POST /api/txn.
It can also have writes for the case that a comparison fails: {"if":[...],"then":[...],"else":[...]}.
The exit code is then 0 in both cases.

` + retryHelp,
		Example: `  balsa txn --if config@12 --put config=new --put config/changed-by=me
  balsa txn --if queue/7@12 --delete queue/7 --put running/7=worker-a
  balsa txn - < transaction.json`,
		Args: optional("-"),
		RunE: func(cmd *cobra.Command, args []string) error {
			empty := len(txn.If)+len(txn.Then) == 0
			switch {
			case len(args) == 1 && args[0] != "-":
				return usageErrorf(cmd, "unexpected argument %q: use flags, or - to read JSON from stdin", args[0])
			case len(args) == 1 && !empty:
				return usageErrorf(cmd, "--if, --put and --delete cannot be used together with JSON from stdin")
			case len(args) == 1:
				if err := readTxn(cmd.InOrStdin(), &txn); err != nil {
					return fmt.Errorf("reading the transaction from stdin: %w", err)
				}
			case empty:
				return usageErrorf(cmd, "the transaction is empty: use --if, --put or --delete, or - to read JSON from stdin")
			}
			return k.sendTxn(cmd, txn)
		},
	}
	k.addRetryFlag(cmd.Flags())
	k.addFlags(cmd)
	// No variables set these flags: a forgotten one would add a write.
	cmd.Flags().Func("if", "write only if a key has this revision, as `KEY@REVISION`; 0 means that it must not exist", func(text string) error {
		at := strings.LastIndexByte(text, '@')
		revision, err := strconv.ParseUint(text[at+1:], 10, 64)
		if at < 1 || err != nil {
			return errors.New("want a key and its revision, such as config@12")
		}
		key := wire.NewKeyValue([]byte(text[:at]), nil)
		txn.If = append(txn.If, wire.Condition{Key: key.Key, KeyBase64: key.KeyBase64, Revision: &revision})
		return nil
	})
	cmd.Flags().Func("put", "set a key to a value, as `KEY=VALUE`", func(text string) error {
		key, value, found := strings.Cut(text, "=")
		if !found || key == "" {
			return errors.New("want a key and its value, such as hello=world; use JSON from stdin for a key that contains =")
		}
		txn.Then = append(txn.Then, wire.TxnOperation{Op: wire.OpPut, KeyValue: wire.NewKeyValue([]byte(key), []byte(value))})
		return nil
	})
	cmd.Flags().Func("delete", "delete a `KEY`, if it exists", func(key string) error {
		txn.Then = append(txn.Then, wire.TxnOperation{Op: wire.OpDelete, KeyValue: wire.NewKeyValue([]byte(key), nil)})
		return nil
	})
	return cmd
}

// readTxn reads a transaction in the form of POST /api/txn. The node checks the rest.
func readTxn(in io.Reader, txn *wire.Txn) error {
	text, err := io.ReadAll(io.LimitReader(platform.DecodeText(in), wire.MaxTxnBody+1))
	switch {
	case err != nil:
		return err
	case len(text) > wire.MaxTxnBody:
		return fmt.Errorf("it is longer than %d bytes: split it", wire.MaxTxnBody)
	case len(bytes.TrimSpace(text)) == 0:
		return errors.New(`the input is empty: want {"if":[...],"then":[...]}`)
	case !utf8.Valid(text):
		return errors.New("the text is not valid UTF-8: save it as UTF-8, or use key_base64 and value_base64 for other bytes")
	}
	// Package encoding/json would use the second of two fields "if", and so drop comparisons.
	err = json.Unmarshal(text, txn, json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(true))
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return fmt.Errorf("line %d: invalid JSON: %w", 1+bytes.Count(text[:syntax.ByteOffset], []byte("\n")), syntax.Err)
	}
	if e, ok := errors.AsType[*json.SemanticError](err); ok {
		fault := "has an invalid value"
		if errors.Is(err, json.ErrUnknownName) {
			fault = "is an unknown field"
		}
		return fmt.Errorf(`%.60q %s: want {"if":[{"key":"a","revision":12}],"then":[{"op":"put","key":"a","value":"b"}]}`, cmp.Or(e.JSONPointer, "/"), fault)
	}
	return err
}

func (k *writeCommand) sendTxn(cmd *cobra.Command, txn wire.Txn) error {
	if k.isFenced() && len(txn.Else) > 0 {
		return cannotFence(cmd, `the writes in "else", because they would also happen once it is lost`)
	}
	c, err := k.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	send := c.SendTxn
	if k.fence != nil && len(txn.If)+len(txn.Then) > 0 { // with the fence, the node would accept an empty one
		send = k.fence.SendTxn
	}
	result, err := send(cmd.Context(), txn)
	switch {
	case err != nil:
		return k.explain(err)
	case k.output == outputJSON:
		return printJSON(cmd.OutOrStdout(), wire.TxnResult(result))
	case result.Succeeded:
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "ok, revision %d\n", result.Revision)
	default:
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "a comparison failed: the writes in \"else\" have happened, revision %d\n", result.Revision)
	}
	return err
}
