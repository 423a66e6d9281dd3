package testcluster

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Node is a balsa node. A change of its settings takes effect at the next start.
type Node struct {
	*Process // the latest run; nil before the first

	ID               int
	Dir              string   // data directory
	API, RPC, Gossip string   // listen addresses
	Seeds            []string // gossip addresses
	Flags            []string // further flags; later ones override earlier ones
	// Program is the path of the balsa program; "" means that of the function [Program].
	Program string
	// Spawn starts the process, for example in a network namespace; nil means [exec.Cmd.Start].
	Spawn func(*exec.Cmd) error

	t   testing.TB
	log Output
}

// New returns n nodes that are not started, so that the test can still change them. They have the
// IDs 1 to n, empty data directories, and free ports on a [Loopback] address of their own. The
// first node has no seeds; the others have all other nodes as seeds. New skips the test
// with -short.
func New(t testing.TB, n int, flags ...string) []*Node {
	t.Helper()
	skipIfShort(t)
	dir, addresses := t.TempDir(), FreeAddresses(t, 3*n)
	api, rpc, gossip := addresses[:n], addresses[n:2*n], addresses[2*n:]
	nodes := make([]*Node, n)
	for i := range nodes {
		node := &Node{
			t: t, ID: i + 1, Dir: filepath.Join(dir, fmt.Sprint("n", i+1)),
			API: api[i], RPC: rpc[i], Gossip: gossip[i], Flags: slices.Clone(flags),
		}
		if i > 0 {
			node.Seeds = slices.Concat(gossip[:i], gossip[i+1:])
		}
		t.Cleanup(func() {
			if node.Process != nil {
				node.cleanUp()
			}
		})
		nodes[i] = node
	}
	return nodes
}

// Bootstrap starts nodes, makes them the voters of a new cluster, and waits for its first election. Other nodes of
// [New] join when they start. The flags are for balsa init, which may need a CA and a token with the right admin.
func Bootstrap(nodes []*Node, flags ...string) {
	nodes[0].t.Helper()
	nodes[0].Seeds = nil
	for _, n := range nodes[1:] {
		nodes[0].Seeds = append(nodes[0].Seeds, n.Gossip)
	}
	for _, n := range nodes {
		n.Start()
	}
	Init(nodes, flags...)
}

// Init runs balsa init for nodes that have been started, in the network of the first one.
func Init(nodes []*Node, flags ...string) {
	first := nodes[0]
	first.t.Helper()
	args := append([]string{"init", "--endpoints", first.API, "--timeout", "2m"}, flags...)
	for _, n := range nodes {
		args = append(args, strconv.Itoa(n.ID))
	}
	var output bytes.Buffer
	cmd := exec.Command(Program(first.t), args...)
	cmd.Stdout = &output
	cmd.Stderr = &output
	err := first.spawn(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		first.t.Fatalf("balsa init: %v: %s", err, &output)
	}
}

func (n *Node) spawn(cmd *exec.Cmd) error {
	if n.Spawn == nil {
		return cmd.Start()
	}
	return n.Spawn(cmd)
}

// Args returns the arguments with which the program starts.
func (n *Node) Args() []string {
	args := []string{
		"serve", "--id", strconv.Itoa(n.ID), "--data-dir", n.Dir,
		"--api-addr", n.API, "--rpc-addr", n.RPC, "--gossip-addr", n.Gossip,
	}
	if len(n.Seeds) > 0 {
		args = append(args, "--seed-gossip-addrs", strings.Join(n.Seeds, ","))
	}
	return append(args, n.Flags...)
}

// Start starts a node that is not running. It does not wait until the node listens.
func (n *Node) Start() {
	n.t.Helper()
	if n.Running() {
		n.t.Fatalf("node %d is running already", n.ID)
	}
	program := n.Program
	if program == "" {
		program = Program(n.t)
	}
	n.Process = start(n.t, exec.Command(program, n.Args()...), &n.log, n.spawn)
}

// Running reports whether the node has been started and has not ended.
func (n *Node) Running() bool {
	if n.Process == nil {
		return false
	}
	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

// Output returns what the node has printed in all its runs.
func (n *Node) Output() *Output { return &n.log }
