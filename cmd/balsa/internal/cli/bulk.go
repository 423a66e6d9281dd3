package cli

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/internal/english"
)

// Commands that write many keys write them in transactions, which is several times faster than
// single writes. A batch for one transaction has up to batchKeys keys and batchBytes bytes. That
// is so little that the transaction is never too large as JSON, whatever the values contain.
const (
	batchKeys  = 1000
	batchBytes = 1 << 20
	// singleWriters is the number of keys that are written at the same time without a transaction.
	singleWriters = 64
)

// openForMany returns a client for a command that writes many keys. It retries each write until a
// node responds, because the longer a command runs, the more likely it is that a node fails.
func (c *connection) openForMany(cmd *cobra.Command) (*client.Client, error) {
	c.retry = true
	return c.open(cmd)
}

// writeMany carries out one operation for each item, and prints how many keys were written or
// deleted. If there are several items with the same key, the last one is written last.
func (k *keyCommand) writeMany(cmd *cobra.Command, c *client.Client, items iter.Seq2[client.Item, error], what string, op func(client.Item) client.Op) error {
	w := bulkWriter{client: c}
	stop := startProgress(cmd, func() string { return fmt.Sprintf("keys %s: %d", what, w.written.Load()) })
	err := inBatches(items, op, func(batch map[string]client.Op) error { return w.write(cmd.Context(), batch) })
	stop()
	if err != nil {
		return k.connection.withAdvice(fmt.Errorf("stopped after %s: %w", english.Count(int(w.written.Load()), "key"), err))
	}
	if k.output == outputJSON {
		return printJSON(cmd.OutOrStdout(), map[string]int64{what: w.written.Load()})
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "keys %s: %d\n", what, w.written.Load())
	return err
}

// deletePrefix deletes all keys that begin with prefix.
func (k *keyCommand) deletePrefix(cmd *cobra.Command, prefix string) error {
	if prefix == "" { // probably an unset variable in a script
		return usageErrorf(cmd, "the prefix is empty: this would delete all keys")
	}
	c, err := k.openForMany(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	keys := c.All(cmd.Context(), []byte(prefix), client.ListOptions{KeysOnly: true, Limit: pageKeys})
	return k.writeMany(cmd, c, keys, "deleted", func(item client.Item) client.Op { return client.DeleteOp(item.Key) })
}

// inBatches groups the operations for all items into batches by their keys. A later item with the
// same key replaces an earlier one of the same batch. A very large item has a batch of its own.
func inBatches(items iter.Seq2[client.Item, error], op func(client.Item) client.Op, write func(map[string]client.Op) error) error {
	batch, size := map[string]client.Op{}, 0
	for item, err := range items {
		if err != nil {
			return errors.Join(write(batch), err)
		}
		length := len(item.Key) + len(item.Value)
		if len(batch) == batchKeys || size+length > batchBytes {
			if err := write(batch); err != nil {
				return err
			}
			clear(batch)
			size = 0
		}
		batch[string(item.Key)] = op(item)
		size += length
	}
	return write(batch)
}

// bulkWriter writes batches of keys.
type bulkWriter struct {
	client  *client.Client
	written atomic.Int64
	// single is set after the cluster has rejected a transaction.
	single bool
}

// write carries out all operations, in one transaction if possible. If the cluster rejects that,
// a node runs an older version, or one of the keys or values is invalid. Single writes then
// succeed, or the error names the key.
func (w *bulkWriter) write(ctx context.Context, batch map[string]client.Op) error {
	if len(batch) < 2 || w.single {
		return w.writeSingly(ctx, batch)
	}
	_, err := w.client.Txn(ctx, client.Txn{Then: slices.Collect(maps.Values(batch))})
	if w.single = isRejected(err); w.single {
		return w.writeSingly(ctx, batch)
	}
	if err == nil {
		w.written.Add(int64(len(batch)))
	}
	return err
}

func isRejected(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && (e.Kind == client.ErrRejected || e.Kind == client.ErrTooLarge || e.Problem != nil && e.Problem.Type == wire.UnsupportedCommand)
}

// writeSingly carries out the operations one by one, several at a time. After an error, it cancels
// the others.
func (w *bulkWriter) writeSingly(ctx context.Context, batch map[string]client.Op) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	work := make(chan client.Op)
	var writers sync.WaitGroup
	for range min(singleWriters, len(batch)) {
		writers.Go(func() {
			for op := range work {
				if err := w.writeOne(ctx, op); err != nil {
					cancel(fmt.Errorf("key %.60q: %w", op.Key, err))
				}
			}
		})
	}
	for _, op := range batch {
		work <- op
	}
	close(work)
	writers.Wait()
	return context.Cause(ctx)
}

func (w *bulkWriter) writeOne(ctx context.Context, op client.Op) (err error) {
	if op.Delete {
		_, err = w.client.Delete(ctx, op.Key)
	} else {
		_, err = w.client.Put(ctx, op.Key, op.Value)
	}
	if errors.Is(err, client.ErrNotFound) {
		err = nil // another client has deleted it
	}
	if err == nil {
		w.written.Add(1)
	}
	return err
}
