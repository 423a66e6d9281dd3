package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"

	"github.com/go-chi/chi/v5"
)

// instantStore responds immediately without storing anything, so that the benchmark
// measures only the HTTP API.
type instantStore struct{ api.Store }

var instantItem = kv.Item{Value: []byte(strings.Repeat("v", 128)), Revision: 12, Applied: 15}

func (*instantStore) Write(context.Context, kv.Write) (kv.Result, error) {
	return kv.Result{Revision: 12}, nil
}

func (*instantStore) LinearizableGet(context.Context, []byte) (kv.Item, bool, error) {
	return instantItem, true, nil
}

// bareHandler is a minimal implementation of the same requests on chi, without
// validation, limits or error handling. It is the baseline for the benchmark.
func bareHandler(store api.Store) http.Handler {
	router := chi.NewRouter()
	router.Post("/api/write", func(w http.ResponseWriter, r *http.Request) {
		var request wire.WriteRequest
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = json.Unmarshal(body, &request)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		result, err := store.Write(r.Context(), kv.Write{Key: []byte(request.Key), Value: []byte(request.Value)})
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(wire.WriteResult{Key: request.Key, Revision: result.Revision})
	})
	router.Get("/api/consistent_read/{key}", func(w http.ResponseWriter, r *http.Request) {
		key := chi.URLParam(r, "key")
		item, _, err := store.LinearizableGet(r.Context(), []byte(key))
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(wire.ReadResult{
			Key: key, Value: string(item.Value), Revision: item.Revision, AppliedIndex: item.Applied})
	})
	return router
}

// nullWriter discards the response.
type nullWriter struct{ header http.Header }

func (w *nullWriter) Header() http.Header         { return w.header }
func (w *nullWriter) Write(p []byte) (int, error) { return len(p), nil }
func (w *nullWriter) WriteHeader(status int) {
	if status != http.StatusOK {
		panic(status)
	}
}

func writeBody() string { return fmt.Sprintf(`{"key":"key-000123","value":%q}`, instantItem.Value) }

func benchmarked() map[string]http.Handler {
	store := &instantStore{}
	return map[string]http.Handler{
		"bare": bareHandler(store),
		"api":  api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: 1, Leader: func() uint64 { return 1 }}),
	}
}

// BenchmarkHandlers measures the handlers without a network. Each result includes the
// time to create a request, which the case "request" measures alone.
func BenchmarkHandlers(b *testing.B) {
	body := writeBody()
	build := func(operation string) *http.Request {
		if operation == "write" {
			return httptest.NewRequest(http.MethodPost, "/api/write", strings.NewReader(body))
		}
		return httptest.NewRequest(http.MethodGet, "/api/consistent_read/key-000123", nil)
	}
	handlers := benchmarked()
	for _, operation := range []string{"write", "read"} {
		b.Run(operation+"/request", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				build(operation)
			}
		})
		for _, name := range []string{"bare", "api"} {
			b.Run(operation+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					handlers[name].ServeHTTP(&nullWriter{header: http.Header{}}, build(operation))
				}
			})
		}
	}
}

// BenchmarkLoopback measures whole requests over TCP, including the client.
func BenchmarkLoopback(b *testing.B) {
	body := writeBody()
	for _, operation := range []string{"write", "read"} {
		for name, handler := range benchmarked() {
			b.Run(operation+"/"+name, func(b *testing.B) {
				server := httptest.NewServer(handler)
				defer server.Close()
				b.ReportAllocs()
				for b.Loop() {
					var response *http.Response
					var err error
					if operation == "write" {
						response, err = http.Post(server.URL+"/api/write", "application/json", strings.NewReader(body))
					} else {
						response, err = http.Get(server.URL + "/api/consistent_read/key-000123")
					}
					if err != nil {
						b.Fatal(err)
					}
					_, _ = io.Copy(io.Discard, response.Body)
					response.Body.Close()
				}
			})
		}
	}
}

// watchStreams opens streams, and returns a function that waits until all of them have
// received the event of a revision.
func watchStreams(b *testing.B, store *apitest.Store, streams int) (await func(revision uint64)) {
	server := httptest.NewServer(api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}}))
	b.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	received := make([]chan string, streams)
	for i := range received {
		received[i] = make(chan string, 100)
		response, err := http.Get(server.URL + "/api/watch?prefix=app/")
		if err != nil {
			b.Fatal(err)
		}
		go func() {
			for lines := bufio.NewScanner(response.Body); lines.Scan(); {
				if id, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
					received[i] <- id
				}
			}
		}()
	}
	return func(revision uint64) {
		want := fmt.Sprint(revision)
		for _, stream := range received {
			for <-stream != want {
			}
		}
	}
}

// Each operation is one event: a write, and its way to one client.
func BenchmarkWatchThroughput(b *testing.B) {
	store := apitest.NewStore(b)
	writer := store
	await := watchStreams(b, store, 1)
	value := make([]byte, 128)
	for i := 1; b.Loop(); i++ {
		result, err := writer.Write(b.Context(), kv.Write{Key: []byte("app/key"), Value: value})
		if err != nil {
			b.Fatal(err)
		}
		if i%1000 == 0 {
			await(result.Revision)
		}
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "events/s")
}

// Each operation is one write that 1,000 clients watch.
func BenchmarkWatchFanOut(b *testing.B) {
	store := apitest.NewStore(b)
	writer := store
	await := watchStreams(b, store, 1000)
	for b.Loop() {
		result, err := writer.Write(b.Context(), kv.Write{Key: []byte("app/key"), Value: []byte("value")})
		if err != nil {
			b.Fatal(err)
		}
		await(result.Revision)
	}
}
