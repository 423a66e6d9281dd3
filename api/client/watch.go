package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json/v2"
	"io"
	"iter"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"balsa/api/wire"
)

// Update is a step of a watch: all changes of one revision. An update without changes only
// reports how far the watch is. There is one at the beginning and one every two seconds, so a
// program that stores the revision of the last update can always continue from there.
type Update struct {
	// Revision is the revision of the changes. There are no other changes up to this one.
	Revision uint64
	Changes  []Change
	// Full is set only by [Client.Follow]: the changes are all keys that exist, and all
	// others are gone.
	Full bool
	// Address is the URL of the node that sent the update.
	Address string
}

// Change is a change of one key.
type Change struct {
	// Item has no value if the key was deleted.
	Item
	Deleted bool
	// Expired means that it was deleted because the session that it belonged to has ended.
	Expired bool
}

// Watch returns every change of the keys that begin with prefix, in the order of the
// revisions. If a node fails, the watch continues on another one without losing or repeating a
// change.
//
// It starts after the given revision, or at the current state of a node if that is 0. The call sends
// nothing: a watch begins only with its loop, so with 0, it misses the writes before its first update.
// To miss none, read first, and pass Item.Applied or Page.Revision.
//
// It ends with [ErrCompacted] if no node has the changes after the revision any more: read
// the keys again, or use [Client.Follow], which does so. If no node serves the watch for
// the client's timeout, it ends with [ErrUnavailable]: to continue, pass the revision of the last
// update. It ends with [ErrOtherCluster] if the cluster was replaced. A deadline of ctx limits
// the whole watch, and [Client.Close] ends it. The caller may take any time for an update.
func (c *Client) Watch(ctx context.Context, prefix []byte, after uint64) iter.Seq2[Update, error] {
	return func(yield func(Update, error) bool) {
		w := &watch{client: c, prefix: prefix, after: after, yield: yield}
		if err := w.run(ctx); err != nil {
			yield(Update{}, err)
		}
	}
}

// Follow returns all keys that begin with prefix, as one update with Full set, and then their
// changes like [Client.Watch]. If the changes since the last update are no longer available,
// it returns all keys again. If that happens right after a list, it first pauses for up to twice as long
// as that list took, so that callers on a slow link take turns. All keys are in memory at the same time.
//
// Like a watch, it ends with [ErrUnavailable] if the cluster is away for the client's timeout. A
// long-running program must then call it again, as the package's service example does.
func (c *Client) Follow(ctx context.Context, prefix []byte) iter.Seq2[Update, error] {
	return func(yield func(Update, error) bool) {
		const unlimited = math.MaxInt // the keys end up in memory anyway, so the list needs no file
		err := c.readExact(ctx, prefix, ListOptions{}, unlimited, unlimited, func(l *exactList) error {
			full := Update{Revision: l.changes.revision.Load(), Full: true}
			full.Changes = make([]Change, 0, l.earlier.count+len(l.last))
			err := l.merge(ctx, func(item Item) bool {
				full.Changes = append(full.Changes, Change{Item: item})
				return true
			})
			w := &watch{client: c, prefix: prefix, after: full.Revision, yield: yield}
			if err != nil || !yield(full, nil) {
				return err
			}
			return w.run(ctx)
		})
		if err != nil {
			yield(Update{}, err)
		}
	}
}

// watch is a watch in progress.
type watch struct {
	client *Client
	prefix []byte
	// after is the revision of the last update.
	after uint64
	yield func(Update, error) bool
	// outage begins with the watch, and again whenever a node has served it.
	outage outage
	// shortcut makes poll give up after one attempt. The waiters for a lock then list its queue,
	// for which a busy node has a reserve.
	shortcut bool
}

// outage records a watch's failed attempts since a node last served it.
type outage struct {
	// waited is the time spent on failed attempts and the pauses between them. It excludes the time
	// that the caller takes to handle an update, so that a slow caller cannot cause a timeout.
	waited   time.Duration
	failures int
	pause    time.Duration
	followed uint64 // as in request
	others   otherClusters
	// compacted and reason explain the outage better than a node that does not respond.
	compacted, reason *Error
}

