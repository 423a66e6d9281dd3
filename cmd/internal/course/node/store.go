package node

import (
	"encoding/json"
	"fmt"

	"balsa/api/wire"
	"balsa/raft"
)

// command is a client's request. A write is the Data of an entry, in JSON.
type command struct {
	Op    string
	Key   []byte
	Value []byte `json:",omitempty"`
	// Expected, if it is set, is the revision that the key must have: 0 if it must not exist.
	Expected *uint64 `json:",omitempty"`
}

const opGet, opPut, opDelete = "get", "put", "delete"

// result is the result of a command.
type result struct {
	Problem *wire.Problem
	item
	// Applied is the last entry that a read reflects.
	Applied raft.Index
	// Leader is the node to ask instead, if one is known.
	Leader raft.NodeID
}

func failure(problem, detail string) result {
	return result{Problem: wire.NewProblem(problem, detail)}
}

type item struct {
	Value []byte
	// Revision is the index of the entry that has written the value.
	Revision uint64
}

// store is the state machine.
type store struct {
	items   map[string]item
	applied raft.Index
}

// commandOf returns the command in an entry, if it has one.
func commandOf(e raft.Entry) (c command, ok bool) {
	ok = e.Kind != raft.EntryNoop && json.Unmarshal(e.Data, &c) == nil
	return c, ok
}

// apply applies the next entry.
func (s *store) apply(e raft.Entry) result {
	s.applied++
	c, ok := commandOf(e)
	old, found := s.items[string(c.Key)]
	switch {
	case !ok:
	case c.Expected != nil && *c.Expected != old.Revision:
		r := failure(wire.PreconditionFailed, fmt.Sprintf("the key has revision %d", old.Revision))
		r.Problem.Revision = &old.Revision
		return r
	case c.Op == opPut:
		s.items[string(c.Key)] = item{c.Value, uint64(s.applied)}
	case !found:
		return failure(wire.KeyNotFound, "")
	default:
		delete(s.items, string(c.Key))
	}
	return result{item: item{Revision: uint64(s.applied)}}
}

func (s *store) get(key []byte) result {
	if it, found := s.items[string(key)]; found {
		return result{item: it, Applied: s.applied}
	}
	return failure(wire.KeyNotFound, "")
}
