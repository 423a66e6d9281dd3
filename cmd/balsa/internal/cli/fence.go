package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/kv"
)

// lockVariable names the lock in the environment of a program that runs under it, as KEY@TOKEN.
const lockVariable = envPrefix + "LOCK"

// lockClusterVariable names the cluster of that lock. Another cluster may issue the same tokens.
const lockClusterVariable = lockVariable + "_CLUSTER"

// outerLocksVariable has the locks of the jobs around that one, like the query of a URL: CLUSTER=KEY@TOKEN&...
const outerLocksVariable = envPrefix + "OUTER_LOCKS"

// lockEnvironment returns the variables of a job under a lock.
func (c *connection) lockEnvironment(lock *client.Lock) []string {
	cluster, outer := c.opened.ClusterID(), url.Values{}
	if held := os.Getenv(lockVariable); held != "" {
		outer, _ = url.ParseQuery(os.Getenv(outerLocksVariable))
		outer.Add(cmp.Or(os.Getenv(lockClusterVariable), cluster), held)
	}
	// If the job has followed its cluster through a restore, its earlier locks are lost, and its writes must fail.
	if parent := c.parentCluster(); parent != cluster {
		outer[cluster] = append(outer[cluster], outer[parent]...)
	}
	return []string{
		fmt.Sprintf("%s=%s@%d", lockVariable, lock.Key(), lock.Token()),
		lockClusterVariable + "=" + cluster,
		outerLocksVariable + "=" + outer.Encode(),
	}
}

const (
	ifHeldFlag = "if-held"
	unfenced   = "to write without the lock, add --" + ifHeldFlag + "=false"
)

// writeCommand is a command that writes keys. In a job under a lock, it fences its writes.
type writeCommand struct {
	keyCommand
	ifHeld bool
	// fence and the keys of its locks are set by open, unless the writes are unfenced.
	fence *client.Fence
	locks []string
}

func (w *writeCommand) addFlags(cmd *cobra.Command) {
	w.keyCommand.addFlags(cmd)
	// No variable sets this flag: a forgotten one would unfence all jobs.
	cmd.Flags().BoolVar(&w.ifHeld, ifHeldFlag, false,
		"write only while the lock in $"+lockVariable+" is held (default true under balsa lock and balsa elect)")
}

func (w *writeCommand) isFenced() bool {
	if w.flags.Changed(ifHeldFlag) {
		return w.ifHeld
	}
	return os.Getenv(lockVariable) != ""
}

// cannotFence returns the error for a write that a fenced command refuses.
func cannotFence(cmd *cobra.Command, what string) error {
	return usageErrorf(cmd, "a lock cannot fence %s; %s", what, unfenced)
}

// open returns a client. If the writes are fenced, it uses only the cluster of the innermost lock, and they need
// all locks that the job has in that cluster.
func (w *writeCommand) open(cmd *cobra.Command) (*client.Client, error) {
	if !w.isFenced() {
		return w.connection.open(cmd)
	}
	ofLock := os.Getenv(lockClusterVariable)
	if w.clusterID != "" && ofLock != "" && !strings.EqualFold(w.clusterID, ofLock) {
		return nil, usageErrorf(cmd, "the lock is held in cluster %s, but --cluster-id is %s; %s",
			ofLock, w.clusterID, unfenced)
	}
	w.clusterID = cmp.Or(ofLock, w.clusterID)
	outer, err := url.ParseQuery(os.Getenv(outerLocksVariable))
	if err != nil {
		return nil, usageErrorf(cmd, "$%s is not as balsa lock has set it: %v; %s", outerLocksVariable, err, unfenced)
	}
	c, err := w.connection.open(cmd)
	if err != nil {
		return nil, err
	}
	nest := c.Fence
	for _, held := range append(outer[ofLock], os.Getenv(lockVariable)) {
		at := strings.LastIndexByte(held, '@')
		token, err := strconv.ParseUint(held[at+1:], 10, 64)
		if at < 1 || err != nil || token == 0 {
			c.Close()
			return nil, usageErrorf(cmd, "a fenced write needs a lock in $%s, as KEY@TOKEN, but it is %q; "+
				"run this command with: balsa lock KEY -- COMMAND", lockVariable, held)
		}
		w.locks = append(w.locks, held[:at])
		w.fence = nest([]byte(held[:at]), token)
		nest = w.fence.Nested
	}
	return c, nil
}

// writeFenced carries out an operation if the lock is still held and, unless expected is nil, the key
// has that revision.
func (w *writeCommand) writeFenced(ctx context.Context, op client.Op, expected *uint64) (revision uint64, err error) {
	txn := client.Txn{Then: []client.Op{op}}
	if expected != nil {
		txn.If = []client.Condition{{Key: op.Key, Revision: *expected}}
	}
	result, err := w.fence.Txn(ctx, txn)
	return result.Revision, err
}

// deleteFenced deletes a key, and fails with ErrNotFound if it does not exist. A transaction does not say
// whether it has deleted anything. So each attempt expects a revision, first 0, and a conflict reveals the right one.
func (w *writeCommand) deleteFenced(ctx context.Context, key []byte) (revision uint64, err error) {
	var current uint64
	for began := time.Now(); ; {
		revision, err = w.writeFenced(ctx, client.DeleteOp(key), &current)
		if err == nil && current == 0 {
			return 0, client.ErrNotFound
		}
		failed, _ := errors.AsType[*client.Error](err)
		if !errors.Is(err, client.ErrConflict) || current != 0 && time.Since(began) > w.timeout {
			return revision, err
		}
		current = *failed.Problem.Revision
	}
}

// explain adds the next step to an error of the client.
func (w *writeCommand) explain(err error) error {
	failed, _ := errors.AsType[*client.Error](err)
	switch {
	case w.fence == nil || failed == nil:
	case failed.Kind == client.ErrOtherCluster:
		return &lockError{fmt.Sprintf("the lock is lost, or belongs to another cluster (%v); %s", err, unfenced),
			client.ErrLockLost}
	case failed.Kind == client.ErrForbidden:
		return fmt.Errorf("%w; a fenced write also reads the key of each lock, %q; %s", err, w.locks, unfenced)
	case failed.Problem != nil && failed.Problem.Type == wire.TooLarge:
		return fmt.Errorf("%w; a fenced write also has at most %d MiB and %d steps, unlike one with --%s=false",
			err, kv.MaxTxnBytes>>20, kv.MaxTxnSteps-len(w.locks), ifHeldFlag)
	}
	return w.connection.withAdvice(err)
}
