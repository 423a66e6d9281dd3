package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"balsa/gossip/cluster"
	"balsa/raft"
	"balsa/raft/logstore"
)

type object = map[string]any

func routes(replica *cluster.Replica, cfg cluster.Config, state keys, timeout time.Duration) http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, f func(context.Context, *http.Request) (object, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), timeout)
			defer cancel()
			if result, err := f(ctx, r); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			} else {
				_ = json.NewEncoder(w).Encode(result)
			}
		})
	}

	handle("PUT /api/kv/{key}", func(ctx context.Context, r *http.Request) (object, error) {
		_, err := replica.Propose(ctx, []byte(r.PathValue("key")))
		return nil, err
	})
	handle("GET /api/consistent_read/{key}", func(ctx context.Context, r *http.Request) (object, error) {
		var value string
		err := replica.Read(ctx, func() { value = state[r.PathValue("key")] })
		return object{"value": value}, err
	})
	handle("GET /api/kv", func(ctx context.Context, _ *http.Request) (object, error) {
		var items []object
		err := replica.ReadLocal(ctx, func() {
			for key := range state {
				items = append(items, object{"key": key})
			}
		})
		return object{"items": items}, err
	})
	handle("GET /api/cluster", func(ctx context.Context, _ *http.Request) (object, error) {
		s, err := replica.Status(ctx)
		return object{
			"node_id": cfg.ID, "leader_id": s.Leader, "first_index": s.FirstIndex, "last_index": s.LastIndex,
			"voters": s.Configuration.Voters(), "learners": s.Configuration.Learners(),
		}, err
	})

	handle("POST /api/init", func(ctx context.Context, r *http.Request) (object, error) {
		var request struct{ IDs []raft.NodeID }
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			return nil, err
		}
		return nil, replica.Init(ctx, request.IDs...)
	})
	handle("POST /backup", func(ctx context.Context, r *http.Request) (object, error) {
		file, err := os.Create(r.FormValue("argument"))
		if err != nil {
			return nil, err
		}
		return nil, errors.Join(replica.Backup(ctx, file), file.Close())
	})
	handle("POST /leave", func(ctx context.Context, _ *http.Request) (object, error) {
		return nil, replica.Remove(ctx, cfg.ID)
	})
	handle("POST /remove", func(ctx context.Context, r *http.Request) (object, error) {
		id, err := strconv.ParseUint(r.FormValue("argument"), 10, 64)
		if err != nil {
			return nil, err
		}
		return nil, replica.Remove(ctx, raft.NodeID(id))
	})
	handle("POST /misuse", func(ctx context.Context, r *http.Request) (object, error) {
		return nil, misuse(ctx, cfg.ID, r.FormValue("argument"))
	})
	return mux
}

// misuse makes mistaken calls on the directory of this process. It returns nil if all are refused.
func misuse(ctx context.Context, id raft.NodeID, dir string) error {
	cfg := cluster.Config{ID: id, DataDir: dir + "-restored", RPCAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0"}
	if err := cluster.Restore(ctx, cfg, keys{}, dir); !errors.Is(err, logstore.ErrInUse) {
		return fmt.Errorf("the call of Restore returns %v", err)
	}
	cfg.DataDir = dir
	if _, err := cluster.Replicate(ctx, cfg, keys{}); !errors.Is(err, logstore.ErrInUse) {
		return fmt.Errorf("the call of Replicate returns %v", err)
	}
	return nil
}
