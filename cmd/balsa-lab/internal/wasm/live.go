//go:build js && wasm

package main

import (
	"fmt"

	"balsa/cmd/balsa-lab/internal/intro"
	"balsa/raft"
	"balsa/raft/sim/probe"
)

var cluster intro.Live

// live changes the cluster at the end of chapter 0. It refuses if the core may be a student's.
func live(action string, server int) ([]byte, error) {
	if exercise != "" {
		return nil, fmt.Errorf(`this lab runs your code of %s: for a cluster that you can break, start "balsa lab" without --exercise`, exercise)
	}
	probe.Reset() // or it would keep every line that has ever run
	return cluster.Do(action, raft.NodeID(server))
}
