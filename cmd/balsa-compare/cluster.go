package main

import (
	"context"
	"crypto/tls"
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
	Joins   *endpoints
	PeerTLS bool
}

// endpoints are the addresses of one node.
type endpoints struct{ API, Peer, Gossip string }

func (n node) own() endpoints {
	if n.Joins != nil {
		return *n.Joins
	}
	return endpoints{n.API[n.ID-1], n.Peer[n.ID-1], n.Gossip[n.ID-1]}
}

func (n node) logFile() string { return n.Directory + ".log" }

// cluster is a system with three running processes.
type cluster struct {
	server.Addresses
	subject
	flags     []string // further arguments of each node
	directory string
	slowSyncs bool
	ports     ports.Set
	processes []*exec.Cmd
	leader    int         // position of the leader
	regions   *regions    // nil on loopback
	tls       *tls.Config // for clients, or nil
	http      http.Client
}

// startCluster starts a system with empty disks, and waits until it has a leader.
func startCluster(ctx context.Context, o options, s subject, flags []string, l *load) (*cluster, error) {
	parent := o.data
	if l.slowSyncs {
		parent = memoryDirectory
	}
	directory, err := os.MkdirTemp(parent, "balsa-compare-cluster-")
	if err != nil {
		return nil, err
	}
	cl := &cluster{subject: s, flags: flags, directory: directory, slowSyncs: l.slowSyncs}
	if l.far {
		if err := cl.useRegions(o.roundTrip); err != nil {
			cl.stop()
			return nil, err
		}
	}
	cl.http.Transport = &http.Transport{TLSClientConfig: cl.tls.Clone(), ForceAttemptHTTP2: true}
	for i := range nodes {
		e, err := cl.reserveEndpoints(i + 1)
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
	if err = cl.initStore(ctx); err == nil {
		err = cl.findLeader(ctx)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", s, err, cl.logs())
		cl.stop()
		return nil, err
	}
	return cl, nil
}

func (cl *cluster) node(id int) node {
	return node{
		Node:    server.Node{ID: id, Directory: filepath.Join(cl.directory, strconv.Itoa(id)), Addresses: cl.Addresses},
		PeerTLS: cl.regions != nil,
	}
}

// reserveEndpoints reserves the ports of a node, on an IP address of its own.
func (cl *cluster) reserveEndpoints(id int) (e endpoints, err error) {
	position := min(id-1, nodes) // added nodes run one at a time, so they share an IP address
	for _, address := range []*string{&e.API, &e.Peer, &e.Gossip} {
		if *address, err = cl.ports.Reserve(fmt.Sprint("127.0.0.", position+2)); err != nil {
			return e, err
		}
	}
	if cl.regions != nil {
		return cl.regions.addHost(id, e.API)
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
	if cl.regions != nil {
		further, err := cl.regionArguments(n)
		if err != nil {
			return err
		}
		arguments = append(arguments, further...)
	}
	newCommand := exec.CommandContext
	if cl.slowSyncs {
		newCommand = withSlowSyncs
	}
	command := newCommand(ctx, cl.program, append(arguments, cl.flags...)...)
	log, err := os.Create(n.logFile())
	if err != nil {
		return err
	}
	defer log.Close()
	command.Stdout, command.Stderr = log, log
	killWithParent(command)
	if cl.regions != nil {
		err = cl.regions.start(n.ID, command)
	} else {
		err = command.Start()
	}
	if err != nil {
		return err
	}
	cl.processes = append(cl.processes, command)
	return nil
}

// initStore does the work of balsa init. The other systems create their clusters when they start.
func (cl *cluster) initStore(ctx context.Context) error {
	if cl.system != balsaStore {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		err := cl.call(ctx, http.MethodPost, cl.API[0]+"/api/init", `{"ids":[1,2,3]}`, &struct{}{})
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("there is no cluster after 30 s: %w", err)
		case <-time.After(50 * time.Millisecond): // the nodes may still be starting
		}
	}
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
	var s struct {
		server.Status
		// etcd returns its own ID and that of the leader.
		Header struct {
			ID string `json:"member_id"`
		}
		Leader string
	}
	err := cl.call(ctx, method, address+path, "{}", &s) // fails while the node is starting
	return err == nil && (s.Role == "leader" || s.Leader != "" && s.Leader == s.Header.ID)
}

// call sends JSON to a URL that lacks its scheme, and decodes the response.
func (cl *cluster) call(ctx context.Context, method, url, body string, decoded any) error {
	scheme := "http://"
	if cl.tls != nil {
		scheme = "https://"
	}
	request, err := http.NewRequestWithContext(ctx, method, scheme+url, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := cl.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return json.NewDecoder(response.Body).Decode(decoded)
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
	if cl.regions != nil {
		cl.regions.Close()
	}
	cl.ports.Release()
	os.RemoveAll(cl.directory)
}
