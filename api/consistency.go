package api

import (
	"cmp"
	"context"
	"strconv"

	"balsa/api/wire"
	"balsa/kv"
)

// Recency contains the parameters that decide how recent the result of a read must be. It
// is exported because huma ignores other embedded types.
type Recency struct {
	Consistency string `query:"consistency" enum:"linearizable,stale" default:"linearizable" doc:"linearizable: reflects every acknowledged write. stale: answers immediately from the local state."`
	MinRevision uint64 `query:"min_revision" doc:"Only with stale: wait until the local state contains the write with this revision. A client can read its own writes in this way, even without a leader." example:"12"`
}

// The values of the parameter consistency.
const (
	linearizable = "linearizable"
	stale        = "stale"
)

func (r Recency) check() error {
	switch {
	case r.Consistency != linearizable && r.Consistency != stale:
		return newProblem(wire.InvalidRequest, "consistency must be linearizable or stale, not "+quoteShort(r.Consistency))
	case r.Consistency != stale && r.MinRevision != 0:
		return newProblem(wire.InvalidRequest, "min_revision requires consistency=stale: a linearizable read already sees every acknowledged write")
	}
	return nil
}

// lookUp reads the key in the path, for all routes that have one. The read is linearizable unless the query asks for a
// stale one. A route that does not declare [Recency] gets no such query, because [checkParameters] has rejected it.
func lookUp(ctx context.Context, r *request) (kv.Item, bool, error) {
	recency, err := recencyOf(r)
	if err != nil {
		return kv.Item{}, false, err
	}
	key := []byte(r.key)
	switch {
	case recency.Consistency != stale:
		return r.store.LinearizableGet(ctx, key)
	case recency.MinRevision != 0:
		return r.store.GetMinRevision(ctx, key, recency.MinRevision)
	}
	return r.store.Get(key)
}

// recencyOf parses the query parameters of a request. Each occurs at most once.
func recencyOf(r *request) (Recency, error) {
	recency := Recency{Consistency: linearizable}
	if r.URL.RawQuery == "" {
		return recency, nil
	}
	query := r.URL.Query()
	recency.Consistency = cmp.Or(query.Get("consistency"), linearizable)
	if text := query.Get("min_revision"); text != "" {
		var err error
		if recency.MinRevision, err = strconv.ParseUint(text, 10, 64); err != nil {
			return recency, newProblem(wire.InvalidRequest, "validation failed: query.min_revision: invalid integer")
		}
	}
	return recency, recency.check()
}
