package client

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"
)

// roundTripper is an http.RoundTripper without a network.
type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// FuzzAnswer checks that the client handles any response, even from a server that is
// not balsa. It must return a result or one of its kinds of errors, and repeat a write
// only if the response guarantees that nothing was done.
func FuzzAnswer(f *testing.F) {
	for _, seed := range []struct {
		status     int
		etag, body string
		write      bool
	}{
		{200, `"7"`, "value", false},
		{200, "", `{"key":"k","revision":7}`, true},
		{200, "", `{"revision":-1}`, true},
		{404, "", `{"type":"https://balsa.example/problems/no-leader","status":503}`, true},
		{503, "", `{"type":"about:blank"}`, true},
		{409, "", `{"type":`, false},
		{307, "", "", true},
		{999, `W/"x"`, "<html>", false},
	} {
		f.Add(seed.status, seed.etag, []byte(seed.body), seed.write)
	}
	// Found by the fuzzer:
	f.Add(int(415), string(""), []byte("0"), bool(true))
	f.Add(int(102), string(""), []byte("n"), bool(false))
	f.Add(int(500), string("0"), []byte("0"), bool(false))
	f.Add(int(510), string(""), []byte(" "), bool(true))
	f.Fuzz(func(t *testing.T, status int, tag string, body []byte, write bool) {
		sent := 0
		c, err := New(Config{Addresses: []string{"127.0.0.1:1"}})
		if err != nil {
			t.Fatal(err)
		}
		c.http.Transport = roundTripper(func(*http.Request) (*http.Response, error) {
			sent++
			header := http.Header{"Etag": {tag}, "Balsa-Applied-Index": {"9"}}
			return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(bytes.NewReader(body))}, nil
		})
		r := request{method: http.MethodGet, path: "/api/kv/k", deadline: fixedDeadline(time.Now().Add(time.Minute)), writes: write}
		got, failure := c.attempt(t.Context(), 0, r, c.nodes[0].newConnection(r.lane))
		if (got == nil) == (failure == nil) {
			t.Fatalf("%d: the answer is %v, and the error %v", status, got, failure)
		}
		if failure == nil {
			if status != http.StatusOK && status != http.StatusAccepted {
				t.Errorf("status %d is a success", status)
			}
			return
		}
		if failure.Error() == "" || !anyKind(failure) {
			t.Errorf("%d, %q: the error has no kind: %v", status, body, failure)
		}
		if write && failure.retryable && errors.Is(failure, ErrOutcomeUnknown) {
			t.Errorf("%d, %q: the client repeats a write that may have happened: %v", status, body, failure)
		}
	})
}

func anyKind(err error) bool {
	for _, kind := range []error{ErrNotFound, ErrMemberNotFound, ErrConflict, ErrChangeRejected, ErrTooLarge, ErrNoRoom, ErrOutcomeUnknown, ErrUnavailable, ErrRejected} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}
