// Package server is what the minimal servers on the Raft libraries have in common: their settings and
// their HTTP API (server.go), and their state (state.go).
package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

const (
	// Nodes is the size of a cluster.
	Nodes = 3
	// Timeout limits a read or a write.
	Timeout = 10 * time.Second
)

// Addresses are those of all nodes of a cluster. The ones of node i are at position i-1.
type Addresses struct {
	API    [Nodes]string // for clients
	Peer   [Nodes]string // for the other nodes
	Gossip [Nodes]string // for balsa's node discovery
}

// Node has the settings of one server.
type Node struct {
	ID        int // from 1
	Directory string
	Addresses
}

// Main runs the node whose settings are the only argument of the program, as JSON.
func Main(run func(Node) error) {
	var n Node
	if len(os.Args) != 2 || json.Unmarshal([]byte(os.Args[1]), &n) != nil {
		Exit(errors.New("only balsa-compare starts this program"))
	}
	Exit(run(n))
}

// Exit ends the program with an error.
func Exit(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// Replica is a running node.
type Replica interface {
	Write(key, value string) error
	// Read is linearizable.
	Read(key string) (string, error)
	IsLeader() bool
}

// KeyValue is the request of a write, and the response to a read.
type KeyValue struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Status is the part of the response to GET /api/cluster that is used here.
type Status struct {
	Role string `json:"role"`
}

// Serve offers the part of balsa's API that is measured.
func Serve(address string, r Replica) error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /api/write", func(w http.ResponseWriter, request *http.Request) {
		var item KeyValue
		body, err := io.ReadAll(request.Body)
		if err == nil {
			err = json.Unmarshal(body, &item)
		}
		if err == nil {
			err = r.Write(item.Key, item.Value)
		}
		respond(w, struct{}{}, err)
	})
	mux.HandleFunc("GET /api/consistent_read/{key}", func(w http.ResponseWriter, request *http.Request) {
		key := request.PathValue("key")
		value, err := r.Read(key)
		respond(w, KeyValue{key, value}, err)
	})
	mux.HandleFunc("GET /api/cluster", func(w http.ResponseWriter, _ *http.Request) {
		role := "follower"
		if r.IsLeader() {
			role = "leader"
		}
		respond(w, Status{role}, nil)
	})
	return http.ListenAndServe(address, mux)
}

func respond(w http.ResponseWriter, response any, err error) {
	body, errEncode := json.Marshal(response)
	if err == nil {
		err = errEncode
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Write(body) // if it fails, the client has gone
}