// run passes on updates until the watch fails. It returns nil if the caller has left the loop.
func (w *watch) run(ctx context.Context) error {
	c, o := w.client, &w.outage
	ctx, cancel := c.untilClosed(ctx)
	defer cancel(nil)
	for at := int(c.lastWorking.Load()); ; {
		began := time.Now()
		served, failed := w.stream(ctx, at)
		switch {
		case failed == nil:
			return nil
		case c.isClosed():
			return closedError(failed)
		case ctx.Err() != nil:
			failed.ended = ctx.Err() // even after a deadline, which is the ordinary end of a watch
			return failed
		case !failed.retryable && failed.Kind != ErrCompacted:
			return failed
		case served:
			// Every node gets another chance, also this one: the connection may have ended
			// only because this process was busy or suspended.
			*o = outage{}
		default:
			o.failures++
		}
		if failed.Kind == ErrCompacted {
			o.compacted = failed // another node may have older changes
		} else if failed.Problem != nil {
			o.reason = failed
		}
		if c.isReplaced(&o.others, at, failed) {
			return failed
		}
		if followed := c.moveOn(at, failed, o.followed); followed != o.followed {
			o.followed, o.failures = followed, 0 // a round that begins at the leader skips no node
		}
		if served {
			at = c.anyBut(at)
			continue
		}
		at = c.instead(at, failed)
		o.waited += time.Since(began)
		// If no node responds to handshakes, each attempt takes handshakeTimeout, and also asks all the others.
		if o.failures == 0 || o.failures%len(c.nodes) != 0 && o.waited < c.timeout+handshakeTimeout {
			continue
		}
		// All nodes have failed.
		if o.compacted != nil {
			return o.compacted
		}
		if o.waited > c.timeout {
			return cmp.Or(o.reason, failed)
		}
		o.pause = min(max(firstPause, 2*o.pause), lastPause)
		o.waited += o.pause
		sleep(ctx, o.pause)
	}
}

// anyBut returns a random other node, if there is one. All watches of a node fail together, and should not all move to
// the same next one.
func (c *Client) anyBut(at int) int {
	return (at + 1 + rand.N(max(1, len(c.nodes)-1))) % len(c.nodes)
}

// stream passes on the events of one node, until it fails or, without an error, the caller leaves
// the loop. It reports whether the node has served the watch. A first mark is not enough for
// that: a node that fails right after it must still count as failed.
func (w *watch) stream(ctx context.Context, at int) (served bool, failed *Error) {
	r := request{method: http.MethodGet, path: "/api/watch?" + w.query().Encode(), followed: w.outage.followed}
	body, failed := w.client.openStream(ctx, at, r, silence)
	if failed != nil {
		return false, failed
	}
	defer body.close()
	began := time.Now()
	defer func() {
		if ctx.Err() == nil {
			w.client.reconnectAfter(failed, body.conn, began)
		}
	}()
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxAnswer)
	for first := true; ; first = false {
		name, data, err := nextEvent(lines)
		if w.client.isClosed() {
			err = ErrClosed // the buffer may still have events
		}
		if err != nil {
			return served, transportError(r, body.address, true, err)
		}
		if name == wire.EventEnd {
			problem := new(wire.Problem) // with the status that the response, a stream, cannot have
			if err := json.Unmarshal(data, problem); err != nil {
				return served, body.malformed(err)
			}
			return served, responseError(r, body.address, problem)
		}
		var changes wire.Changes
		if err := json.Unmarshal(data, &changes); err != nil {
			return served, body.malformed(err)
		}
		served = !first || len(changes.Changes) > 0
		w.after = changes.Revision
		update := updateOf(changes)
		update.Address = body.address
		passed := time.Now()
		if !w.yield(update, nil) {
			return served, nil
		}
		w.outage.waited -= time.Since(passed)
	}
}

// poll returns the next changes, which may have several revisions, or none after some time.
func (w *watch) poll(ctx context.Context, wait time.Duration) (Update, error) {
	query := w.query()
	query.Set("wait", wait.String())
	r := request{method: http.MethodGet, path: "/api/watch?" + query.Encode(), once: w.shortcut, lane: waitingLane}
	changes, err := requestJSON(ctx, w.client, r, func(c wire.Changes) bool { return c.Revision >= w.after })
	w.after = max(w.after, changes.Revision)
	return updateOf(changes), err
}

func (w *watch) query() url.Values {
	query := url.Values{"prefix": {string(w.prefix)}}
	if w.after != 0 {
		query.Set("after", strconv.FormatUint(w.after, 10))
	}
	return query
}

// nextEvent reads a server-sent event.
func nextEvent(lines *bufio.Scanner) (name string, data []byte, err error) {
	for lines.Scan() {
		line := lines.Bytes()
		if len(line) == 0 && data != nil {
			return name, data, nil
		}
		field, value, _ := bytes.Cut(line, []byte(": "))
		switch string(field) {
		case "event":
			name = string(value)
		case "data":
			data = bytes.Clone(value)
		}
	}
	return "", nil, cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}

func updateOf(changes wire.Changes) Update {
	update := Update{Revision: changes.Revision}
	for _, c := range changes.Changes {
		key, value := c.Bytes()
		revision := cmp.Or(c.Revision, changes.Revision)
		item := Item{Key: key, Value: value, Revision: revision, Applied: changes.Revision, Session: c.Session}
		if c.TTL != "" {
			item.TTL, _ = time.ParseDuration(c.TTL) // 0 if it is malformed, like a ttl that the node does not report
		}
		update.Changes = append(update.Changes, Change{Item: item, Deleted: c.Deleted, Expired: c.Expired})
	}
	return update
}
