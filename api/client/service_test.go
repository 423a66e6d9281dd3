package client_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

func TestServiceExampleSurvivesOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		store.RaiseVersion(t)
		serve := serveStore(store)
		var down atomic.Bool
		c := pipedClient(t, client.Config{}, func(w http.ResponseWriter, r *http.Request) {
			if down.Load() {
				answerProblem(wire.NoLeader)(w, r)
				return
			}
			ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second) // so that the outage reaches the watch
			defer cancel()
			serve(w, r.WithContext(ctx))
		})
		s, result := &service{client: c, address: "a"}, make(chan error, 1)
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		go func() { result <- s.run(ctx) }()
		expect := func(instances int) {
			t.Helper()
			time.Sleep(15 * time.Second)
			if err, got := s.writeReport(ctx, ""), *s.instances.Load(); err != nil || len(got) != instances {
				t.Errorf("the instances are %v, want %d; error %v", got, instances, err)
			}
		}
		expect(1)
		down.Store(true)
		time.Sleep(time.Minute)
		if err := store.CloseSession(ctx, s.session.Load().ID()); err != nil {
			t.Fatal(err)
		}
		put(t, store, "services/web/b", "")
		down.Store(false)
		expect(2)

		interrupt()
		if err := <-result; err != nil {
			t.Error(err)
		}
		if _, err := c.Get(t.Context(), []byte("services/web/a")); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("the service is still listed after a signal; error %v", err)
		}
	})
}
