package main

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
)

// replica is a node of a system that is only a library.
type replica interface {
	write(key, value string) error
	// read is linearizable.
	read(key string) (string, error)
	isLeader() bool
}

// keyValue is the request of a write, and the response to a read.
type keyValue struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// status is the part of the response to GET /api/cluster that is used here.
type status struct {
	Role string `json:"role"`
}

// serveHTTP offers the part of balsa's API that is measured.
func serveHTTP(address string, r replica) error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /api/write", func(w http.ResponseWriter, request *http.Request) {
		var item keyValue
		body, err := io.ReadAll(request.Body)
		if err == nil {
			err = json.Unmarshal(body, &item)
		}
		if err == nil {
			err = r.write(item.Key, item.Value)
		}
		respond(w, struct{}{}, err)
	})
	mux.HandleFunc("GET /api/consistent_read/{key}", func(w http.ResponseWriter, request *http.Request) {
		key := request.PathValue("key")
		value, err := r.read(key)
		respond(w, keyValue{key, value}, err)
	})
	mux.HandleFunc("GET /api/cluster", func(w http.ResponseWriter, _ *http.Request) {
		role := "follower"
		if r.isLeader() {
			role = "leader"
		}
		respond(w, status{role}, nil)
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

// state is the replicated state. Its zero value is empty.
type state struct {
	mu     sync.RWMutex
	values map[string]string
}

// command encodes a write for the log. Keys must not contain a newline.
func command(key, value string) []byte { return []byte(key + "\n" + value) }

// apply executes a command.
func (s *state) apply(command []byte) {
	key, value, _ := strings.Cut(string(command), "\n")
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.values == nil {
		s.values = make(map[string]string)
	}
	s.values[key] = value
}

func (s *state) get(key string) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.values[key]
}

// save and load write and read a snapshot.
func (s *state) save(w io.Writer) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return json.NewEncoder(w).Encode(s.values)
}

func (s *state) load(r io.Reader) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values = nil
	return json.NewDecoder(r).Decode(&s.values)
}
