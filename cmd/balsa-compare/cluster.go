package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"balsa/rpc/ports"
)

const nodes = 3

// addresses are those of all nodes of a cluster. The ones of node i are at position i-1.
type addresses struct {
	API    [nodes]string // for clients
	Peer   [nodes]string // for the other nodes
	Gossip [nodes]string // for balsa's node discovery
}

// node is one server of a cluster.
type node struct {
	ID        int // 1, 2 or 3, unless it joins later
	Directory string
	addresses
	// Joins contains the addresses of a node that joins the running cluster, or is nil.
	Joins *endpoints
}

// endpoints are the addresses of one node.
type endpoints struct{ API, Peer, Gossip string }

func (n node) own() endpoints {
	if n.Joins != nil {
		return *n.Joins
	}
	return endpoints{n.API[n.ID-1], n.Peer[n.ID-1], n.Gossip[n.ID-1]}
}

// servers contains the function that runs a node of each system in this process. balsa is a
// program of its own.
var servers = map[string]func(node) error{
	"etcd":           runEtcd,
	"hashicorp/raft": runHashicorp,
	"dragonboat":     runDragonboat,
	"ceiling":        runCeiling,
}

// cluster is a system with three running processes.
type cluster struct {
	addresses
	subject
	directory string
	ports     ports.Set
	processes []*exec.Cmd
	leader    int // position of the leader
}

// startCluster starts a system with empty disks, and waits until it has a leader.
func startCluster(ctx context.Context, o options, s subject) (*cluster, error) {
	directory, err := os.MkdirTemp(o.data, "cluster-")
	if err != nil {
		return nil, err
	}
	cl := &cluster{subject: s, directory: directory}
	for i := range nodes {
		e, err := cl.reserveEndpoints(i)
		if err != nil {
			cl.stop()
			return nil, err
		}
		cl.API[i], cl.Peer[i], cl.Gossip[i] = e.API, e.Peer, e.Gossip
	}
	for id := 1; id <= nodes; id++ {
		if err := cl.startNode(ctx, cl.node(id)); err != nil {
			cl.stop()
			return nil, err
		}
	}
	if err := cl.findLeader(ctx); err != nil {
		err = fmt.Errorf("%s: %w\n%s", s.name, err, cl.logs())
		cl.stop()
		return nil, err
	}
	return cl, nil
}

func (cl *cluster) node(id int) node {
	return node{ID: id, Directory: filepath.Join(cl.directory, strconv.Itoa(id)), addresses: cl.addresses}
}

// reserveEndpoints reserves the ports of a node, on an IP address of its own.
func (cl *cluster) reserveEndpoints(position int) (e endpoints, err error) {
	for _, address := range []*string{&e.API, &e.Peer, &e.Gossip} {
		if *address, err = cl.ports.Reserve(fmt.Sprint("127.0.0.", position+2)); err != nil {
			return e, err
		}
	}
	return e, nil
}

func (cl *cluster) startNode(ctx context.Context, n node) error {
	if err := os.Mkdir(n.Directory, 0o755); err != nil {
		return err
	}
	encoded, err := json.Marshal(n)
	if err != nil {
		return err
	}
	command := exec.CommandContext(ctx, "/proc/self/exe", "node", cl.system, string(encoded))
	if cl.system == "balsa" {
		command = exec.CommandContext(ctx, cl.program, "serve", "--id", strconv.Itoa(n.ID), "--data-dir", n.Directory,
			"--api-addr", n.own().API, "--rpc-addr", n.own().Peer, "--gossip-addr", n.own().Gossip,
			"--seed-gossip-addrs", strings.Join(n.Gossip[:], ","), "--log-level", "warn")
		if n.Joins == nil {
			command.Args = append(command.Args, "--bootstrap-expect", strconv.Itoa(nodes))
		}
		command.Args = append(command.Args, cl.flags...)
	}
	log, err := os.Create(n.Directory + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	command.Stdout, command.Stderr = log, log
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // a node must not outlive this program
	if err := command.Start(); err != nil {
		return err
	}
	cl.processes = append(cl.processes, command)
	return nil
}

func (cl *cluster) findLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		for i, address := range cl.API {
			if cl.isLeader(ctx, address) {
				cl.leader = i
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return errors.New("there is no leader after 30 s")
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// isLeader asks a node whether it leads.
func (cl *cluster) isLeader(ctx context.Context, address string) bool {
	method, path := http.MethodGet, "/api/cluster"
	if cl.system == "etcd" {
		method, path = http.MethodPost, "/v3/maintenance/status"
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, strings.NewReader("{}"))
	if err != nil {
		return false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false // the node is still starting
	}
	defer response.Body.Close()
	var s struct {
		status
		// etcd returns its own ID and that of the leader.
		Header struct {
			ID string `json:"member_id"`
		}
		Leader string
	}
	err = json.NewDecoder(response.Body).Decode(&s)
	return err == nil && (s.Role == "leader" || s.Leader != "" && s.Leader == s.Header.ID)
}

// logs returns the end of each node's log.
func (cl *cluster) logs() string {
	var all []string
	files, _ := fs.Glob(os.DirFS(cl.directory), "*.log")
	for _, file := range files {
		log, _ := os.ReadFile(filepath.Join(cl.directory, file))
		all = append(all, string(log[max(0, len(log)-1000):]))
	}
	return strings.Join(all, "\n")
}

// stop kills all nodes and deletes their data.
func (cl *cluster) stop() {
	for _, p := range cl.processes {
		p.Process.Kill()
	}
	for _, p := range cl.processes {
		p.Wait() // it was killed, so it returns an error
	}
	cl.ports.Release()
	os.RemoveAll(cl.directory)
}
