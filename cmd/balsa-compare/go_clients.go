package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"balsa/api/client"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// database is the Go client of balsa or etcd.
type database interface {
	store
	// getLocal reads the state of one node, whatever that is.
	getLocal(ctx context.Context, key string) (string, error)
	// txn writes some keys together. If expected is not nil, all must have that revision, or it
	// fails with errComparisonFailed.
	txn(ctx context.Context, keys, values []string, expected *uint64) (revision uint64, err error)
	// watch calls began when the watch has begun, and changed for each new value, until it fails.
	watch(ctx context.Context, key string, began func(), changed func(value []byte)) error
	// list calls visit for all keys with a prefix, in their order.
	list(ctx context.Context, prefix string, visit func(key, value []byte) error) error
	// newMutex opens a session, which lasts longer than any measurement.
	newMutex(ctx context.Context, key string) (mutex, error)
	// admit does what a new node needs before it starts. It returns the number for remove.
	admit(ctx context.Context, n node) (member uint64, err error)
	remove(ctx context.Context, member uint64) error
	close()
}

// mutex is a lock for one client. The token of each holder is higher than all before.
type mutex interface {
	lock(ctx context.Context) (token uint64, err error)
	unlock(ctx context.Context) error
	close()
}

var (
	errComparisonFailed = errors.New("a key has another revision")
	errTooEarly         = errors.New("the cluster does not admit a node yet")
)

const (
	pageKeys = 10_000           // the most that balsa allows
	lifetime = 60 * time.Second // of a session: etcd's default
)

// openDatabase returns a new client, which sends its requests to the leader.
func (c *contestant) openDatabase() (database, error) {
	db, err := c.connect(slices.Concat(c.API[c.leader:], c.API[:c.leader]))
	if err == nil {
		c.cleanUps = append(c.cleanUps, db.close)
	}
	return db, err
}

// connect returns a client that uses the first address. balsa's follows the leader to the others.
func (c *contestant) connect(addresses []string) (database, error) {
	if c.system == balsaStore {
		db, err := client.New(client.Config{Addresses: addresses, TLS: c.tls, WithoutBatches: c.load.withoutBatches})
		return balsaClient{db}, err
	}
	db, err := clientv3.New(clientv3.Config{Endpoints: addresses[:1]})
	return etcdClient{db}, err
}

type balsaClient struct{ *client.Client }

func (c balsaClient) close() { c.Close() }

func (c balsaClient) put(ctx context.Context, key, value string) error {
	_, err := c.Put(ctx, []byte(key), []byte(value))
	return err
}

func (c balsaClient) get(ctx context.Context, key string) (string, error) {
	item, err := c.Get(ctx, []byte(key))
	return string(item.Value), err
}

func (c balsaClient) getLocal(ctx context.Context, key string) (string, error) {
	item, err := c.GetStale(ctx, []byte(key))
	return string(item.Value), err
}

func (c balsaClient) txn(ctx context.Context, keys, values []string, expected *uint64) (uint64, error) {
	var txn client.Txn
	for i, key := range keys {
		if expected != nil {
			txn.If = append(txn.If, client.Condition{Key: []byte(key), Revision: *expected})
		}
		txn.Then = append(txn.Then, client.PutOp([]byte(key), []byte(values[i])))
	}
	result, err := c.Txn(ctx, txn)
	if errors.Is(err, client.ErrConflict) {
		return 0, errComparisonFailed
	}
	return result.Revision, err
}

func (c balsaClient) watch(ctx context.Context, key string, began func(), changed func([]byte)) error {
	for update, err := range c.Watch(ctx, []byte(key), 0) {
		if err != nil {
			return err
		}
		began()
		for _, change := range update.Changes {
			changed(change.Value)
		}
	}
	return nil
}

