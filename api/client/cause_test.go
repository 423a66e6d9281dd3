package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
)

// The context of a lock ends with ErrLockLost, which says that nothing was written, and that of an
// errgroup with the error of another operation.
func TestCauseOfContextDoesNotContradictOutcome(t *testing.T) {
	for _, c := range []struct {
		cause, want error
		sent        bool
	}{
		{client.ErrLockLost, client.ErrOutcomeUnknown, true},
		{client.ErrSessionEnded, client.ErrOutcomeUnknown, true},
		{&client.Error{Kind: client.ErrUnavailable}, client.ErrOutcomeUnknown, true},
		{client.ErrOutcomeUnknown, client.ErrUnavailable, false},
		{client.ErrNotFound, client.ErrUnavailable, false},
		{client.ErrConflict, client.ErrUnavailable, false}, // Lock would try again forever
	} {
		for _, alone := range []bool{false, true} {
			ctx, cancel := context.WithCancelCause(t.Context())
			server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				cancel(c.cause)
				<-r.Context().Done()
			}))
			if !c.sent {
				server.Close()
				cancel(c.cause)
			}
			store, err := client.New(client.Config{Addresses: []string{server.URL}, WithoutSessions: true, WithoutBatches: alone})
			if err != nil {
				t.Fatal(err)
			}
			if _, err = store.Put(ctx, []byte("k"), []byte("v")); !errors.Is(err, c.want) || errors.Is(err, c.cause) {
				t.Errorf("with the cause %q, the error is %q; it must match only %q", c.cause, err, c.want)
			}
			store.Close()
			server.Close()
		}
	}
}

// endsWhenCancelled is a transport whose responses end regularly when the request is cancelled. Over TLS, the node can
// send that end between the client's close_notify and the closing of the socket.
type endsWhenCancelled struct{}

func (endsWhenCancelled) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/api/cluster" { // a backup first asks who leads
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	}
	body, node := io.Pipe()
	context.AfterFunc(r.Context(), func() { node.Close() })
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

func TestStreamThatEndsAtDeadlineMatchesIt(t *testing.T) {
	for name, stream := range map[string]func(context.Context, *client.Client) error{
		"watch": func(ctx context.Context, c *client.Client) (err error) {
			for _, err = range c.Watch(ctx, nil, 0) {
			}
			return err
		},
		"backup": func(ctx context.Context, c *client.Client) error {
			return c.Backup(ctx, func(r io.Reader) error { return errorOf(io.Copy(io.Discard, r)) })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := openClient(t, client.Config{Addresses: []string{"127.0.0.1:1"}})
			c.SetTransport(endsWhenCancelled{})
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := stream(ctx, c); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestErrorMatchesContextThatHasCause(t *testing.T) {
	key, cause := []byte("k"), errors.New("another goroutine has failed")
	contexts := map[error]func(time.Duration) (context.Context, context.CancelFunc){
		context.Canceled: func(after time.Duration) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancelCause(context.Background())
			time.AfterFunc(after, func() { cancel(cause) })
			return ctx, func() { cancel(nil) }
		},
		context.DeadlineExceeded: func(after time.Duration) (context.Context, context.CancelFunc) {
			return context.WithTimeoutCause(context.Background(), after, cause)
		},
	}
	for _, config := range []client.Config{{}, {WithoutSessions: true}, {WithoutSessions: true, WithoutBatches: true}} {
		n := network{config: config, addresses: 1, handler: func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			neverAnswer(w, r)
		}}
		n.run(t, "", func(t *testing.T, c *client.Client) {
			for name, operation := range map[string]func(context.Context) error{
				"Get":    func(ctx context.Context) error { return errorOf(c.Get(ctx, key)) },
				"Put":    func(ctx context.Context) error { return errorOf(c.Put(ctx, key, nil)) },
				"All":    func(ctx context.Context) error { return lastError(c.All(ctx, nil, client.ListOptions{})) },
				"Watch":  func(ctx context.Context) error { return lastError(c.Watch(ctx, nil, 0)) },
				"Follow": func(ctx context.Context) error { return lastError(c.Follow(ctx, nil)) },
				"Backup": func(ctx context.Context) error { return c.Backup(ctx, nil) },
			} {
				for want, endAfter := range contexts {
					ctx, cancel := endAfter(time.Second)
					for _, when := range []string{"during", "before"} {
						if err := operation(ctx); !errors.Is(err, want) {
							t.Errorf("%v %s %s: %v", want, when, name, err)
						}
						<-ctx.Done()
					}
					cancel()
				}
			}
		})
	}
}
