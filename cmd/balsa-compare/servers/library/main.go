// Command library is the minimal server on balsa's library, with its defaults.
package main

import (
	"context"
	"log/slog"
	"os"

	"balsa/cmd/balsa-compare/internal/server"
	"balsa/gossip/cluster"
	"balsa/raft"
)

func main() { server.Main(run) }

type node struct {
	replica *cluster.Replica
	state   *server.State
}

func run(n server.Node) error {
	cfg := cluster.Config{
		ID: raft.NodeID(n.ID), DataDir: n.Directory,
		RPCAddr: n.Peer[n.ID-1], GossipAddr: n.Gossip[n.ID-1], Seeds: n.Gossip[:],
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	state := new(server.State)
	replica, err := cluster.Replicate(context.Background(), cfg, state)
	if err != nil {
		return err
	}
	// A benchmark always starts with empty disks. A real program must call Init only on an operator's request.
	if n.ID == 1 {
		if err := replica.Init(context.Background(), 1, 2, 3); err != nil {
			return err
		}
	}
	go func() { server.Exit(<-replica.Failed()) }()
	return server.Serve(n.API[n.ID-1], node{replica, state})
}

func (n node) Write(key, value string) error {
	ctx, cancel := context.WithTimeout(context.Background(), server.Timeout)
	defer cancel()
	_, err := n.replica.Propose(ctx, server.Command(key, value))
	return err
}

func (n node) Read(key string) (value string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), server.Timeout)
	defer cancel()
	err = n.replica.Read(ctx, func() { value = n.state.Get(key) })
	return value, err
}

func (n node) IsLeader() bool {
	ctx, cancel := context.WithTimeout(context.Background(), server.Timeout)
	defer cancel()
	status, err := n.replica.Status(ctx)
	return err == nil && status.Role == raft.Leader
}
