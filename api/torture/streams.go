package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/kv/history"
)

// stream follows the changes of all keys. There is one stream for each node. It prefers this
// node, and continues on another one when the node fails.
type stream struct {
	run  *Run
	name string
	// client fails over to the other nodes, and only uses one node.
	client, only *client.Client

	mu sync.Mutex
	// begin is the revision after which the stream has all changes, up to revision.
	begin, revision uint64
	// changes has the changes of the keys that are not checked yet: see keyOf.
	changes map[history.Text][]history.Change
	// recent has the latest changes, to compare them with what a node returns again.
	recent   []history.Change
	advanced chan struct{} // closed when revision changes
	wrong    []string
}

const (
	maxRecent = 50_000
	// rereadInterval is the time between two comparisons.
	rereadInterval = 3 * time.Second
)

// startStreams starts a stream for each node. They begin at the current revision, so that no
// change of a new key is missing.
func (r *Run) startStreams(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	begin := uint64(0)
	for _, n := range r.failoverNodes {
		if status, err := n.store.(balsa).Status(ctx); err == nil {
			begin = max(begin, status.AppliedIndex)
		}
	}
	for i, n := range r.failoverNodes {
		s := &stream{
			run: r, name: fmt.Sprintf("the watch that prefers %s", r.cfg.Addresses[i]),
			client: n.store.(balsa).Client, only: r.nodes[i].store.(balsa).Client,
			begin: begin, revision: begin, changes: map[history.Text][]history.Change{}, advanced: make(chan struct{}),
		}
		r.streams = append(r.streams, s)
		r.watchers.Go(s.follow)
		r.watchers.Go(s.reread)
	}
}

func (s *stream) watch(c *client.Client, after uint64) iter.Seq2[client.Update, error] {
	return c.Watch(s.run.ending, []byte(s.run.prefix), after)
}

// follow receives updates until the run ends.
func (s *stream) follow() {
	for s.run.ending.Err() == nil {
		for update, err := range s.watch(s.client, s.revision) {
			switch {
			case err == nil:
				s.add(update)
			case errors.Is(err, client.ErrCompacted):
				// All nodes have restarted, for example. Begin again with new keys.
				s.mu.Lock()
				s.begin, s.revision, s.recent = 0, 0, nil
				clear(s.changes)
				s.mu.Unlock()
			}
		}
	}
}

func (s *stream) add(update client.Update) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.begin == 0 {
		s.begin = update.Revision
	}
	if update.Revision < s.revision || len(update.Changes) > 0 && update.Revision == s.revision {
		s.wrong = append(s.wrong, fmt.Sprintf("%s returned revision %d after %d", s.name, update.Revision, s.revision))
	}
	s.revision = update.Revision
	for _, change := range changesOf(update) {
		s.recent = append(s.recent, change)
		name := keyOf(change.Key)
		if _, known := s.changes[name]; known || !change.Deleted { // the deletion of a checked key comes later
			s.changes[name] = append(s.changes[name], change)
		}
	}
	if extra := len(s.recent) - maxRecent; extra > maxRecent/10 {
		s.recent = slices.Clone(s.recent[extra:])
	}
	close(s.advanced)
	s.advanced = make(chan struct{})
}

// keyOf returns the name of the [key] that a key in the store belongs to.
func keyOf(name history.Text) history.Text {
	of, _, _ := strings.Cut(string(name), "/")
	return history.Text(of)
}

func changesOf(update client.Update) []history.Change {
	var changes []history.Change
	for _, c := range update.Changes {
		changes = append(changes, history.Change{Revision: c.Revision, Key: history.Text(c.Key), Value: history.Text(c.Value), Deleted: c.Deleted})
	}
	return changes
}

// errGap means that a stream has begun after the key was created.
var errGap = errors.New("the changes of this key are incomplete")

// take returns all changes of a key up to a revision, as soon as the stream has them. It fails
// with errGap, or when the run ends.
func (s *stream) take(key history.Text, created, until uint64) ([]history.Change, error) {
	for {
		s.mu.Lock()
		reached, advanced := s.revision >= until && s.begin != 0, s.advanced
		if reached {
			defer s.mu.Unlock()
			changes := s.changes[key]
			delete(s.changes, key)
			if s.begin >= created {
				return nil, errGap
			}
			return slices.DeleteFunc(changes, func(c history.Change) bool { return c.Revision > until }), nil
		}
		s.mu.Unlock()
		select {
		case <-advanced:
		case <-s.run.ending.Done():
			return nil, fmt.Errorf("%s did not catch up in time", s.name)
		}
	}
}

// reread regularly reads the oldest changes that the node still has, and compares them. An
// error at the beginning of its history would otherwise remain hidden, because clients rarely
// continue exactly there. It also compares lists of all keys.
func (s *stream) reread() {
	var previous, latest client.Page
	for ; s.run.working.Err() == nil; load.Pause(s.run.working, rereadInterval) {
		s.comparePages(previous, latest)
		previous = latest
		latest, _ = s.only.List(s.run.ending, []byte(s.run.prefix), client.ListOptions{Limit: 10_000})
		oldest := s.oldest()
		s.mu.Lock()
		until := s.revision
		known := s.begin != 0 && len(s.recent) > 0 && s.recent[0].Revision <= oldest && oldest < until
		s.mu.Unlock()
		if !known {
			continue
		}
		var again []history.Change
		for update, err := range s.watch(s.only, oldest) {
			if err != nil {
				break
			}
			if again = append(again, changesOf(update)...); update.Revision >= until {
				s.compare(again, oldest, until)
				break
			}
		}
	}
}

