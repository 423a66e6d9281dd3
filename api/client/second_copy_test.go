package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
)

// withOneAddress runs a test with a client that has eight sessions, and idle connections. Once the test has begun,
// handle gets the requests on those and on new connections.
func withOneAddress(t *testing.T, name string, handle oneAddressFunc, test func(*testing.T, *client.Client)) {
	var begun atomic.Bool
	var old sync.Map // of remote addresses
	n := &network{roundTrip: time.Millisecond, addresses: 1}
	api := sync.OnceValue(func() http.HandlerFunc { return serveStore(n.store) })
	n.handler = func(w http.ResponseWriter, r *http.Request) {
		serve, conn := api(), r.RemoteAddr
		if !begun.Load() {
			old.Store(conn, true)
			serve(w, r)
			return
		}
		_, isOld := old.Load(conn)
		handle(w, r, isOld, serve)
	}
	n.run(t, name, func(t *testing.T, c *client.Client) {
		burst(t, 8, func() error { return errorOf(c.Put(t.Context(), []byte("k"), nil)) })
		synctest.Wait()
		begun.Store(true)
		test(t, c)
	})
}

type oneAddressFunc func(w http.ResponseWriter, r *http.Request, oldConnection bool, serve http.HandlerFunc)

func freeze(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // otherwise, the server does not notice that the client has left
	neverAnswer(w, r)
}

func TestSecondCopyAvoidsFrozenNode(t *testing.T) {
	dropped := func(w http.ResponseWriter, r *http.Request, oldConnection bool, serve http.HandlerFunc) {
		if oldConnection {
			serve = freeze
		}
		serve(w, r)
	}
	for _, goroutines := range []int{1, 8} { // eight send batches
		for _, name := range []string{"get", "put"} {
			withOneAddress(t, fmt.Sprint(name, goroutines), dropped, func(t *testing.T, c *client.Client) {
				began := time.Now()
				burst(t, goroutines, func() error { return operations[name].call(t.Context(), c) })
				if took := time.Since(began); took > 6*time.Second {
					t.Errorf("it took %v", took)
				}
			})
		}
	}
}

func TestSlowNodeGetsAllTheTimeAndOneMoreCopy(t *testing.T) {
	for delay, want := range map[time.Duration]int64{4 * time.Second: 1, 9 * time.Second: 2} {
		var copies atomic.Int64
		slow := func(w http.ResponseWriter, r *http.Request, _ bool, serve http.HandlerFunc) {
			copies.Add(1)
			time.Sleep(delay)
			serve(w, r)
		}
		withOneAddress(t, delay.String(), slow, func(t *testing.T, c *client.Client) {
			if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil || copies.Load() != want {
				t.Errorf("error %v after %d copies, want %d", err, copies.Load(), want)
			}
		})
	}
}

func TestWriteIsUnknownOnlyIfOneCopyIs(t *testing.T) {
	rejectLate := func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(5100 * time.Millisecond)
		answerProblem(wire.InsufficientStorage)(w, r)
	}
	for name, test := range map[string]struct {
		first, second http.HandlerFunc
		want          error
	}{
		"both rejected":   {rejectLate, answerProblem(wire.InsufficientStorage), client.ErrNoRoom},
		"first is lost":   {freeze, answerProblem(wire.InsufficientStorage), client.ErrOutcomeUnknown},
		"second is lost":  {rejectLate, freeze, client.ErrOutcomeUnknown},
		"second conflict": {freeze, answerProblem(wire.PreconditionFailed), client.ErrConflict},
	} {
		handle := func(w http.ResponseWriter, r *http.Request, oldConnection bool, _ http.HandlerFunc) {
			if oldConnection {
				test.first(w, r)
			} else {
				test.second(w, r)
			}
		}
		withOneAddress(t, name, handle, func(t *testing.T, c *client.Client) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if _, err := c.Put(ctx, []byte("k"), nil); !errors.Is(err, test.want) {
				t.Errorf("%v, want %v", err, test.want)
			}
		})
	}
}
