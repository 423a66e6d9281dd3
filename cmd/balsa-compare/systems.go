package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// system is something that can be measured. Each is a program of its own, so that its memory is its own.
type system struct {
	name string
	// source is the package of the program.
	source string
}

var (
	balsaStore   = system{"balsa's store", "./cmd/balsa"}
	balsaLibrary = system{"balsa's library", "./servers/library"}
	etcd         = system{"etcd", "./servers/etcd"}
	dragonboat   = system{"dragonboat", "./servers/dragonboat"}
	hashicorp    = system{"hashicorp/raft", "./servers/hashicorp"}
	ceiling      = system{"the ceiling", "./servers/ceiling"}
)

// selectSystems parses a list of programs' names, such as balsa,etcd.
func selectSystems(names string) (selected []system, err error) {
	all := []system{balsaStore, balsaLibrary, etcd, dragonboat, hashicorp, ceiling}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(s system) bool { return path.Base(s.source) == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown system %q: want balsa, library, etcd, dragonboat, hashicorp or ceiling", name)
		}
		selected = append(selected, all[i])
	}
	return selected, nil
}

func (o options) measures(s system) bool { return len(o.systems) == 0 || slices.Contains(o.systems, s) }

// subject is a system, or a variant of balsa.
type subject struct {
	system  system
	program string
	// variant follows the name if several variants are measured.
	variant string
}

func (s subject) String() string { return s.system.name + s.variant }

// subject returns a system. The program applies only to balsa's store.
func (o options) subject(sys system, program string) subject {
	s := subject{system: sys, program: o.programOf(sys)}
	if sys == balsaStore && program != "" {
		if s.program = program; len(o.programs) > 1 {
			s.variant = " (" + program + ")"
		}
	}
	return s
}

func (o options) programOf(s system) string { return filepath.Join(o.data, path.Base(s.source)) }

// build builds the program of a subject, unless it exists or the user has provided it.
func (o options) build(ctx context.Context, s subject) error {
	if _, err := os.Stat(s.program); err == nil || s.program != o.programOf(s.system) {
		return nil
	}
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", s.program, s.system.source)
	if s.system == balsaStore { // in its own module, as .ci/release does
		build.Dir, build.Env = "../..", append(os.Environ(), "GOFLAGS=", "CGO_ENABLED=0")
	}
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot build %s; run this program in cmd/balsa-compare: %w\n%s", s.system.name, err, out)
	}
	return nil
}

// arguments returns those of the program that runs a node.
func (s subject) arguments(n node) ([]string, error) {
	switch s.system {
	case balsaStore:
		return storeArguments(n), nil
	case etcd:
		return etcdArguments(n), nil
	}
	encoded, err := json.Marshal(n.Node)
	return []string{string(encoded)}, err
}

func storeArguments(n node) []string {
	return []string{"serve", "--id", strconv.Itoa(n.ID), "--data-dir", n.Directory,
		"--api-addr", n.own().API, "--rpc-addr", n.own().Peer, "--gossip-addr", n.own().Gossip,
		"--seed-gossip-addrs", strings.Join(n.Gossip[:], ","), "--log-level", "warn"}
}

// peerURL returns etcd's form of an address for traffic between nodes.
func (n node) peerURL(address string) string {
	if n.PeerTLS {
		return "https://" + address
	}
	return "http://" + address
}

func etcdArguments(n node) []string {
	var members []string
	for i, address := range n.Peer {
		members = append(members, fmt.Sprintf("node%d=%s", i+1, n.peerURL(address)))
	}
	api, peer, state := "http://"+n.own().API, n.peerURL(n.own().Peer), "new"
	if n.Joins != nil {
		members, state = append(members, fmt.Sprintf("node%d=%s", n.ID, peer)), "existing"
	}
	return []string{fmt.Sprintf("--name=node%d", n.ID), "--data-dir=" + n.Directory,
		"--listen-client-urls=" + api, "--advertise-client-urls=" + api,
		"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
		"--initial-cluster=" + strings.Join(members, ","), "--initial-cluster-state=" + state}
}
