package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"balsa/cmd/balsa/internal/overview"
	"balsa/kv"
)

// explainingStore adds advice to two errors of the store, which knows too little about the cluster to give it.
type explainingStore struct {
	*kv.Store
	server *server
}

// explain adds a remedy to the error of a read that has found damage.
func (s explainingStore) explain(err error) error {
	if !errors.Is(err, kv.ErrCorrupt) {
		return err
	}
	return s.server.foundDamage(err, s.server.logStore)
}

func (s explainingStore) Get(key []byte) (kv.Item, bool, error) {
	item, found, err := s.Store.Get(key)
	return item, found, s.explain(err)
}

func (s explainingStore) GetMinRevision(ctx context.Context, key []byte, revision uint64) (kv.Item, bool, error) {
	item, found, err := s.Store.GetMinRevision(ctx, key, revision)
	return item, found, s.explain(err)
}

func (s explainingStore) LinearizableGet(ctx context.Context, key []byte) (kv.Item, bool, error) {
	item, found, err := s.Store.LinearizableGet(ctx, key)
	return item, found, s.explain(err)
}

func (s explainingStore) List(ctx context.Context, q kv.Query) (*kv.Page, error) {
	page, err := s.Store.List(ctx, q)
	return page, s.explain(err)
}

// explainVersion adds to [kv.ErrUnknownCommand] which members keep the state version from rising. The leader sends
// only a code for this error, so the node that the client has reached asks the members itself.
func (s explainingStore) explainVersion(ctx context.Context, err error) error {
	if !errors.Is(err, kv.ErrUnknownCommand) {
		return err
	}
	var obstacles string
	if in, err := s.server.survey(ctx); err == nil {
		obstacles = overview.VersionObstacles(in)
	}
	return fmt.Errorf("%w. %s", err, cmp.Or(obstacles, "Try again, or run balsa status to see which member has not"))
}

func (s explainingStore) WriteAll(ctx context.Context, writes []kv.Write) []kv.WriteOutcome {
	outcomes := s.Store.WriteAll(ctx, writes)
	isHeldBack := func(o kv.WriteOutcome) bool { return errors.Is(o.Err, kv.ErrUnknownCommand) }
	if !slices.ContainsFunc(outcomes, isHeldBack) {
		return outcomes
	}
	explained := s.explainVersion(ctx, kv.ErrUnknownCommand) // only once, because it can take a second
	for i, o := range outcomes {
		if isHeldBack(o) {
			outcomes[i].Err = explained
		}
	}
	return outcomes
}

func (s explainingStore) OpenExpiringSession(ctx context.Context, lifetime time.Duration) (uint64, error) {
	session, err := s.Store.OpenExpiringSession(ctx, lifetime)
	return session, s.explainVersion(ctx, err)
}

func (s explainingStore) OpenSessionFor(ctx context.Context, client string, lifetime time.Duration) (uint64, error) {
	session, err := s.Store.OpenSessionFor(ctx, client, lifetime)
	return session, s.explainVersion(ctx, err)
}

func (s explainingStore) RenewSession(ctx context.Context, session uint64) error {
	return s.explainVersion(ctx, s.Store.RenewSession(ctx, session))
}

func (s explainingStore) Write(ctx context.Context, w kv.Write) (kv.Result, error) {
	result, err := s.Store.Write(ctx, w)
	return result, s.explainVersion(ctx, err)
}
