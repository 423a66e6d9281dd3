// Command cachingstore is a store with a bug: a write does not always update the cache.
package main

import (
	"flag"
	"io"
	"log"
	"net/http"
	"sync"
)

type store struct {
	mu            sync.Mutex
	writes        int
	values, cache map[string]string
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Method == http.MethodPut {
		s.values[r.URL.Path] = string(body)
		if s.writes++; s.writes%20 != 0 {
			delete(s.cache, r.URL.Path)
		}
		return
	}
	value, found := s.values[r.URL.Path]
	if !found {
		http.NotFound(w, r)
		return
	}
	if cached, ok := s.cache[r.URL.Path]; ok {
		value = cached
	}
	s.cache[r.URL.Path] = value
	_, _ = io.WriteString(w, value)
}

func main() {
	port := flag.String("port", "", "the port to listen on")
	flag.String("data", "", "unused")
	flag.Parse()
	log.Fatal(http.ListenAndServe("127.0.0.1:"+*port, &store{values: map[string]string{}, cache: map[string]string{}}))
}
