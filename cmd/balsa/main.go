// Command balsa runs the nodes of a replicated key-value store. It also contains
// the client, and tools to administer, benchmark, test and simulate a cluster.
//
// Package internal/cli defines the commands, and internal/server runs a node.
package main

import (
	"os"

	"balsa/cmd/balsa/internal/cli"
)

// tag is set by .ci/release. Go cannot find it, because it is on the renamed copy of the commit.
var tag string

func main() {
	cli.Tag = tag
	os.Exit(cli.Run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
