// Command dragonboat is the minimal server on dragonboat, with its default log store.
package main

import (
	"context"
	"io"

	"balsa/cmd/balsa-compare/internal/server"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/client"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/statemachine"
)

func main() { server.Main(run) }

// shard is the number of the only Raft group.
const shard = 1

type dragonboatNode struct {
	host    *dragonboat.NodeHost
	session *client.Session
	id      uint64
}

func run(n server.Node) error {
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
	newState := func(_, _ uint64) statemachine.IStateMachine { return dragonboatState{new(server.State)} }
	err = host.StartReplica(members, false, newState, config.Config{
		ReplicaID: uint64(n.ID), ShardID: shard, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true, PreVote: true,
		SnapshotEntries: 100_000, CompactionOverhead: 10_000, // by default, the log grows for ever
	})
	if err != nil {
		return err
	}
	return server.Serve(n.API[n.ID-1], &dragonboatNode{host, host.GetNoOPSession(shard), uint64(n.ID)})
}

func (d *dragonboatNode) Write(key, value string) error {
	ctx, cancel := context.WithTimeout(context.Background(), server.Timeout)
	defer cancel()
	_, err := d.host.SyncPropose(ctx, d.session, server.Command(key, value))
	return err
}

func (d *dragonboatNode) Read(key string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), server.Timeout)
	defer cancel()
	value, err := d.host.SyncRead(ctx, shard, key)
	if err != nil {
		return "", err
	}
	return value.(string), nil
}

func (d *dragonboatNode) IsLeader() bool {
	leader, _, known, err := d.host.GetLeaderID(shard)
	return err == nil && known && leader == d.id
}

// dragonboatState adapts the state to dragonboat.
type dragonboatState struct{ *server.State }

func (s dragonboatState) Update(entry statemachine.Entry) (statemachine.Result, error) {
	s.Apply(entry.Cmd)
	return statemachine.Result{}, nil
}

func (s dragonboatState) Lookup(key any) (any, error) { return s.Get(key.(string)), nil }

func (s dragonboatState) SaveSnapshot(w io.Writer, _ statemachine.ISnapshotFileCollection, _ <-chan struct{}) error {
	return s.Save(w)
}

func (s dragonboatState) RecoverFromSnapshot(r io.Reader, _ []statemachine.SnapshotFile, _ <-chan struct{}) error {
	return s.Load(r)
}

func (s dragonboatState) Close() error { return nil }
