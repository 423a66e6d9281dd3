package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"balsa/api/access"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/kv/changes"
	"balsa/raft"
	"balsa/raft/node"
)

// limitedKey is the key of a context value: the client of the request, if it is limited.
type limitedKey struct{}

// storeFor returns the store as the client of a request may use it.
func (h *handler) storeFor(ctx context.Context) (Store, error) {
	store, err := h.config.Store()
	client, limited := ctx.Value(limitedKey{}).(access.Client)
	if err != nil || !limited {
		return store, err
	}
	return &limitedStore{client, store}, nil
}

// limitedStore is the store of a client whose rights are limited to prefixes. It checks the keys and
// sessions that reach the store, in whatever part of a request they were. It does not embed the
// store, so a new method of [Store] does not compile without its check.
type limitedStore struct {
	client access.Client
	store  Store
}

// checkKeys returns a problem unless a client has a right for all keys. It depends on nothing in
// the store, so it does not tell whether they exist.
func checkKeys[K string | []byte](client access.Client, needed access.Right, keys ...K) error {
	for _, key := range keys {
		if !client.Allows(needed, string(key)) {
			return outsidePrefixes(client, needed, "the key "+quoteShort(string(key)))
		}
	}
	return nil
}

// checkPrefixes does the same for all keys with these prefixes. To omit the keys of others instead
// would let an export or a copy look complete when it is not.
func checkPrefixes(client access.Client, prefixes ...string) error {
	for _, prefix := range prefixes {
		switch {
		case client.Allows(access.Read, prefix):
		case prefix == "":
			return outsidePrefixes(client, access.Read, "all keys")
		default:
			return outsidePrefixes(client, access.Read, "all keys that begin with "+quoteShort(prefix))
		}
	}
	return nil
}

func checkSelection(client access.Client, s changes.Selection) error {
	return cmp.Or(checkKeys(client, access.Read, s.Keys...), checkPrefixes(client, s.Prefixes...))
}

func outsidePrefixes(client access.Client, needed access.Right, what string) *problem {
	return newProblem(wire.Forbidden, fmt.Sprintf("%s may not %s %s: use one of its prefixes, or add one in the token file of each node; it has %.500s",
		client.Name, needed, what, client.Prefixes()))
}

// errOthersSession means that a session is open, but not one that the client may use.
var errOthersSession = errors.New("the session belongs to another client")

// checkSession returns nil for the client's own sessions, and for those of single keys for which it
// has the right. It also does so for sessions that have ended, because only the state machine knows
// the answer to a retry that names one.
func (s *limitedStore) checkSession(ctx context.Context, needed access.Right, session uint64) error {
	owner, exists, err := s.store.SessionOwner(ctx, session)
	switch {
	case needed == access.Write && (ended(err) || errors.Is(err, node.ErrNoQuorum)):
		return raft.ErrNoLeader // the error of a write that was not sent
	case err != nil || !exists:
		return err
	case owner.Client == s.client.Name, owner.Key != nil && s.client.Allows(needed, string(owner.Key)):
		return nil
	}
	return errOthersSession
}

// checkOwn is like checkSession, but treats the sessions of others like unknown ones, with the given
// error. So a program that has got a limited token opens new sessions by itself. Zero is no session.
func (s *limitedStore) checkOwn(ctx context.Context, needed access.Right, session uint64, unknown error) error {
	if session == 0 {
		return nil
	}
	err := s.checkSession(ctx, needed, session)
	if errors.Is(err, errOthersSession) || errors.Is(err, kv.ErrSessionNotFound) {
		return unknown
	}
	return err
}

// checkWrite checks the keys of a write, the session of the request, and those to which the keys will belong. Both
// branches of a transaction count, because either may be taken. A comparison is a read.
func (s *limitedStore) checkWrite(ctx context.Context, w kv.Write) error {
	ops := []kv.Op{{Key: w.Key, Session: w.Session}}
	if w.Txn != nil {
		ops = slices.Concat(w.Txn.Then, w.Txn.Else)
		for _, c := range w.Txn.If {
			if err := checkKeys(s.client, access.Read, c.Key); err != nil {
				return err
			}
		}
	}
	for _, op := range ops {
		if err := checkKeys(s.client, access.Write, op.Key); err != nil {
			return err
		}
	}
	if err := s.checkOwn(ctx, access.Write, w.Request.Session, kv.ErrSessionNotFound); err != nil {
		return err
	}
	for _, op := range ops {
		if err := s.checkOwn(ctx, access.Write, op.Session, kv.ErrSessionEnded); err != nil {
			return err
		}
	}
	return nil
}

