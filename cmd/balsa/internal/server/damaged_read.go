package server

import (
	"context"
	"errors"
	"fmt"

	"balsa/kv"
)

// explainingStore adds a remedy to the error of a read that finds damage. The node continues after
// such a read, because it may have the only copy of the other keys.
type explainingStore struct {
	*kv.Store
	server *server
}

func (s explainingStore) explain(err error) error {
	if !errors.Is(err, kv.ErrCorrupt) {
		return err
	}
	err = fmt.Errorf("%w. Other keys may still be readable. To repair node %d, stop it first", err, s.server.cfg.ID)
	return s.server.explainLateDamage(err, s.server.logStore)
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
