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
	"time"

	"balsa/cmd/balsa-compare/internal/server"
	"balsa/rpc/ports"
)

const nodes = server.Nodes

// node is one server of a cluster.
type node struct {
	server.Node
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

// cluster is a system with three running processes.
type cluster struct {
	server.Addresses
	subject
	flags     []string // further arguments of each node
	directory string
	ports     ports.Set
	processes []*exec.Cmd
	leader    int // position of the leader
}

// startCluster starts a system with empty disks, and waits until it has a leader.
func startCluster(ctx context.Context, o options, s subject, flags []string) (*cluster, error) {
	directory, err := os.MkdirTemp(o.data, "cluster-")
	if err != nil {
		return nil, err
	}
	cl := &cluster{subject: s, flags: flags, directory: directory}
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
		err = fmt.Errorf("%s: %w\n%s", s, err, cl.logs())
		cl.stop()
		return nil, err
	}
	return cl, nil
}

func (cl *cluster) node(id int) node {
	return node{Node: server.Node{ID: id, Directory: filepath.Join(cl.directory, strconv.Itoa(id)), Addresses: cl.Addresses, Lazy: cl.mode == "lazy"}}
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
	arguments, err := cl.arguments(n)
	if err != nil {
		return err
	}
	command := exec.CommandContext(ctx, cl.program, append(arguments, cl.flags...)...)
	log, err := os.Create(n.Directory + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	command.Stdout, command.Stderr = log, log
	killWithParent(command)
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
	if cl.system == etcd {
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
		server.Status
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
