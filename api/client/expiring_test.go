package client_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
)

func startExpiring(t *testing.T) *healthyNode {
	t.Helper()
	n := startHealthy(t)
	n.store.RaiseVersion(t)
	return n
}

func openSession(t *testing.T, c *client.Client, ttl time.Duration) *client.Session {
	t.Helper()
	s, err := c.OpenSession(t.Context(), ttl)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}

func TestSessionOwnsKeys(t *testing.T) {
	c := newClient(t, startExpiring(t).URL)
	s := openSession(t, c, time.Minute)
	key := []byte("a/b?c")
	first, err := s.Create(t.Context(), key, []byte("1"))
	if err != nil {
		t.Fatal(err)
	}
	for name, get := range map[string]func(context.Context, []byte) (client.Item, error){"batch": c.Get, "single request": c.GetStale} {
		if item, err := get(t.Context(), key); err != nil || item.Session != s.ID() {
			t.Errorf("%s: the key belongs to session %d, %v; want %d", name, item.Session, err, s.ID())
		}
	}
	if _, err := s.Create(t.Context(), key, nil); !errors.Is(err, client.ErrConflict) {
		t.Errorf("creating it again: %v", err)
	}
	second, err := s.Put(t.Context(), key, nil)
	if err != nil || second <= first {
		t.Errorf("revision %d after %d, %v", second, first, err)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Get(t.Context(), key); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("after the end of the session: %v", err)
	}
	if s.Context().Err() == nil || !errors.Is(context.Cause(s.Context()), client.ErrSessionEnded) {
		t.Errorf("the context of a closed session: %v", context.Cause(s.Context()))
	}
	if _, err := s.Put(t.Context(), key, nil); !errors.Is(err, client.ErrSessionEnded) {
		t.Errorf("a put after the end of the session: %v", err)
	}
}

// The session must notice its end although no answer arrives, and before the cluster ends it.
func TestSessionEndsWithoutRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ttl = 2 * time.Second
		store := apitest.NewStore(t)
		store.RaiseVersion(t)
		node := serveStore(store)
		c := pipedClient(t, client.Config{}, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/api/sessions/") {
				cut(w, r)
				return
			}
			node(w, r)
		})
		began := time.Now()
		s := openSession(t, c, ttl)
		<-s.Context().Done()
		if took := time.Since(began); took < ttl/2 || took > ttl || !errors.Is(context.Cause(s.Context()), client.ErrSessionEnded) {
			t.Errorf("the session ended after %v: %v", took, context.Cause(s.Context()))
		}
	})
}

func TestSessionSurvivesFailedRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		store.RaiseVersion(t)
		node := serveStore(store)
		renewals := make(chan int, 100)
		n := 0
		failing := func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/api/sessions/") {
				n++
				renewals <- n
				if n%4 != 0 {
					cut(w, r)
					return
				}
			}
			node(w, r)
		}
		s := openSession(t, virtualClient(t, failing), 3*time.Second)
		for n := range renewals {
			if s.Context().Err() != nil {
				t.Fatalf("the session ended after %d attempts: %v", n, context.Cause(s.Context()))
			}
			if n == 9 {
				break // two renewals have succeeded at the third retry
			}
		}
	})
}
