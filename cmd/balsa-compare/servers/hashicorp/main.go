// Command hashicorp is the minimal server on hashicorp/raft and raft-wal, with their defaults.
package main

import (
	"io"
	"os"
	"strconv"

	"balsa/cmd/balsa-compare/internal/server"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

func main() { server.Main(run) }

type hashicorpNode struct {
	raft  *raft.Raft
	state *server.State
}

func run(n server.Node) error {
	logger := hclog.New(&hclog.LoggerOptions{Level: hclog.Warn, Output: os.Stderr})
	log, err := wal.Open(n.Directory)
	if err != nil {
		return err
	}
	// Without the cache, the leader reads each entry from disk for each follower.
	cache, err := raft.NewLogCache(512, log)
	if err != nil {
		return err
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(n.Directory, 1, logger)
	if err != nil {
		return err
	}
	transport, err := raft.NewTCPTransportWithLogger(n.Peer[n.ID-1], nil, 3, server.Timeout, logger)
	if err != nil {
		return err
	}
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = raft.ServerID(strconv.Itoa(n.ID)), logger
	h := &hashicorpNode{state: new(server.State)}
	h.raft, err = raft.NewRaft(config, stateMachine{h.state}, cache, log, snapshots, transport)
	if err != nil {
		return err
	}
	var members raft.Configuration
	for i, address := range n.Peer {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(strconv.Itoa(i + 1)), Address: raft.ServerAddress(address)})
	}
	if err := h.raft.BootstrapCluster(members).Error(); err != nil {
		return err
	}
	return server.Serve(n.API[n.ID-1], h)
}

func (h *hashicorpNode) Write(key, value string) error {
	return h.raft.Apply(server.Command(key, value), server.Timeout).Error()
}

// Read is linearizable because each write is applied before its client gets a response. (After
// an election, a leader must also apply the entries of its predecessors first. Here, there are
// none.)
func (h *hashicorpNode) Read(key string) (string, error) {
	if err := h.raft.VerifyLeader().Error(); err != nil {
		return "", err
	}
	return h.state.Get(key), nil
}

func (h *hashicorpNode) IsLeader() bool { return h.raft.State() == raft.Leader }

// stateMachine adapts the state to hashicorp/raft.
type stateMachine struct{ *server.State }

func (s stateMachine) Apply(entry *raft.Log) any {
	return s.State.Apply(entry.Data)
}

func (s stateMachine) Snapshot() (raft.FSMSnapshot, error) { return stateMachine{s.Clone()}, nil }

func (s stateMachine) Persist(sink raft.SnapshotSink) error {
	if err := s.Save(sink); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func (s stateMachine) Release() {}

func (s stateMachine) Restore(snapshot io.ReadCloser) error {
	defer snapshot.Close()
	return s.Load(snapshot)
}
