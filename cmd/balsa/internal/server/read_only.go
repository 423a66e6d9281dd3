package server

import (
	"context"
	"slices"
	"time"

	"balsa/api/wire"
	"balsa/kv"
	"balsa/kv/changes"
)

// readOnlyStore is the store while files of the data directory are missing. It rejects writes at
// once, which would otherwise wait for the disk until their timeout.
//
// It does not embed the store, so it inherits nothing. A new method of api.Store does not compile
// until it is added here.
type readOnlyStore struct {
	store     explainingStore
	rejection error
}

func newReadOnlyStore(store explainingStore, problem string) readOnlyStore {
	return readOnlyStore{store, wire.NewProblem(wire.NotReady, "nothing was written: "+problem)}
}

func (s readOnlyStore) Get(key []byte) (kv.Item, bool, error) { return s.store.Get(key) }

func (s readOnlyStore) GetMinRevision(ctx context.Context, key []byte, revision uint64) (kv.Item, bool, error) {
	return s.store.GetMinRevision(ctx, key, revision)
}

func (s readOnlyStore) LinearizableGet(ctx context.Context, key []byte) (kv.Item, bool, error) {
	return s.store.LinearizableGet(ctx, key)
}

func (s readOnlyStore) ReadBarrier(ctx context.Context, reads int) error {
	return s.store.ReadBarrier(ctx, reads)
}

func (s readOnlyStore) List(ctx context.Context, q kv.Query) (*kv.Page, error) {
	return s.store.List(ctx, q)
}

func (s readOnlyStore) Watch(ctx context.Context, after uint64, selection changes.Selection) (*changes.Watcher, error) {
	return s.store.Watch(ctx, after, selection)
}

func (s readOnlyStore) Session(ctx context.Context, session uint64) (kv.SessionInfo, error) {
	return s.store.Session(ctx, session)
}

func (s readOnlyStore) SessionOwner(ctx context.Context, session uint64) (kv.SessionOwner, bool, error) {
	return s.store.SessionOwner(ctx, session)
}

func (s readOnlyStore) Backup(ctx context.Context, program string) (*kv.Backup, error) {
	return s.store.Backup(ctx, program)
}

func (s readOnlyStore) StaleBackup(program string) (*kv.Backup, error) {
	return s.store.StaleBackup(program)
}

func (s readOnlyStore) Applied() uint64 { return s.store.Applied() }

func (s readOnlyStore) Accepts(bytes int) bool { return s.store.Accepts(bytes) }

func (s readOnlyStore) OpenSession(context.Context) (uint64, error) { return 0, s.rejection }

func (s readOnlyStore) OpenExpiringSession(context.Context, time.Duration) (uint64, error) {
	return 0, s.rejection
}

func (s readOnlyStore) OpenSessionFor(context.Context, string, time.Duration) (uint64, error) {
	return 0, s.rejection
}

func (s readOnlyStore) RenewSession(context.Context, uint64) error { return s.rejection }

func (s readOnlyStore) CloseSession(context.Context, uint64) error { return s.rejection }

func (s readOnlyStore) WriteAll(_ context.Context, writes []kv.Write) []kv.WriteOutcome {
	return slices.Repeat([]kv.WriteOutcome{{Err: s.rejection}}, len(writes))
}

func (s readOnlyStore) Write(context.Context, kv.Write) (kv.Result, error) {
	return kv.Result{}, s.rejection
}