func (s *limitedStore) OpenSession(ctx context.Context) (uint64, error) {
	return s.store.OpenSessionFor(ctx, s.client.Name, 0)
}

func (s *limitedStore) OpenExpiringSession(ctx context.Context, lifetime time.Duration) (uint64, error) {
	return s.store.OpenSessionFor(ctx, s.client.Name, lifetime)
}

func (s *limitedStore) OpenSessionFor(context.Context, string, time.Duration) (uint64, error) {
	return 0, needsWholeStore(s.client)
}

func (s *limitedStore) SessionOwner(context.Context, uint64) (kv.SessionOwner, bool, error) {
	return kv.SessionOwner{}, false, needsWholeStore(s.client)
}

func (s *limitedStore) RenewSession(ctx context.Context, session uint64) error {
	if err := s.checkOwn(ctx, access.Write, session, kv.ErrSessionNotFound); err != nil {
		return err
	}
	return s.store.RenewSession(ctx, session)
}

func (s *limitedStore) Session(ctx context.Context, session uint64) (kv.SessionInfo, error) {
	if err := s.checkOwn(ctx, access.Read, session, kv.ErrSessionNotFound); err != nil {
		return kv.SessionInfo{}, err
	}
	return s.store.Session(ctx, session)
}

func (s *limitedStore) CloseSession(ctx context.Context, session uint64) error {
	switch err := s.checkSession(ctx, access.Write, session); {
	case errors.Is(err, kv.ErrSessionNotFound):
		return nil // without a command, which could close a session that is opened meanwhile
	case errors.Is(err, errOthersSession): // the answer for an unknown one would say that it is closed
		return newProblem(wire.Forbidden, fmt.Sprintf("%s may close only its own sessions, and session %d is not one of them", s.client.Name, session))
	case err != nil:
		return err
	}
	return s.store.CloseSession(ctx, session)
}

func (s *limitedStore) Get(key []byte) (kv.Item, bool, error) {
	if err := checkKeys(s.client, access.Read, key); err != nil {
		return kv.Item{}, false, err
	}
	return s.store.Get(key)
}

func (s *limitedStore) GetMinRevision(ctx context.Context, key []byte, revision uint64) (kv.Item, bool, error) {
	if err := checkKeys(s.client, access.Read, key); err != nil {
		return kv.Item{}, false, err
	}
	return s.store.GetMinRevision(ctx, key, revision)
}

func (s *limitedStore) LinearizableGet(ctx context.Context, key []byte) (kv.Item, bool, error) {
	if err := checkKeys(s.client, access.Read, key); err != nil {
		return kv.Item{}, false, err
	}
	return s.store.LinearizableGet(ctx, key)
}

func (s *limitedStore) List(ctx context.Context, q kv.Query) (*kv.Page, error) {
	if err := checkPrefixes(s.client, string(q.Prefix)); err != nil {
		return nil, err
	}
	return s.store.List(ctx, q)
}

func (s *limitedStore) Watch(ctx context.Context, after uint64, selection changes.Selection) (*changes.Watcher, error) {
	if err := checkSelection(s.client, selection); err != nil {
		return nil, err
	}
	return s.store.Watch(ctx, after, selection)
}

func (s *limitedStore) Write(ctx context.Context, w kv.Write) (kv.Result, error) {
	if err := s.checkWrite(ctx, w); err != nil {
		return kv.Result{}, err
	}
	return s.store.Write(ctx, w)
}

func (s *limitedStore) WriteAll(ctx context.Context, writes []kv.Write) []kv.WriteOutcome {
	outcomes := make([]kv.WriteOutcome, len(writes))
	var allowed []kv.Write
	var places []int
	for i, w := range writes {
		if outcomes[i].Err = s.checkWrite(ctx, w); outcomes[i].Err == nil {
			allowed, places = append(allowed, w), append(places, i)
		}
	}
	if len(allowed) > 0 {
		for i, outcome := range s.store.WriteAll(ctx, allowed) {
			outcomes[places[i]] = outcome
		}
	}
	return outcomes
}

func (s *limitedStore) Backup(context.Context, string) (*kv.Backup, error) {
	return nil, needsWholeStore(s.client)
}

func (s *limitedStore) StaleBackup(string) (*kv.Backup, error) { return nil, needsWholeStore(s.client) }

func (s *limitedStore) ReadBarrier(ctx context.Context, reads int) error {
	return s.store.ReadBarrier(ctx, reads)
}

func (s *limitedStore) Applied() uint64 { return s.store.Applied() }

func (s *limitedStore) Accepts(bytes int) bool { return s.store.Accepts(bytes) }