func (c balsaClient) list(ctx context.Context, prefix string, visit func(key, value []byte) error) error {
	for item, err := range c.All(ctx, []byte(prefix), client.ListOptions{Limit: pageKeys, Inexact: true}) {
		if err == nil {
			err = visit(item.Key, item.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// admit has nothing to do, because the autopilot adds the node.
func (c balsaClient) admit(_ context.Context, n node) (uint64, error) { return uint64(n.ID), nil }

func (c balsaClient) remove(ctx context.Context, member uint64) error {
	_, err := c.RemoveMember(ctx, member)
	return err
}

func (c balsaClient) newMutex(ctx context.Context, key string) (mutex, error) {
	session, err := c.OpenSession(ctx, lifetime)
	return &balsaMutex{session: session, key: []byte(key)}, err
}

type balsaMutex struct {
	session *client.Session
	key     []byte
	held    *client.Lock
}

func (m *balsaMutex) lock(ctx context.Context) (token uint64, err error) {
	if m.held, err = m.session.Lock(ctx, m.key, nil); err != nil {
		return 0, err
	}
	return m.held.Token(), nil
}

func (m *balsaMutex) unlock(ctx context.Context) error { return m.held.Unlock(ctx) }

// close only ends the renewals: the cluster is about to be deleted.
func (m *balsaMutex) close() {
	ended, end := context.WithCancel(context.Background())
	end()
	m.session.Close(ended)
}

type etcdClient struct{ *clientv3.Client }

func (c etcdClient) close() { c.Close() }

func (c etcdClient) put(ctx context.Context, key, value string) error {
	_, err := c.Put(ctx, key, value)
	return err
}

func (c etcdClient) get(ctx context.Context, key string) (string, error) {
	return firstValue(c.Get(ctx, key))
}

func (c etcdClient) getLocal(ctx context.Context, key string) (string, error) {
	return firstValue(c.Get(ctx, key, clientv3.WithSerializable()))
}

func firstValue(response *clientv3.GetResponse, err error) (string, error) {
	if err != nil || len(response.Kvs) == 0 {
		return "", err
	}
	return string(response.Kvs[0].Value), nil
}

func (c etcdClient) txn(ctx context.Context, keys, values []string, expected *uint64) (uint64, error) {
	var comparisons []clientv3.Cmp
	var writes []clientv3.Op
	for i, key := range keys {
		if expected != nil {
			comparisons = append(comparisons, clientv3.Compare(clientv3.ModRevision(key), "=", int64(*expected)))
		}
		writes = append(writes, clientv3.OpPut(key, values[i]))
	}
	response, err := c.Txn(ctx).If(comparisons...).Then(writes...).Commit()
	if err != nil {
		return 0, err
	}
	if !response.Succeeded {
		return 0, errComparisonFailed
	}
	return uint64(response.Header.Revision), nil
}

func (c etcdClient) watch(ctx context.Context, key string, began func(), changed func([]byte)) error {
	for response := range c.Watch(ctx, key, clientv3.WithPrefix(), clientv3.WithCreatedNotify()) {
		if err := response.Err(); err != nil {
			return err
		}
		began()
		for _, event := range response.Events {
			changed(event.Kv.Value)
		}
	}
	return errors.New("the watch has ended")
}

// list lets the server page through the keys. That is a little faster than a request for each page.
func (c etcdClient) list(ctx context.Context, prefix string, visit func(key, value []byte) error) error {
	stream, err := c.GetStream(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	for chunk := range stream {
		if err := chunk.Err(); err != nil {
			return err
		}
		for _, item := range chunk.Kvs {
			if err := visit(item.Key, item.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c etcdClient) admit(ctx context.Context, n node) (uint64, error) {
	response, err := c.MemberAddAsLearner(ctx, []string{n.peerURL(n.own().Peer)})
	if err != nil && strings.Contains(err.Error(), "unhealthy cluster") { // for its first five seconds
		return 0, fmt.Errorf("%w: %w", errTooEarly, err)
	}
	if err != nil {
		return 0, err
	}
	return response.Member.ID, nil
}

func (c etcdClient) remove(ctx context.Context, member uint64) error {
	_, err := c.MemberRemove(ctx, member)
	return err
}

func (c etcdClient) newMutex(ctx context.Context, key string) (mutex, error) {
	session, err := concurrency.NewSession(c.Client, concurrency.WithContext(ctx), concurrency.WithTTL(int(lifetime.Seconds())))
	return etcdMutex{session, concurrency.NewMutex(session, key)}, err
}

type etcdMutex struct {
	session *concurrency.Session
	*concurrency.Mutex
}

func (m etcdMutex) lock(ctx context.Context) (uint64, error) {
	if err := m.Lock(ctx); err != nil {
		return 0, err
	}
	return uint64(m.Header().Revision), nil
}

func (m etcdMutex) unlock(ctx context.Context) error { return m.Unlock(ctx) }

func (m etcdMutex) close() { m.session.Orphan() }
