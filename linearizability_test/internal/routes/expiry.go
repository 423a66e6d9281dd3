package routes

import (
	"fmt"
	"slices"

	"balsa/kv/history"
)

// Expiry makes a key expire. At most one field is set. The history has no keys that expire, so both must outlast it.
type Expiry struct {
	Owner uint64 // the session that the key belongs to
	TTL   string
}

// expiries tells which fields of an [Expiry] a route can send.
type expiries int

const (
	onlyOwner expiries = iota + 1
	ownerOrTTL
)

// Variants returns the route itself, and a copy for each [Expiry] that it can send with this kind of operation.
func (r Route) Variants(kind history.Kind, owner uint64) []Route {
	variants := []Route{r}
	add := func(name string, e Expiry) {
		variant := r
		variant.Name += name
		variant.Expiry = e
		variants = append(variants, variant)
	}
	if slices.Contains(sets, kind) && r.takes >= onlyOwner {
		add(", for a session", Expiry{Owner: owner})
	}
	if slices.Contains(sets, kind) && r.takes == ownerOrTTL {
		add(", with a ttl", Expiry{TTL: "24h"})
	}
	return variants
}

func (e Expiry) query() string {
	switch {
	case e.Owner != 0:
		return fmt.Sprint("?session=", e.Owner)
	case e.TTL != "":
		return "?ttl=" + e.TTL
	}
	return ""
}
