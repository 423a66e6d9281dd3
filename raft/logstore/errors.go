package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"uuid"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

var (
	// ErrInUse means that another process has locked the directory.
	ErrInUse = errors.New("the directory is in use by another balsa process: " +
		"stop that one first, or give this node a data directory of its own")
	// ErrUnusable matches a [CorruptError] or [MarkerError] after which the node cannot run with this
	// log. It must be replaced, or a cluster must be recovered from it.
	ErrUnusable = errors.New("the node cannot run with this log")
	// errClosed means that the store is closed.
	errClosed = errors.New("the log store is closed")
	// errNotEmpty means that this data directory already belongs to a cluster, so it
	// cannot be used to bootstrap a new one.
	errNotEmpty = errors.New("the data directory already holds the state of a cluster member: " +
		"start the node without bootstrapping a cluster, or bootstrap the cluster with a new data directory")
	// ErrNothingToRecover means that the data directory has no log to recover a cluster
	// from.
	ErrNothingToRecover = errors.New("the data directory has no log to recover a cluster from: " +
		"use the data directory of a former member of the cluster")
)

// WrongNodeError means that the data directory belongs to another node.
type WrongNodeError struct {
	Dir           string
	Stored, Given raft.NodeID
}

func (e *WrongNodeError) Error() string {
	return fmt.Sprintf("%q is the log of node %d, but this node was started as node %d: "+
		"start it as node %d, or give node %d a data directory of its own",
		e.Dir, uint64(e.Stored), uint64(e.Given), uint64(e.Stored), uint64(e.Given))
}

// wrongClusterError means that the node already belongs to another cluster. A node
// never changes its cluster; only [Store.Recover] makes a new cluster from an old one.
type wrongClusterError struct {
	dir           string
	stored, given [16]byte
}

func (e *wrongClusterError) Error() string {
	return fmt.Sprintf("%q belongs to cluster %s and cannot join cluster %s: "+
		"correct the addresses of the seed nodes, or give this node a new data directory",
		e.dir, uuid.UUID(e.stored), uuid.UUID(e.given))
}

// formatError means that another version of the program wrote the store, with a layout
// that this one does not know. The store is not damaged.
type formatError struct {
	dir           string
	stored, known uint32
}

func (e *formatError) Error() string {
	if e.stored > e.known {
		return fmt.Sprintf("%q was written by a newer version of balsa: it has layout version %d, but this program supports only up to version %d. "+
			"Nothing is lost: keep the data directory, and start the node with the newer version", e.dir, e.stored, e.known)
	}
	return fmt.Sprintf("%q is a log store of layout version %d, which is older than the first release; this program writes version %d: "+
		"use the version of balsa that wrote it", e.dir, e.stored, e.known)
}

// CorruptError means that stored data is damaged or missing. The node must not continue
// with it in the cluster: it may have acknowledged the lost data.
type CorruptError struct {
	// Dir is the directory of the store.
	Dir string
	// File is the damaged file, if known.
	File string
	// Index is the index of the damaged entry, or zero if other data is damaged.
	Index raft.Index
	// Err is the cause. It wraps raft.ErrCorrupt if a check of this package failed;
	// otherwise it is Pebble's error.
	Err error

	// remedy tells the operator what to do. Default remedyReplace.
	remedy string
}

const (
	remedyReplace = "Keep the data directory, and do not start an older copy of it, which lacks votes and entries that this node has acknowledged. " +
		"If a majority of the voters runs without this node, remove this node from the cluster, " +
		"and let it join again with a new directory. Otherwise recover a cluster from this directory"
	remedyOthers = "Start this node again: it truncates its log there and receives the removed entries from the leader. " +
		"Until then, it votes only for nodes that have them"
	remedyAlone = "No other server votes, so none could send the entry again, and the log is not truncated. " +
		"Keep the data directory, and recover a cluster from it"
)

func (e *CorruptError) Error() string {
	where := fmt.Sprintf("the log store in %q", e.Dir)
	if e.File != "" {
		where += fmt.Sprintf(" (file %q)", e.File)
	}
	what := "is damaged"
	if e.Index != 0 {
		what = fmt.Sprintf("is damaged at entry %d", e.Index)
	}
	// The first line of a Pebble error is the message; the rest are stack traces.
	cause, _, _ := strings.Cut(e.Err.Error(), "\n")
	return fmt.Sprintf("%s %s: %s. %s", where, what, cause, cmp.Or(e.remedy, remedyReplace))
}

func (e *CorruptError) Unwrap() error { return e.Err }

// Is reports whether the error is an [ErrUnusable]. It is not if a restart repairs the log.
func (e *CorruptError) Is(target error) bool {
	return target == ErrUnusable && e.remedy != remedyOthers
}

// readError describes an error from reading an entry or, if index is zero, other data.
// Damage becomes a [CorruptError]; other errors, such as a device that does not
// respond, do not.
func readError(dir string, index raft.Index, err error) error {
	if _, ok := errors.AsType[*CorruptError](err); ok || err == nil {
		return err
	}
	if !pebble.IsCorruptionError(err) && !errors.Is(err, raft.ErrCorrupt) {
		return fmt.Errorf("reading the log store in %q: %w", dir, err)
	}
	e := &CorruptError{Dir: dir, Index: index, Err: err}
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		e.File = info.Path
	}
	return e
}

func (s *Store) readError(index raft.Index, err error) error { return readError(s.dir, index, err) }
