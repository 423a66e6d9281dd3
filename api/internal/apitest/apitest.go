// Package apitest provides the store and the cluster for the tests of package api and
// of its clients. Both can inject failures.
package apitest

import (
	"context"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/api"
	"balsa/kv"
	"balsa/kv/changes"
	"balsa/raft"
	"balsa/raft/node"
)

// Store is the real store of a single-node cluster, with an in-memory disk. It counts
// the calls, and each can be made to fail.
type Store struct {
	store    *kv.Store
	state    *kv.State
	proposer *proposer

	mu      sync.Mutex
	failure func(ctx context.Context) error
	calls   int
}

// MaxValue is the maximum length of a value in bytes.
const MaxValue = 1 << 20

// HistoryBytes limits the changes that a watch can continue from.
const HistoryBytes = MaxValue

// NewStore returns an empty store.
func NewStore(t testing.TB) *Store {
	t.Helper()
	s, err := openStore(func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.state.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func openStore(fatal func(error)) (*Store, error) {
	state, err := kv.OpenState("state", kv.Options{
		Identity: kv.Identity{Cluster: [16]byte{1}, Node: 1}, FS: vfs.NewMem(), CacheBytes: 1 << 20,
		Fatal: fatal, HistoryBytes: HistoryBytes,
	})
	if err != nil {
		return nil, err
	}
	options := kv.StoreOptions{MaxValue: MaxValue}
	p := &proposer{state: state}
	return &Store{store: kv.NewStore(state, p, noPeers{}, options), state: state, proposer: p}, nil
}

// Serve serves the API of an empty store with the newest state version, until stop is called. It is
// for Example functions, which have no testing.TB, so it panics on errors.
func Serve() (address string, stop func()) {
	must := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	s, err := openStore(must)
	must(err)
	must(s.raiseVersion(context.Background()))
	server := httptest.NewServer(api.New(api.Config{Store: Always(s), Cluster: &Cluster{}, NodeID: 1}))
	return server.Listener.Addr().String(), func() {
		server.Close()
		must(s.state.Close())
	}
}

// Always returns a value for api.Config.Store: that of a node that is always a member.
func Always(store api.Store) func() (api.Store, error) {
	return func() (api.Store, error) { return store, nil }
}

// proposer replaces Raft: it commits each command by applying it.
type proposer struct {
	mu    sync.Mutex
	state *kv.State
}

func (p *proposer) Leader() raft.NodeID { return 1 }
func (p *proposer) CheckRoom() error    { return nil }

func (p *proposer) Abandoned() (commands, bytes int) { return 0, 0 }

func (p *proposer) ProposeAll(_ context.Context, commands [][]byte) []node.Outcome {
	outcomes := make([]node.Outcome, len(commands))
	for i, command := range commands {
		outcomes[i].Result, outcomes[i].Err = p.append(raft.EntryCommand, command)
	}
	return outcomes
}

// append commits an entry by applying it.
func (p *proposer) append(kind raft.EntryKind, data []byte) (any, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last, err := p.state.Applied()
	if err != nil {
		return nil, err
	}
	id := raft.EntryID{Term: 1, Index: last.Index + 1}
	results, err := p.state.Apply([]raft.Entry{raft.NewEntry(id, kind, data)})
	if err != nil {
		return nil, err
	}
	return results[0], nil
}

func (p *proposer) ReadIndex(context.Context) (raft.Index, error) {
	last, err := p.state.Applied()
	return last.Index, err
}

// noPeers is the forwarder of a node that always leads, and so never forwards a command.
type noPeers struct{ kv.Forwarder }

func (noPeers) RoundTrip() time.Duration { return 0 }

// FailWith makes every later call, including local reads, call f first. If f returns an
// error, the call fails with it. A nil f disables this.
func (s *Store) FailWith(f func(ctx context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = f
}

// Calls returns the number of calls so far, including failed ones.
func (s *Store) Calls() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls
}

// Sessions returns the number of open sessions.
func (s *Store) Sessions(t testing.TB) int {
	t.Helper()
	n, err := s.state.Sessions()
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func (s *Store) begin(ctx context.Context) error {
	s.mu.Lock()
	s.calls++
	failure := s.failure
	s.mu.Unlock()
	if failure == nil {
		return nil
	}
	return failure(ctx)
}

// RaiseVersion raises the state version to the newest one, as a leader does if all members know
// it. This takes two entries of the log.
func (s *Store) RaiseVersion(t testing.TB) {
	t.Helper()
	if err := s.raiseVersion(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func (s *Store) raiseVersion(ctx context.Context) error {
	if err := s.configure(); err != nil {
		return err
	}
	return s.store.RaiseVersion(ctx, kv.NewestVersion, raft.Index(s.Applied()))
}

// RunClock lets sessions expire, as the leader of a cluster does.
func (s *Store) RunClock(t testing.TB) {
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	running.Go(func() { s.store.RunClock(ctx, func(context.Context) raft.Term { return 1 }) })
	t.Cleanup(func() {
		stop()
		running.Wait()
	})
}

// configure applies a configuration. Every real log begins with one, but here the first write
// has revision 1.
func (s *Store) configure() error {
	c := raft.Configuration{Members: []raft.Member{{ID: 1, Voter: true}}}
	_, err := s.proposer.append(raft.EntryConfiguration, c.Encode())
	return err
}

// Accepts implements api.Store.
func (s *Store) Accepts(bytes int) bool { return s.store.Accepts(bytes) }

// Backup implements api.Store. It first applies the configuration that a backup needs.
func (s *Store) Backup(ctx context.Context, program string) (*kv.Backup, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	if err := s.configure(); err != nil {
		return nil, err
	}
	return s.store.Backup(ctx, program)
}

// StaleBackup implements api.Store, like Backup.
func (s *Store) StaleBackup(program string) (*kv.Backup, error) {
	return s.Backup(context.Background(), program)
}

// Write implements api.Store.
func (s *Store) Write(ctx context.Context, w kv.Write) (kv.Result, error) {
	if err := s.begin(ctx); err != nil {
		return kv.Result{}, err
	}
	return s.store.Write(ctx, w)
}

// OpenSession implements api.Store.
func (s *Store) OpenSession(ctx context.Context) (uint64, error) {
	if err := s.begin(ctx); err != nil {
		return 0, err
	}
	return s.store.OpenSession(ctx)
}

// OpenExpiringSession implements api.Store.
func (s *Store) OpenExpiringSession(ctx context.Context, lifetime time.Duration) (uint64, error) {
	if err := s.begin(ctx); err != nil {
		return 0, err
	}
	return s.store.OpenExpiringSession(ctx, lifetime)
}

// OpenSessionFor implements api.Store.
func (s *Store) OpenSessionFor(ctx context.Context, client string, lifetime time.Duration) (uint64, error) {
	if err := s.begin(ctx); err != nil {
		return 0, err
	}
	return s.store.OpenSessionFor(ctx, client, lifetime)
}

// SessionOwner implements api.Store.
func (s *Store) SessionOwner(ctx context.Context, session uint64) (kv.SessionOwner, bool, error) {
	if err := s.begin(ctx); err != nil {
		return kv.SessionOwner{}, false, err
	}
	return s.store.SessionOwner(ctx, session)
}

// RenewSession implements api.Store.
func (s *Store) RenewSession(ctx context.Context, session uint64) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	return s.store.RenewSession(ctx, session)
}

// Session implements api.Store.
func (s *Store) Session(ctx context.Context, session uint64) (kv.SessionInfo, error) {
	if err := s.begin(ctx); err != nil {
		return kv.SessionInfo{}, err
	}
	return s.store.Session(ctx, session)
}

// CloseSession implements api.Store.
func (s *Store) CloseSession(ctx context.Context, session uint64) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	return s.store.CloseSession(ctx, session)
}

// Get implements api.Store.
func (s *Store) Get(key []byte) (kv.Item, bool, error) {
	if err := s.begin(context.Background()); err != nil {
		return kv.Item{}, false, err
	}
	return s.store.Get(key)
}

// Watch implements api.Store.
func (s *Store) Watch(ctx context.Context, after uint64, selection changes.Selection) (*changes.Watcher, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	return s.store.Watch(ctx, after, selection)
}

// Applied implements api.Store.
func (s *Store) Applied() uint64 { return s.store.Applied() }

// GetMinRevision implements api.Store.
func (s *Store) GetMinRevision(ctx context.Context, key []byte, revision uint64) (kv.Item, bool, error) {
	if err := s.begin(ctx); err != nil {
		return kv.Item{}, false, err
	}
	// Every write is applied at once, so only a wait for a revision that never comes
	// can take this long.
	ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	return s.store.GetMinRevision(ctx, key, revision)
}

// LinearizableGet implements api.Store.
func (s *Store) LinearizableGet(ctx context.Context, key []byte) (kv.Item, bool, error) {
	if err := s.begin(ctx); err != nil {
		return kv.Item{}, false, err
	}
	return s.store.LinearizableGet(ctx, key)
}

// ReadBarrier implements api.Store.
func (s *Store) ReadBarrier(ctx context.Context, reads int) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	return s.store.ReadBarrier(ctx, reads)
}

// WriteAll implements api.Store.
func (s *Store) WriteAll(ctx context.Context, writes []kv.Write) []kv.WriteOutcome {
	if err := s.begin(ctx); err != nil {
		outcomes := make([]kv.WriteOutcome, len(writes))
		for i := range outcomes {
			outcomes[i].Err = err
		}
		return outcomes
	}
	return s.store.WriteAll(ctx, writes)
}

// List implements api.Store.
func (s *Store) List(ctx context.Context, q kv.Query) (*kv.Page, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	return s.store.List(ctx, q)
}
