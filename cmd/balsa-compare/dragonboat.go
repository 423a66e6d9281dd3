package main

import (
	"context"
	"io"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/client"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/statemachine"
)

// shard is the number of the only Raft group.
const shard = 1

// dragonboatNode is a node that uses dragonboat with its default log store.
type dragonboatNode struct {
	host    *dragonboat.NodeHost
	session *client.Session
	id      uint64
}

func runDragonboat(n node) error {
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir:    n.Directory,
		RaftAddress:    n.Peer[n.ID-1],
		RTTMillisecond: 100, // the unit of the timeouts below
	})
	if err != nil {
		return err
	}
	members := make(map[uint64]dragonboat.Target)
	for i, address := range n.Peer {
		members[uint64(i+1)] = address
	}
	newState := func(_, _ uint64) statemachine.IStateMachine { return dragonboatState{new(state)} }
	err = host.StartReplica(members, false, newState, config.Config{
		ReplicaID: uint64(n.ID), ShardID: shard, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true, PreVote: true,
	})
	if err != nil {
		return err
	}
	return serveHTTP(n.API[n.ID-1], &dragonboatNode{host, host.GetNoOPSession(shard), uint64(n.ID)})
}

func (d *dragonboatNode) write(key, value string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, err := d.host.SyncPropose(ctx, d.session, command(key, value))
	return err
}

func (d *dragonboatNode) read(key string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	value, err := d.host.SyncRead(ctx, shard, key)
	if err != nil {
		return "", err
	}
	return value.(string), nil
}

func (d *dragonboatNode) isLeader() bool {
	leader, _, known, err := d.host.GetLeaderID(shard)
	return err == nil && known && leader == d.id
}

// dragonboatState adapts state to dragonboat.
type dragonboatState struct{ *state }

func (s dragonboatState) Update(entry statemachine.Entry) (statemachine.Result, error) {
	s.apply(entry.Cmd)
	return statemachine.Result{}, nil
}

func (s dragonboatState) Lookup(key any) (any, error) { return s.get(key.(string)), nil }

func (s dragonboatState) SaveSnapshot(w io.Writer, _ statemachine.ISnapshotFileCollection, _ <-chan struct{}) error {
	return s.save(w)
}

func (s dragonboatState) RecoverFromSnapshot(r io.Reader, _ []statemachine.SnapshotFile, _ <-chan struct{}) error {
	return s.load(r)
}

func (s dragonboatState) Close() error { return nil }
