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
	"time"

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
func (k *writeCommand) openForMany(cmd *cobra.Command) (*client.Client, error) {
	k.retry = true
	return k.open(cmd)
}

// writeMany carries out the operations that fill adds to the writer, and prints how many keys were
// written or deleted.
func (k *writeCommand) writeMany(cmd *cobra.Command, c *client.Client, what string, fill func(*bulkWriter) error) error {
	w := &bulkWriter{
		client: c,
		fence:  k.fence,
		locks:  k.locks,
		batch:  map[string]client.Op{},
		ttls:   map[string]time.Duration{},
	}
	stop := startProgress(cmd, func() string { return fmt.Sprintf("keys %s: %d", what, w.written.Load()) })
	err := fill(w)
	stop()
	if err != nil {
		return k.explain(fmt.Errorf("stopped after %s: %w", w.count(), err))
	}
	if k.output == outputJSON {
		return printJSON(cmd.OutOrStdout(), map[string]int64{what: w.written.Load()})
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "keys %s: %d\n", what, w.written.Load())
	return err
}

// deletePrefix deletes all keys that begin with prefix.
func (k *writeCommand) deletePrefix(cmd *cobra.Command, prefix string) error {
	if prefix == "" { // probably an unset variable in a script
		return usageErrorf(cmd, "the prefix is empty: this would delete all keys")
	}
	c, err := k.openForMany(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	return k.writeMany(cmd, c, "deleted", func(w *bulkWriter) error {
		return w.deleteAll(cmd.Context(), []byte(prefix))
	})
}

// bulkWriter writes batches of keys.
type bulkWriter struct {
	client *client.Client
	// fence guards each write, unless it is nil. locks has the keys that it compares.
	fence *client.Fence
	locks []string
	// batch contains the operations that have not been sent yet, by their keys.
	batch map[string]client.Op
	// ttls has the ttl of each put in batch that has one.
	ttls map[string]time.Duration
	// size is the number of bytes that have been added to batch.
	size    int
	written atomic.Int64
	// unknown counts the keys that may or may not have been written.
	unknown atomic.Int64
	// single is set after the cluster has rejected a transaction.
	single bool
}

// maxKeys returns how many keys fit into a batch. Each lock takes the place of one.
func (w *bulkWriter) maxKeys() int { return batchKeys - len(w.locks) }

// putAll writes all items. If several have the same key, the last one is written last.
func (w *bulkWriter) putAll(ctx context.Context, items iter.Seq2[client.Item, error]) error {
	for item, err := range items {
		if err != nil {
			return errors.Join(w.flush(ctx), err)
		}
		if err := w.add(ctx, client.PutOp(item.Key, item.Value)); err != nil {
			return err
		}
		if item.TTL != 0 {
			w.ttls[string(item.Key)] = item.TTL
		}
	}
	return w.flush(ctx)
}

// deleteAll deletes the keys with a prefix, all at once if they fit into a batch. Otherwise, each
// page of the list ends a batch. Nodes read every value that they delete while other writes wait,
// and a page covers at most 4 MiB of values, even though it omits them.
func (w *bulkWriter) deleteAll(ctx context.Context, prefix []byte) error {
	options := client.ListOptions{
		KeysOnly: true,
		Limit:    pageKeys,
	}
	var pending [][]client.Item
	for listed := 0; ; {
		page, err := w.client.List(ctx, prefix, options)
		if err != nil {
			return err
		}
		pending = append(pending, page.Items)
		if listed += len(page.Items); listed > w.maxKeys() {
			for _, items := range pending {
				if err := w.deleteItems(ctx, items); err != nil {
					return err
				}
			}
			pending = nil
		}
		if !page.More {
			return w.deleteItems(ctx, slices.Concat(pending...))
		}
		options.After = page.Items[len(page.Items)-1].Key
	}
}

func (w *bulkWriter) deleteItems(ctx context.Context, items []client.Item) error {
	for _, item := range items {
		if slices.Contains(w.locks, string(item.Key)) {
			continue // the later batches need the lock, and its holder deletes it
		}
		if err := w.add(ctx, client.DeleteOp(item.Key)); err != nil {
			return err
		}
	}
	return w.flush(ctx)
}

// add puts op into the batch, in place of an earlier operation with the same key. If op does not
// fit, add writes the batch first, so a very large operation has a batch of its own.
func (w *bulkWriter) add(ctx context.Context, op client.Op) error {
	length := len(op.Key) + len(op.Value)
	if len(w.batch) == w.maxKeys() || w.size+length > batchBytes {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	w.batch[string(op.Key)] = op
	delete(w.ttls, string(op.Key))
	w.size += length
	return nil
}

// flush writes the batch, and begins a new one. A transaction cannot contain a put with a ttl.
func (w *bulkWriter) flush(ctx context.Context) error {
	expiring := map[string]client.Op{}
	for key := range w.ttls {
		expiring[key] = w.batch[key]
		delete(w.batch, key)
	}
	err := w.write(ctx, w.batch)
	if err == nil {
		err = w.writeSingly(ctx, expiring)
	}
	clear(w.batch)
	clear(w.ttls)
	w.size = 0
	return err
}

// record counts the keys of a write that has returned err.
func (w *bulkWriter) record(keys int, err error) {
	switch {
	case err == nil:
		w.written.Add(int64(keys))
	case errors.Is(err, client.ErrOutcomeUnknown):
		w.unknown.Add(int64(keys))
	}
}

// count returns the number of written keys as text, or a range if some outcomes are unknown.
func (w *bulkWriter) count() string {
	written := w.written.Load()
	if unknown := w.unknown.Load(); unknown > 0 {
		return fmt.Sprintf("%d to %d keys", written, written+unknown)
	}
	return english.Count(int(written), "key")
}

// write carries out all operations, in one transaction if possible. If the cluster rejects that,
// its state version has no transactions yet, or one of the keys or values is invalid. Single writes then
// succeed, or the error names the key.
func (w *bulkWriter) write(ctx context.Context, batch map[string]client.Op) error {
	if len(batch) < 2 || w.single {
		return w.writeSingly(ctx, batch)
	}
	send := w.client.Txn
	if w.fence != nil {
		send = w.fence.Txn
	}
	_, err := send(ctx, client.Txn{Then: slices.Collect(maps.Values(batch))})
	if w.single = isRejected(err); w.single {
		return w.writeSingly(ctx, batch)
	}
	w.record(len(batch), err)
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
	switch ttl := w.ttls[string(op.Key)]; {
	case w.fence != nil:
		_, err = w.fence.Txn(ctx, client.Txn{Then: []client.Op{op}})
	case op.Delete:
		_, err = w.client.Delete(ctx, op.Key)
	case ttl != 0:
		_, err = w.client.PutExpiring(ctx, op.Key, op.Value, ttl)
	default:
		_, err = w.client.Put(ctx, op.Key, op.Value)
	}
	if errors.Is(err, client.ErrNotFound) {
		err = nil // another client has deleted it
	}
	w.record(1, err)
	return err
}
