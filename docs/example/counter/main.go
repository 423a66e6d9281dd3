// Counter replicates named counters: see docs/use/embedding.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"balsa/gossip/cluster"
	"balsa/raft"
	"balsa/raft/node"
)

// counters is the state machine.
type counters map[string]int

// Apply carries out a command such as "/apples 5", and returns the new value.
func (c counters) Apply(command []byte) []byte {
	var name string
	var amount int
	_, _ = fmt.Sscan(string(command), &name, &amount) // any other command adds 0
	c[name] += amount
	return fmt.Appendln(nil, c[name])
}

func (c counters) MarshalBinary() ([]byte, error) {
	return json.Marshal(c)
}

func (c counters) UnmarshalBinary(snapshot []byte) error {
	clear(c) // json.Unmarshal keeps the entries of a map
	return json.Unmarshal(snapshot, &c)
}

// service answers clients. The path of a request is the name of its counter.
type service struct {
	replica  *cluster.Replica
	counters counters
}

func (s service) get(w http.ResponseWriter, r *http.Request) {
	var value int
	err := s.replica.Read(r.Context(), func() { value = s.counters[r.URL.EscapedPath()] })
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, value)
}

func (s service) add(w http.ResponseWriter, r *http.Request) {
	amount, err := strconv.Atoi(r.FormValue("add"))
	if err != nil {
		http.Error(w, "the parameter add must be an integer", http.StatusBadRequest)
		return
	}
	value, err := s.replica.Propose(r.Context(), fmt.Appendln(nil, r.URL.EscapedPath(), amount))
	switch {
	case errors.Is(err, node.ErrOutcomeUnknown):
		http.Error(w, "the amount may or may not have been added", http.StatusInternalServerError)
	case err != nil: // nothing was added, so the client may try again
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		fmt.Fprintf(w, "%s", value)
	}
}

// createCluster takes the IDs of the first voters, as in voters=1,2,3. Only an operator may ask for this: if the
// program called Init at every start, nodes that have lost their data would become a new, empty cluster.
func (s service) createCluster(w http.ResponseWriter, r *http.Request) {
	var voters []raft.NodeID
	if json.Unmarshal([]byte("["+r.FormValue("voters")+"]"), &voters) != nil {
		http.Error(w, "the parameter voters must be a list of IDs, such as 1,2,3", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), 20*time.Second) // Init waits for nodes that are still starting
	defer cancel()
	if err := s.replica.Init(ctx, voters...); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// run serves clients until ctx ends or something fails.
func run(ctx context.Context, cfg cluster.Config, address string) (err error) {
	s := service{counters: counters{}}
	if s.replica, err = cluster.Replicate(ctx, cfg, s.counters); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.replica.Close()) }()

	mux := http.NewServeMux() // a dependency has added /debug/vars to the default one
	mux.HandleFunc("PUT /cluster", s.createCluster)
	mux.HandleFunc("POST /", s.add)
	mux.HandleFunc("/", s.get)
	server := &http.Server{Addr: address, Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	served := make(chan error, 1)
	go func() { served <- server.ListenAndServe() }()

	select {
	case err = <-served:
	case err = <-s.replica.Failed():
	case <-ctx.Done():
	}
	// Running requests get a moment to finish. Without a majority, they would wait forever.
	grace, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if server.Shutdown(grace) != nil {
		err = errors.Join(err, server.Close())
	}
	return err
}

func main() {
	var cfg cluster.Config
	cfg.Node.MaxLogEntries, cfg.Node.TailEntries = 500, 100 // the state is small, so take snapshots often
	flag.Uint64Var((*uint64)(&cfg.ID), "id", 0, "number of this node")
	flag.StringVar(&cfg.DataDir, "dir", "", "directory for its data")
	flag.StringVar(&cfg.Gossip.Cluster, "cluster", "balsa-replica", "name of the cluster; nodes with other names are ignored")
	flag.StringVar(&cfg.RPCAddr, "rpc", "", "address for other nodes")
	flag.StringVar(&cfg.Gossip.RPCAddr, "advertise", "", "address at which they reach -rpc, if it differs")
	flag.StringVar(&cfg.GossipAddr, "gossip", "", "address for gossip")
	flag.Func("seed", "gossip address of a node; can be repeated", func(seed string) error {
		cfg.Seeds = append(cfg.Seeds, seed)
		return nil
	})
	address := flag.String("http", "127.0.0.1:8000", "address for clients")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if err := run(ctx, cfg, *address); err != nil {
		log.Fatal(err)
	}
}
