package routes

import (
	"context"
	"slices"

	"balsa/kv/history"
)

// Route is one way to send an operation.
type Route struct {
	// Name begins with the method and the path. It omits the method if that depends on the kind.
	Name  string
	kinds []history.Kind
	send  sender
	// RefusesSessions reports that the route does not take an idempotency key.
	RefusesSessions bool
	// Expiry is sent with each write. It is set only in the results of [Route.Variants].
	Expiry Expiry
	takes  expiries
}

type sender func(context.Context, call) (history.Output, error)

var (
	reads             = []history.Kind{history.Get}
	staleReads        = []history.Kind{history.StaleGet}
	puts              = []history.Kind{history.Put}
	sets              = []history.Kind{history.Put, history.CompareAndSet}
	plainWrites       = []history.Kind{history.Put, history.Delete}
	conditionalWrites = []history.Kind{history.CompareAndSet, history.CompareAndDelete}
	txnWrites         = slices.Concat(puts, conditionalWrites) // a plain deletion needs both branches
	writes            = slices.Concat(plainWrites, conditionalWrites)
)

// All lists the routes that get, put or delete a key. Parameters that select different code count as routes of their own.
var All = []Route{
	{Name: "POST /api/write", kinds: puts, send: writeText},
	{Name: "PUT /api/kv/{key}", kinds: sets, send: writeBytes, takes: ownerOrTTL},
	{Name: "DELETE /api/kv/{key}", kinds: []history.Kind{history.Delete, history.CompareAndDelete}, send: writeBytes},
	{
		Name:            "/api/kv/{key} with several conditions",
		kinds:           writes,
		send:            writeIfAny,
		takes:           ownerOrTTL,
		RefusesSessions: true,
	},
	{Name: "POST /api/txn", kinds: txnWrites, send: writeInTxn, takes: onlyOwner},
	{Name: "POST /api/txn with else", kinds: plainWrites, send: writeInElse, takes: onlyOwner},
	{Name: batchRoute, kinds: slices.Concat(reads, writes), send: batchOfOne},
	{Name: batchRoute + " with a transaction", kinds: txnWrites, send: inBatch(writeInTxn), takes: onlyOwner},
	{Name: batchRoute + " with else", kinds: plainWrites, send: inBatch(writeInElse), takes: onlyOwner},

	{Name: "GET /api/read/{key}", kinds: reads, send: readText},
	{Name: "GET /api/consistent_read/{key}", kinds: reads, send: readConsistentText},
	{Name: "GET /api/kv/{key}", kinds: reads, send: readBytes},
	{Name: "GET /api/kv/{key} with If-None-Match", kinds: reads, send: readIfChanged},
	{Name: "GET /api/kv/{key} with If-Match", kinds: reads, send: readIfUnchanged},
	{Name: "GET /api/kv/{key} with a current If-None-Match", kinds: reads, send: readNotModified},
	{Name: "GET /api/kv/{key} with an outdated If-Match", kinds: reads, send: readFailingPrecondition},
	{Name: "HEAD /api/kv/{key}", kinds: reads, send: readRevision},
	{Name: "GET /api/kv", kinds: reads, send: listNeighbors},
	{Name: "GET /api/kv?values=false", kinds: reads, send: listKeys},
	{Name: "GET /api/kv?after=", kinds: reads, send: listNextPage},
	{Name: "POST /api/txn without writes", kinds: reads, send: compare},
	{Name: "GET /api/watch?wait=", kinds: reads, send: poll},

	{Name: "GET /api/read/{key}?consistency=stale", kinds: staleReads, send: readStaleText},
	{Name: "GET /api/kv/{key}?consistency=stale", kinds: staleReads, send: readStale},
}

// Names returns the names of the entries of [All] and [Updates].
func Names() (names []string) {
	for _, r := range All {
		names = append(names, r.Name)
	}
	for _, u := range Updates {
		names = append(names, u.Name)
	}
	return names
}

// Named returns an entry of [All]. It panics if there is none.
func Named(name string) Route {
	return All[slices.IndexFunc(All, func(r Route) bool { return r.Name == name })]
}

// For returns the routes that can send an operation of this kind.
func For(kind history.Kind) []Route {
	return slices.DeleteFunc(slices.Clone(All), func(r Route) bool { return !slices.Contains(r.kinds, kind) })
}

// call is one operation on its way to a node.
type call struct {
	history.Input
	node           Node
	idempotencyKey string
	expiry         Expiry
	known          *versions
	// inBatch makes a transaction an operation of a batch.
	inBatch bool
}

func (c call) deletes() bool { return c.Kind == history.Delete || c.Kind == history.CompareAndDelete }

func (c call) compares() bool { return slices.Contains(conditionalWrites, c.Kind) }

func (c call) writes() bool { return slices.Contains(writes, c.Kind) }

func (c call) path() string { return "/api/kv/" + string(c.Key) }
