package node

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"balsa/raft"
)

// Nodes talk to each other in HTTP. Each request is a POST of JSON.
const (
	messagesPath = "/messages" // a list of envelopes
	forwardPath  = "/forward"  // a command for the leader; the response is its result
)

// link sends to one peer. Like a network, it loses messages if the peer is down or too slow.
type link struct {
	address string
	client  *http.Client
	queue   chan raft.Message
}

const maxQueued = 256

func newLink(address string) link {
	return link{address, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: maxEvents}}, make(chan raft.Message, maxQueued)}
}

func (l link) send(m raft.Message) {
	select {
	case l.queue <- m:
	default:
	}
}

func (l link) run() {
	for first := range l.queue {
		messages := []raft.Message{first}
		for range len(l.queue) {
			messages = append(messages, <-l.queue)
		}
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		_ = l.post(ctx, messagesPath, encodeBatch(messages), new(struct{})) // the server must send them again
		cancel()
	}
}

func (l link) post(ctx context.Context, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+l.address+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := l.client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	return json.Unmarshal(body, out)
}

func (n *node) peerHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+messagesPath, handleJSON(func(ctx context.Context, batch []envelope) any {
		for _, e := range batch {
			m, err := e.decode()
			if _, isPeer := n.links[m.From]; err == nil && isPeer {
				n.submit(ctx, func() { n.receive(m) })
			}
		}
		return struct{}{}
	}))
	mux.Handle("POST "+forwardPath, handleJSON(func(ctx context.Context, c command) any { return n.executeHere(ctx, c) }))
	return mux
}

func handleJSON[T any](handle func(context.Context, T) any) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in T
		body, err := io.ReadAll(r.Body) // to its end: only then does the context end with the connection
		if err != nil || json.Unmarshal(body, &in) != nil {
			http.Error(w, "this address is for the other nodes, and not for clients", http.StatusBadRequest)
			return
		}
		_ = json.NewEncoder(w).Encode(handle(r.Context(), in)) // the peer may have gone
	}
}
