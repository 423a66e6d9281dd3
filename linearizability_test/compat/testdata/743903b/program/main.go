// This program uses every exported name of api/client in release 743903b. Its argument is the API
// address of a single node. Do not change it: it stands for the programs of users.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
)

func main() {
	log.SetFlags(log.Lshortfile)
	ctx, key := context.Background(), []byte("program")
	c, err := client.New(client.Config{Addresses: os.Args[1:], Timeout: time.Minute, Connections: 4, WithoutSessions: false})
	expect(err == nil, err)
	defer c.Close()

	revision, err := c.Put(ctx, key, []byte("first"))
	expect(err == nil, err)
	_, err = c.CompareAndSet(ctx, key, 0, nil)
	expect(is(err, client.ErrConflict, wire.PreconditionFailed) && *problem(err).Revision == revision, err)
	revision, err = c.CompareAndSet(ctx, key, revision, []byte("second"))
	expect(err == nil, err)
	after := func(ctx context.Context, key []byte) (client.Item, error) { return c.GetAfter(ctx, key, revision) }
	for _, get := range []func(context.Context, []byte) (client.Item, error){c.Get, c.GetByLease, after, c.GetStale} {
		item, err := get(ctx, key)
		expect(err == nil && string(item.Value) == "second" && item.Revision == revision && item.Applied >= revision, item, err)
	}
	_, err = c.CompareAndDelete(ctx, key, revision)
	expect(err == nil, err)
	_, err = c.Delete(ctx, key)
	expect(is(err, client.ErrNotFound, wire.KeyNotFound), err)
	_, err = c.Put(ctx, make([]byte, 5000), nil)
	expect(is(err, client.ErrTooLarge, wire.TooLarge), err)

	status, err := c.Status(ctx)
	expect(err == nil && status.LeaderID == 1 && status.LostIndex == 0, status, err)
	members, err := c.Members(ctx)
	expect(err == nil && members.Members[0].Status != wire.StatusSuspect, members, err)
	_, err = c.AddMember(ctx, 9, false, "", "")
	expect(is(err, client.ErrNoSuchMember, wire.NoSuchMember), err)
	_, err = c.Promote(ctx, 9)
	expect(is(err, client.ErrNoSuchMember, wire.NoSuchMember), err)
	_, err = c.Demote(ctx, 1)
	expect(is(err, client.ErrRefused, wire.ImpossibleChange), err)
	_, err = c.RemoveMember(ctx, 1)
	expect(is(err, client.ErrRefused, wire.ImpossibleChange), err)
	_, err = c.TransferLeadership(ctx, 1)
	expect(is(err, client.ErrRefused, wire.ImpossibleChange), err)
	for _, other := range []error{client.ErrNotNow, client.ErrUnavailable, client.ErrOutcomeUnknown} {
		expect(!errors.Is(err, other), err)
	}
}

func is(err, kind error, problemType string) bool {
	return errors.Is(err, kind) && problem(err).Type == problemType
}

func problem(err error) *wire.Problem {
	var e *client.Error
	expect(errors.As(err, &e) && e.Kind != nil && e.Address != "" && e.Cause == nil, err)
	return e.Problem
}

func expect(ok bool, details ...any) {
	if !ok {
		log.Panicln(details...)
	}
}
