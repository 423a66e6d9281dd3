package main

import (
	"io"
	"os"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// hashicorpNode is a node that uses hashicorp/raft with its defaults.
type hashicorpNode struct {
	raft  *raft.Raft
	state *state
}

func runHashicorp(n node) error {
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
	transport, err := raft.NewTCPTransportWithLogger(n.Peer[n.ID-1], nil, 3, 10*time.Second, logger)
	if err != nil {
		return err
	}
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = raft.ServerID(strconv.Itoa(n.ID)), logger
	h := &hashicorpNode{state: new(state)}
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
	return serveHTTP(n.API[n.ID-1], h)
}

func (h *hashicorpNode) write(key, value string) error {
	return h.raft.Apply(command(key, value), 10*time.Second).Error()
}

// read is linearizable because each write is applied before its client gets a response. (After
// an election, a leader must also apply the entries of its predecessors first. Here, there are
// none.)
func (h *hashicorpNode) read(key string) (string, error) {
	if err := h.raft.VerifyLeader().Error(); err != nil {
		return "", err
	}
	return h.state.get(key), nil
}

func (h *hashicorpNode) isLeader() bool { return h.raft.State() == raft.Leader }

// stateMachine adapts state to hashicorp/raft.
type stateMachine struct{ *state }

func (s stateMachine) Apply(entry *raft.Log) any {
	s.apply(entry.Data)
	return nil
}

func (s stateMachine) Snapshot() (raft.FSMSnapshot, error) { return s, nil }

func (s stateMachine) Persist(sink raft.SnapshotSink) error {
	if err := s.save(sink); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func (s stateMachine) Release() {}

func (s stateMachine) Restore(snapshot io.ReadCloser) error {
	defer snapshot.Close()
	return s.load(snapshot)
}
