package routes

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/kv/history"
)

// Watch follows the keys with these prefixes, until the response ends. It returns the revision at which to
// continue, and an error if the events contradict the acknowledged writes.
func (cs *Clients) Watch(ctx context.Context, n Node, after uint64, prefixes ...string) (uint64, error) {
	path := fmt.Sprintf("/api/watch?after=%d&prefix=%s", after, strings.Join(prefixes, "&prefix="))
	response, err := n.Send(ctx, Request{Path: path})
	if IsProblem(err, wire.Compacted) {
		return cs.Revision(), nil
	} else if err != nil {
		cs.onError(n, err)
		return after, nil
	}
	w := watch{prefixes: prefixes, after: after, until: after, reported: map[history.Text][]version{}}
	if err = w.read(response.Body); err == nil {
		err = w.compare(&cs.known)
	}
	if err != nil {
		return after, fmt.Errorf("n%d (GET %s): %w", n.ID, path, err)
	}
	return w.until, nil
}

// CheckUpdates follows a watch of the Go client until it ends. It returns an error if the updates contradict the
// acknowledged writes.
func (cs *Clients) CheckUpdates(prefix string, updates iter.Seq2[client.Update, error]) error {
	var w *watch
	for update, err := range updates {
		if err != nil {
			break
		}
		if w == nil || update.Full {
			w = &watch{prefixes: []string{prefix}, after: update.Revision, until: update.Revision, reported: map[history.Text][]version{}}
			continue
		}
		for _, change := range update.Changes {
			if err := w.add(update.Revision, change.Key, change.Value, change.Deleted); err != nil {
				return err
			}
		}
		w.until = max(w.until, update.Revision)
		if err := w.compare(&cs.known); err != nil {
			return err
		}
	}
	return nil
}

// checkPoll returns an error unless a long poll has reported exactly the changes of c.Key after a revision.
func (c call) checkPoll(after uint64, result wire.Changes) error {
	w := watch{key: c.Key, after: after, until: after, reported: map[history.Text][]version{}}
	for _, change := range result.Changes {
		key, value := change.Bytes()
		if err := w.add(change.Revision, key, value, change.Deleted); err != nil {
			return fmt.Errorf("%w: %v", ErrImpossible, err)
		}
		w.until = change.Revision
	}
	w.until = max(w.until, result.Revision)
	if err := w.compare(c.known); err != nil {
		return fmt.Errorf("%w: %v", ErrImpossible, err)
	}
	return nil
}

// watch contains the changes that one response has reported for a range of revisions.
type watch struct {
	key          history.Text
	prefixes     []string
	after, until uint64
	reported     map[history.Text][]version
}

func (w *watch) selects(key history.Text) bool {
	return key == w.key ||
		slices.ContainsFunc(w.prefixes, func(prefix string) bool { return strings.HasPrefix(string(key), prefix) })
}

func (w *watch) read(stream []byte) error {
	stream, _, _ = bytes.Cut(stream, []byte("event: "+wire.EventEnd))
	for line := range bytes.Lines(stream) {
		data, isData := bytes.CutPrefix(line, []byte("data: "))
		if !isData {
			continue
		}
		var event wire.Changes
		if err := decode(data, &event); err != nil {
			return err
		}
		for _, change := range event.Changes {
			key, value := change.Bytes()
			if err := w.add(event.Revision, key, value, change.Deleted); err != nil {
				return err
			}
		}
		w.until = max(w.until, event.Revision)
	}
	return nil
}

func (w *watch) add(revision uint64, key, value []byte, deleted bool) error {
	if revision <= w.until || !w.selects(history.Text(key)) {
		return fmt.Errorf("the watch reports a change of %q at revision %d, which is repeated or was not requested", key, revision)
	}
	w.reported[history.Text(key)] = append(w.reported[history.Text(key)], version{revision, !deleted, shorten(string(value))})
	return nil
}

func (w *watch) compare(known *versions) error {
	known.mu.Lock()
	defer known.mu.Unlock()
	for key, changes := range w.reported {
		for _, v := range changes {
			if sent, isOurs := known.sent[key]; isOurs && !sent[version{exists: v.exists, value: v.value}] {
				return fmt.Errorf("the watch reports a change of %q at revision %d that no client has made", key, v.index)
			}
		}
	}
	for key, acknowledged := range known.ofKey {
		if !w.selects(key) {
			continue
		}
		for _, v := range acknowledged {
			if w.after < v.index && v.index <= w.until && !slices.Contains(w.reported[key], v) {
				return fmt.Errorf("the watch has reached revision %d, but omits or alters the change of %q at revision %d", w.until, key, v.index)
			}
		}
	}
	return nil
}