// oldest returns the revision at which the history of the node begins, or 0 if it is unknown.
func (s *stream) oldest() uint64 {
	for _, err := range s.watch(s.only, 1) {
		if e, ok := errors.AsType[*client.Error](err); ok && e.Kind == client.ErrCompacted && e.Problem.Revision != nil {
			return *e.Problem.Revision
		}
		break
	}
	return 0
}

// compare compares the changes after one revision and up to another with the recorded ones.
func (s *stream) compare(again []history.Change, after, until uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.recent) == 0 || s.recent[0].Revision > after {
		return // the stream has begun again in the meantime
	}
	outside := func(c history.Change) bool { return c.Revision <= after || c.Revision > until }
	again = slices.DeleteFunc(again, outside)
	recorded := slices.DeleteFunc(slices.Clone(s.recent), outside)
	if !slices.Equal(again, recorded) {
		s.wrong = append(s.wrong, fmt.Sprintf("a node returned %d changes after revision %d up to %d, but %s had received %d: %s",
			len(again), after, until, s.name, len(recorded), firstDifference(recorded, again)))
	}
}

// comparePages checks that the changes between two lists explain their difference. It ignores
// the keys after the end of either list, and failed requests, which have no revision.
func (s *stream) comparePages(before, after client.Page) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if before.Revision == 0 || after.Revision == 0 || s.revision < after.Revision ||
		len(s.recent) == 0 || s.recent[0].Revision > before.Revision {
		return
	}
	if after.Revision < before.Revision {
		s.wrong = append(s.wrong, fmt.Sprintf("a node listed the keys at revision %d, and later at %d", before.Revision, after.Revision))
		return
	}
	want, got := contentsOf(before), contentsOf(after)
	for _, change := range s.recent {
		if change.Revision > before.Revision && change.Revision <= after.Revision {
			want[change.Key] = change
		}
	}
	maps.DeleteFunc(want, func(_ history.Text, c history.Change) bool { return c.Deleted })
	for _, page := range []client.Page{before, after} {
		if page.More {
			last := history.Text(page.Items[len(page.Items)-1].Key)
			beyond := func(key history.Text, _ history.Change) bool { return key > last }
			maps.DeleteFunc(want, beyond)
			maps.DeleteFunc(got, beyond)
		}
	}
	if !maps.Equal(want, got) {
		byRevision := func(a, b history.Change) int { return cmp.Compare(a.Revision, b.Revision) }
		s.wrong = append(s.wrong, fmt.Sprintf("a node listed %d keys at revision %d, but %s and the list at revision %d make %d: %s",
			len(got), after.Revision, s.name, before.Revision, len(want),
			firstDifference(slices.SortedFunc(maps.Values(want), byRevision), slices.SortedFunc(maps.Values(got), byRevision))))
	}
}

func contentsOf(page client.Page) map[history.Text]history.Change {
	contents := map[history.Text]history.Change{}
	for _, item := range page.Items {
		key := history.Text(item.Key)
		contents[key] = history.Change{Revision: item.Revision, Key: key, Value: history.Text(item.Value)}
	}
	return contents
}

func firstDifference(want, got []history.Change) string {
	for i := range max(len(want), len(got)) {
		switch {
		case i >= len(got) || i < len(want) && want[i].Revision < got[i].Revision:
			return fmt.Sprintf("the change of %q at revision %d is missing", want[i].Key, want[i].Revision)
		case i >= len(want) || want[i] != got[i]:
			return fmt.Sprintf("the change of %q at revision %d is new", got[i].Key, got[i].Revision)
		}
	}
	return ""
}

// reached returns a revision at or after that of the last operation, or 0 if no node responds.
func (w *worker) reached() uint64 {
	b, ok := w.failoverNode.store.(balsa)
	if !ok {
		return 0
	}
	page, _ := b.List(w.ending, []byte(w.prefix), client.ListOptions{Limit: 1, KeysOnly: true})
	return page.Revision
}

// listing is a client that reads a key by listing all keys with its name as prefix.
type listing struct{ balsa }

func (c listing) do(ctx context.Context, in history.Input, timeout time.Duration) (history.Output, error) {
	if in.Kind != history.Get {
		return c.balsa.do(ctx, in, timeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	page, err := c.List(ctx, []byte(in.Key), client.ListOptions{})
	if err != nil {
		return history.Output{Outcome: history.Failed}, err
	}
	out := history.Output{Outcome: history.OK}
	for _, item := range page.Items {
		if string(item.Key) == string(in.Key) {
			out.Found, out.Value, out.Revision = true, history.Text(item.Value), item.Revision
		}
	}
	return out, nil
}
