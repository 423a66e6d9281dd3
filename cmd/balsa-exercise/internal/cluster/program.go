package main

import (
	"context"
	"encoding/json"
	"os"

	"balsa/cmd/internal/course/node"
	"balsa/cmd/internal/course/program"
	"balsa/cmd/internal/course/protocol"
)

// runWithProgram runs a node whose server is a program in another language. described is the value
// of [program.Variable]. Each node has a process of its own, which ends with the node.
func runWithProgram(cfg node.Config, described string) error {
	var p program.Program
	if err := json.Unmarshal([]byte(described), &p); err != nil {
		return err
	}
	process, failed := p.Start(context.Background(), os.Stderr, false)
	if failed != nil {
		return node.ServerError("its start: " + failed.Error())
	}
	defer process.Close()
	cfg.New = protocol.NewClient(process.Exchange).New
	return node.Run(cfg)
}
